"""The authorization.k8s.io reviews, which report what a user is allowed to do (pkg/registry/authorization)."""

from __future__ import annotations

from argosy.control_plane.apiserver.access.auth.attributes import Action
from argosy.control_plane.apiserver.access.auth.authorization import Authorization
from argosy.control_plane.apiserver.access.auth.rbac import Rbac
from argosy.control_plane.apiserver.pipeline.virtual import review_selectors
from argosy.control_plane.apiserver.state.request import Request, User
from argosy.control_plane.apiserver.types import offload
from argosy.objects import errors
from argosy.objects.types import JsonObject

GROUP = "authorization.k8s.io"


class AccessReviews:
    def __init__(self, authorization: Authorization, rbac: Rbac) -> None:
        self._authorization = authorization
        self._rbac = rbac

    async def subject(self, request: Request, review: JsonObject) -> JsonObject:
        """Evaluate a SubjectAccessReview or LocalSubjectAccessReview. Raises ApiError 422 if it is invalid."""
        spec = review.get("spec") or {}
        extra = {key: tuple(values or ()) for key, values in (spec.get("extra") or {}).items()}
        user = User(spec.get("user", ""), tuple(spec.get("groups") or ()), spec.get("uid", ""), extra)
        return await self._review(request, review, user)

    async def own(self, request: Request, review: JsonObject) -> JsonObject:
        """Evaluate a SelfSubjectAccessReview for the caller. Raises ApiError 422 if it is invalid."""
        return await self._review(request, review, request.user)

    async def _review(self, request: Request, review: JsonObject, user: User) -> JsonObject:
        review, action, fault = await offload.run(request.size, lambda: _question(request, review, user))
        decision = self._authorization.decide(action)
        status: JsonObject = {"allowed": decision.allowed}
        if decision.reason:
            status["reason"] = decision.reason
        if fault:
            status["evaluationError"] = fault
        return {**review, "status": status}

    async def rules(self, request: Request, review: JsonObject) -> JsonObject:
        """Evaluate a SelfSubjectRulesReview, which lists the caller's RBAC rules in a namespace."""
        namespace = (review.get("spec") or {}).get("namespace", "")
        if not namespace:
            raise errors.bad_request("no namespace on request")
        held = self._rbac.rules_for(request.user, namespace)
        paths = [rule for rule in held if rule.get("nonResourceURLs")]
        resources = [rule for rule in held if not rule.get("nonResourceURLs")]
        status: JsonObject = {
            "incomplete": False,
            "nonResourceRules": paths,
            "resourceRules": resources,
        }
        return {**review, "status": status}


def _question(request: Request, review: JsonObject, user: User) -> tuple[JsonObject, Action, str]:
    """Return the normalized review, the action to authorize, and any selector errors for evaluationError.

    Raises ApiError 422 if the review is invalid.
    """
    kind = request.served.kind
    metadata = {key: value for key, value in (review.get("metadata") or {}).items() if key != "namespace"}
    if kind.namespaced:
        metadata["namespace"] = request.namespace
    review = {**review, "metadata": metadata}
    spec = review.get("spec") or {}
    resource, path = spec.get("resourceAttributes"), spec.get("nonResourceAttributes")
    failures = kind.validate(review) + review_selectors.validate(resource or {})
    if failures:
        raise errors.invalid(GROUP, review["kind"], "", failures)
    if path is not None:
        return review, Action(user, path.get("verb", ""), path=path.get("path", "") or "/"), ""
    assert resource is not None
    fields, fault = review_selectors.read(resource)
    action = Action(
        user,
        resource.get("verb", ""),
        resource.get("group", ""),
        resource.get("resource", ""),
        resource.get("subresource", ""),
        resource.get("namespace", ""),
        resource.get("name", ""),
        field_selector=fields if resource.get("verb") in ("list", "watch") else "",
    )
    return review, action, fault
