"""The webhook functions that an operator registered, and how they answer AdmissionReviews and ConversionReviews.

This follows controller-runtime's `pkg/webhook/admission` and `pkg/webhook/conversion`. It does no I/O.
"""

from __future__ import annotations

import base64
import inspect
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, TypeVar

import orjson

from argosy import logs
from argosy.base.errors import describe_error
from argosy.custom_resources import CustomResource
from argosy.objects import meta, selectors
from argosy.objects.merge_patch import apply_merge_patch
from argosy.objects.types import JsonObject
from argosy.operators.merge_patch import changes
from argosy.operators.resource_types import ResourceLike, ResourceType, as_dict, resolve

log = logs.get("argosy.operator")

F = TypeVar("F", bound=Callable[..., Any])
Version = type[CustomResource]

OPERATIONS: Final = ("CREATE", "UPDATE", "DELETE")
CONVERT_PATH: Final = "/convert"
_SELECTOR_OPERATORS: Final = {
    **dict.fromkeys(("EQUALS", "IN"), "In"),
    **dict.fromkeys(("NOT_EQUALS", "NOT_IN"), "NotIn"),
    "EXISTS": "Exists",
    "NOT_EXISTS": "DoesNotExist",
}


class Denied(Exception):
    """Raise this from a webhook to reject the request. The user sees the message."""


@dataclass
class AdmissionRequest:
    """The details of the request that a webhook is reviewing."""

    operation: str
    """`CREATE`, `UPDATE` or `DELETE`. For `DELETE`, the webhook gets the object that is being deleted."""
    namespace: str
    old: Any
    """The object before an update, in the same form as the new one, or None."""
    user: JsonObject
    """The requester's `username`, `uid`, `groups` and `extra`."""
    dry_run: bool
    warnings: list[str] = field(default_factory=list)
    """Append messages to show to the user, whether or not the request is allowed."""


@dataclass(frozen=True)
class AdmissionHook:
    """One validating or mutating webhook."""

    name: str
    """A DNS label that is unique in the operator, such as `validate-websites`."""
    is_mutating: bool
    type: ResourceType
    operations: Sequence[str]
    labels: str
    failure_policy: str
    function: Callable[..., Any]
    takes_request: bool

    async def review(self, request: JsonObject) -> JsonObject:
        """Return the response to the request of an AdmissionReview. An exception denies the request."""
        raw, old = request.get("object") or request.get("oldObject") or {}, request.get("oldObject")
        details = AdmissionRequest(
            operation=request.get("operation", ""),
            namespace=request.get("namespace", ""),
            old=None,
            user=request.get("userInfo") or {},
            dry_run=bool(request.get("dryRun")),
        )
        response: JsonObject = {"allowed": True}
        if details.operation == "UPDATE" and _only_finalizes(old or {}, raw):
            return response
        try:
            try:
                obj = self.type.copy(raw)
                details.old = self.type.decode(old) if old else None
            except ValueError as error:
                # Mutation comes before the schema's validation, whose message is the better one.
                if self.is_mutating and not _is_valid(self.type, raw):
                    return response
                raise Denied(describe_error(error)) from None
            response |= await self._call(raw, obj, details)
        except Denied as error:
            response = {
                "allowed": False,
                "status": {"code": 403, "reason": "Forbidden", "message": describe_error(error)},
            }
        except Exception as error:
            log.exception("webhook failed", webhook=self.name, key=meta.key(raw))
            message = f"{type(error).__name__}: {describe_error(error)}"
            response = {"allowed": False, "status": {"code": 500, "message": message}}
        return {**response, "warnings": details.warnings} if details.warnings else response

    async def _call(self, raw: JsonObject, obj: Any, details: AdmissionRequest) -> JsonObject:
        """Call the user's webhook function, and return the admission response's `patch` and `patchType` fields.

        The result is empty if the webhook only validates or changed nothing.
        """
        before = meta.copy_object(as_dict(obj)) if self.is_mutating else {}
        result = await _awaited(self.function(*(obj, details)[: 1 + self.takes_request]))
        if result is not None and not (self.is_mutating and isinstance(result, type(obj))):
            raise TypeError(f"{self.function.__name__} returned {result!r}; to reject a request, raise Denied")
        if not self.is_mutating:
            return {}
        import jsonpatch

        after = as_dict(obj if result is None else result)
        if self.type.model is not None:  # Keep the fields that the class does not declare.
            after = apply_merge_patch(raw, changes(before, after))
        operations = jsonpatch.make_patch(raw, after).patch
        if not operations:
            return {}
        return {"patchType": "JSONPatch", "patch": base64.b64encode(orjson.dumps(operations)).decode()}


def _is_valid(type_: ResourceType, obj: JsonObject) -> bool:
    try:
        type_.decode(obj)
    except ValueError:
        return False
    return True


def _only_finalizes(old: JsonObject, new: JsonObject) -> bool:
    """Return whether an update only removes finalizers from an object that is being deleted.

    A webhook must allow such an update. Otherwise an object that was created before a validation rule, and that
    breaks the rule, could never be deleted.
    """

    def rest(obj: JsonObject) -> JsonObject:
        ignored = ("finalizers", "managedFields")
        return {**obj, "metadata": {key: value for key, value in meta.metadata(obj).items() if key not in ignored}}

    return meta.is_deleting(old) and set(meta.finalizers(new)) < set(meta.finalizers(old)) and rest(old) == rest(new)


