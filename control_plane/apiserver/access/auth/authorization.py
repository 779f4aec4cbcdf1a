"""Run the authorizers in order, and build the 403 error for a denied request."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from argosy._kube.objects import errors
from argosy.control_plane.apiserver.access.auth.attributes import (
    NO_OPINION,
    Authorizer,
    AuthzAttributes,
    AuthzDecision,
)

if TYPE_CHECKING:
    from argosy.control_plane.apiserver.access.audit.record import AuditRecord


class AuthorizerChain:
    """Consults a list of authorizers in order, and allows a request as soon as one of them does."""

    def __init__(
        self, authorizers: Sequence[Authorizer], on_refusal: Callable[[AuthzAttributes], None] | None = None
    ) -> None:
        """Create the chain. `on_refusal` is called for each denied request, but not for access reviews."""
        self._authorizers = tuple(authorizers)
        self._on_refusal = on_refusal

    def authorize(self, action: AuthzAttributes) -> AuthzDecision:
        """Return the first decision that allows the action, or else a denial that combines all reasons."""
        reasons: list[str] = []
        for authorizer in self._authorizers:
            decision = authorizer.authorize(action)
            if decision.allowed:
                return decision
            if decision.reason:
                reasons.append(decision.reason)
        return AuthzDecision(False, ", ".join(reasons)) if reasons else NO_OPINION

    def require_allowed(self, action: AuthzAttributes, record: AuditRecord | None = None) -> None:
        """Authorize an action and add the decision to the audit `record`. Raises ApiError 403 if it is denied."""
        decision = self.authorize(action)
        if record is not None:
            record.set_authorization_decision(decision)
        if not decision.allowed:
            if self._on_refusal is not None:
                self._on_refusal(action)
            raise forbidden_error(action, decision.reason)


def forbidden_error(action: AuthzAttributes, reason: str = "") -> errors.ApiError:
    """Return the 403 Forbidden error that says which user cannot do what. `reason` is appended to the message."""
    tail = f": {reason}" if reason else ""
    user = f'User "{action.user.name}"'
    if action.path:
        message = f'forbidden: {user} cannot {action.verb} path "{action.path}"{tail}'
        return errors.status_error(403, "Forbidden", message, {})
    scope = f'in the namespace "{action.namespace}"' if action.namespace else "at the cluster scope"
    detail = (
        f'{user} cannot {action.verb} resource "{action.full_resource}" in API group "{action.group}" {scope}{tail}'
    )
    return errors.forbidden(action.group, action.resource, action.name, detail)
