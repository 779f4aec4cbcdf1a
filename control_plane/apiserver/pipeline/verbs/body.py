"""Decode a request body into an object, and check its kind, its fields and the request's write options."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property, lru_cache

from argosy.control_plane.apiserver.pipeline.verbs.field_managers import MANAGER_MAX
from argosy.control_plane.apiserver.state.request import PatchType, Request
from argosy.control_plane.apiserver.state.resources import ServedResource
from argosy.control_plane.apiserver.types import offload
from argosy.control_plane.apiserver.types.decode.request_body import (
    JSON,
    PROTOBUF,
    YAML,
    decode,
    media_type,
    unsupported_media,
)
from argosy.control_plane.apiserver.types.protobuf import has_form
from argosy.control_plane.apiserver.types.schema.schemas import CompiledSchema, Schemas
from argosy.objects import errors
from argosy.objects.errors import FieldError
from argosy.objects.types import JsonObject

STRICT = "Strict"
IGNORE = "Ignore"
_MODES = ("", IGNORE, "Warn", STRICT)
_OPTION_KINDS = {"update": "UpdateOptions", "patch": "PatchOptions"}


@dataclass(frozen=True)
class ExpectedKind:
    """The kind that a request body must have. For a subresource it can differ from the resource's kind."""

    group: str
    version: str
    kind: str
    also: tuple[str, ...] = ()
    """Other accepted apiVersions that have the same format."""

    @cached_property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version


def expected_of(served: ServedResource) -> ExpectedKind:
    return _expected(served.group, served.version, served.kind.kind)


@lru_cache(1024)
def _expected(group: str, version: str, kind: str) -> ExpectedKind:
    return ExpectedKind(group, version, kind)


def check_options(request: Request) -> None:
    """Validate the write options (apimachinery `meta/v1/validation`). Raises ApiError 422 if they are invalid."""
    write = request.write
    failures: list[FieldError] = []
    if request.patch_type is PatchType.APPLY:
        if not write.field_manager:
            failures.append(errors.required("fieldManager", "is required for apply patch"))
    elif request.verb == "patch" and write.force is not None:
        failures.append(errors.forbidden_field("force", "may not be specified for non-apply patch"))
    if len(write.field_manager.encode()) > MANAGER_MAX:
        failures.append(errors.too_long("fieldManager", MANAGER_MAX))
    for at, char in enumerate(write.field_manager if not write.field_manager.isprintable() else ""):
        if not char.isprintable():
            detail = f"invalid character U+{ord(char):04X} (at position {at})"
            failures.append(errors.invalid_value("fieldManager", write.field_manager, detail))
    if write.unknown_dry_run:
        failures.append(errors.not_supported("dryRun", list(write.unknown_dry_run), ["All"]))
    if write.field_validation not in _MODES:
        failures.append(errors.not_supported("fieldValidation", write.field_validation, [IGNORE, STRICT, "Warn"]))
    if failures:
        kind = _OPTION_KINDS.get(request.verb, "CreateOptions")
        raise errors.invalid("meta.k8s.io", kind, "", failures)


async def read(request: Request, schemas: Schemas, expected: ExpectedKind) -> JsonObject:
    """Decode the body in the API version of the request. Raises ApiError 400, 415 or 422 if it is invalid."""
    return await offload.run(request.size, lambda: _read(request, schemas, expected))


def _read(request: Request, schemas: Schemas, expected: ExpectedKind) -> JsonObject:
    check_options(request)
    if media_type(request.content_type) == PROTOBUF and not has_form(expected.api_version, expected.kind):
        raise unsupported_media((JSON, YAML))
    mode = request.write.field_validation
    compiled = schemas.for_kind(expected.group, expected.version, expected.kind)
    decoded = decode(request.body, request.content_type, expected=expected.kind, find_duplicates=mode != IGNORE)
    obj = decoded.obj
    agree(obj, expected)
    if request.audit is not None:
        request.audit.asks(obj)
    unknown = compiled.decoded(obj)
    if unknown or decoded.duplicates:
        report(request, compiled, decoded.complaints(unknown, is_strict=mode == STRICT))
    if not isinstance(obj.get("metadata"), dict):
        obj["metadata"] = {}
    return obj


def agree(obj: JsonObject, expected: ExpectedKind) -> None:
    """Fill in the expected apiVersion and kind. Raises ApiError 400 if the object specifies different ones."""
    given_version, given_kind = obj.get("apiVersion") or "", obj.get("kind") or ""
    if given_version in expected.also:
        given_version = expected.api_version
    if (given_version not in ("", expected.api_version)) or (given_kind not in ("", expected.kind)):
        raise errors.bad_request(
            f"{given_kind or expected.kind} in version {given_version or expected.version} cannot be handled as a "
            f"{expected.kind}: the API version in the data ({given_version}) does not match the expected API version "
            f"({expected.api_version})"
            if given_version != expected.api_version
            else f"the kind in the data ({given_kind}) does not match the expected kind ({expected.kind})"
        )
    obj["apiVersion"] = expected.api_version
    obj["kind"] = expected.kind


def check_namespace(request: Request, obj: JsonObject) -> None:
    """Set the object's namespace from the request, or remove it if the resource is cluster-scoped.

    Raises ApiError 400 if a namespaced object specifies a different namespace.
    """
    data = obj["metadata"]
    given = data.get("namespace") or ""
    if given and request.served.kind.namespaced and given != request.namespace:
        raise errors.bad_request(
            "the namespace of the provided object does not match the namespace sent on the request"
        )
    if request.served.kind.namespaced:
        data["namespace"] = request.namespace
    else:
        data.pop("namespace", None)


def report(request: Request, compiled: CompiledSchema, problems: list[str]) -> None:
    """Report unknown and duplicate fields according to fieldValidation. Strict raises ApiError 400."""
    mode = request.write.field_validation
    if not problems or mode == IGNORE:
        return
    if mode == STRICT:
        raise compiled.strict_error(problems)
    for problem in problems:
        request.warn(problem)