async def _awaited(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


class Webhooks:
    """The admission and conversion webhooks of one operator. An instance is falsy if it has none."""

    def __init__(self) -> None:
        self.hooks: list[AdmissionHook] = []
        self.conversions: dict[tuple[Version, Version], Callable[[Any], Any]] = {}

    def __bool__(self) -> bool:
        return bool(self.hooks or self.conversions)

    def admission(
        self, verb: str, resource: ResourceLike, operations: Sequence[str], labels: str, failure_policy: str
    ) -> Callable[[F], F]:
        """Return a decorator that adds an admission webhook. Raises ValueError for an invalid argument."""
        type_, allowed = resolve(resource), OPERATIONS[:2] if verb == "mutate" else OPERATIONS
        wanted = [each.upper() for each in ([operations] if isinstance(operations, str) else operations)]
        if not wanted or set(wanted) - set(allowed):
            raise ValueError(f"the operations to {verb} must be among {', '.join(allowed)}, not {operations!r}")
        policy = failure_policy.capitalize()
        if policy not in ("Fail", "Ignore"):
            raise ValueError(f"failure_policy must be Fail or Ignore, not {failure_policy!r}")
        label_selector(labels)

        def add(function: F) -> F:
            name = f"{verb}-{type_.name.plural[:48]}"
            if earlier := sum(hook.name.startswith(name) for hook in self.hooks):
                name += f"-{earlier + 1}"
            takes_request = len(inspect.signature(function).parameters) > 1
            hook = AdmissionHook(name, verb == "mutate", type_, wanted, labels, policy, function, takes_request)
            self.hooks.append(hook)
            return function

        return add

    def conversion(self, source: Version, target: Version) -> Callable[[F], F]:
        """Return a decorator that adds a conversion. Raises ValueError unless these are versions of one resource."""
        one, other = source.definition, target.definition
        if one.name != other.name or one.version == other.version:
            raise ValueError(
                f"cannot convert {one.name} {one.version} to {other.name} {other.version}: the classes need the same "
                "group, kind and plural name, and different versions"
            )

        def add(function: F) -> F:
            self.conversions[source, target] = function
            return function

        return add

    def converted(self) -> dict[str, list[Version]]:
        """Return the custom resource versions that have conversion functions, keyed by the name of their CRD."""
        found: dict[str, list[Version]] = {}
        for model in dict.fromkeys(model for pair in self.conversions for model in pair):
            found.setdefault(model.definition.name, []).append(model)
        return found

    def check(self) -> None:
        """Raise ValueError unless every version of a resource can be converted to every other."""
        for versions in self.converted().values():
            for source in versions:
                for target in versions:
                    self._route(source, target)

    def _route(self, source: Version, target: Version) -> list[tuple[Version, Version]]:
        """Return the shortest chain of conversions between two versions. Raises ValueError if there is none."""
        routes: dict[Version, list[tuple[Version, Version]]] = {source: []}
        reached = [source]
        for version in reached:
            for step in self.conversions:
                if step[0] is version and step[1] not in routes:
                    routes[step[1]] = [*routes[version], step]
                    reached.append(step[1])
        if target not in routes:
            pair = f"{source.__name__}, {target.__name__}"
            raise ValueError(f"a conversion is missing: add a function with `@operator.convert({pair})`")
        return routes[target]

    async def convert(self, request: JsonObject) -> JsonObject:
        """Return the response to the request of a ConversionReview."""
        try:
            wanted = request["desiredAPIVersion"]
            objects = [await self._convert_one(obj, wanted) for obj in request["objects"]]
        except Exception as error:
            log.exception("conversion failed")
            return {"result": {"status": "Failure", "message": describe_error(error)}}
        return {"convertedObjects": objects, "result": {"status": "Success"}}

    async def _convert_one(self, raw: JsonObject, api_version: str) -> JsonObject:
        for step in self._route(self._version(raw["apiVersion"], raw), self._version(api_version, raw)):
            result = await _awaited(self.conversions[step](step[0].from_dict(raw)))
            if not isinstance(result, step[1]):
                raise TypeError(f"{self.conversions[step].__name__} must return a {step[1].__name__}")
            # A conversion may change only labels and annotations, where it can keep what its target lacks.
            own = {key: value for key, value in result.metadata.items() if key in ("labels", "annotations")}
            raw = {**result.to_dict(), "metadata": {**meta.metadata(raw), **own}}
        return raw

    def _version(self, api_version: str, obj: JsonObject) -> Version:
        for pair in self.conversions:
            if (pair[0].definition.api_version, pair[0].definition.kind) == (api_version, obj["kind"]):
                return pair[0]
        raise ValueError(f"there is no conversion for {obj['kind']} in {api_version}")


def label_selector(text: str) -> JsonObject:
    """Return a selector such as `app=web,tier!=db` as a LabelSelector. Raises ValueError if it cannot be one."""
    expressions = []
    for each in selectors.parse(text).requirements:
        if each.operator.name not in _SELECTOR_OPERATORS:
            raise ValueError(f"a webhook's label selector cannot compare numbers, as in {each}")
        values = {"values": sorted(each.values)} if each.values else {}
        expressions.append({"key": each.key, "operator": _SELECTOR_OPERATORS[each.operator.name], **values})
    return {"matchExpressions": expressions} if expressions else {}
