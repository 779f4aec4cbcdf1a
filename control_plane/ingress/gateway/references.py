"""Pure functions that resolve Gateway API references, enforce ReferenceGrants and load referenced certificates."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Protocol

from argosy.control_plane.ingress import secret_files
from argosy.control_plane.ingress.gateway.names import GROUP
from argosy.control_plane.ingress.gateway.problems import ProblemError
from argosy.control_plane.ingress.secret_files import AUTHORITY, CERTIFICATE, SecretFile
from argosy.objects import meta, selectors
from argosy.objects.types import JsonObject

NOT_PERMITTED: Final = "RefNotPermitted"
BAD_AUTHORITY: Final = "InvalidCACertificateRef"


class Objects(Protocol):
    """The view of the cluster that a plan is built from."""

    def all(self, kind: str, namespace: str = "") -> Sequence[JsonObject]:
        """Return all objects of a Gateway API kind, optionally from one namespace."""

    def get(self, kind: str, key: str) -> JsonObject | None:
        """Return a Service, Secret, ConfigMap or Namespace, or None if it does not exist."""

    def slices(self, service: str) -> Sequence[JsonObject]:
        """Return the EndpointSlices of the Service `namespace/name`."""

    def file(self, kind: str, content: bytes) -> str:
        """Return the path of a file with this content for nginx, or "" if the content is not valid for `kind`."""


def age(obj: JsonObject) -> tuple[str, str]:
    """Return the sort key for resolving conflicts: the oldest object wins, then the first by namespace and name."""
    return str(meta.metadata(obj).get("creationTimestamp") or ""), meta.key(obj)


def shown(obj: JsonObject) -> str:
    return f"{obj['kind']} {meta.key(obj)}"


def admits(objects: Objects, rule: JsonObject, owner: JsonObject, guest: JsonObject) -> bool:
    """Return whether the `namespaces` rule of allowedRoutes or allowedListeners includes the guest's namespace."""
    if rule.get("from") != "Selector":
        return rule.get("from") == "All" or (
            rule.get("from") == "Same" and meta.namespace(owner) == meta.namespace(guest)
        )
    try:
        selector = selectors.from_object(rule.get("selector"))
    except selectors.SelectorError:
        return False
    namespace = objects.get("Namespace", meta.namespace(guest))
    return namespace is not None and selector.matches(meta.labels(namespace))


def follow(
    objects: Objects, source: JsonObject, reference: JsonObject, kinds: Sequence[str], reasons: tuple[str, str]
) -> JsonObject:
    """Return the referenced object, which must be one of `kinds` in the core group.

    Raises ProblemError with the first of `reasons` for a wrong kind, with the second for a missing object, and with
    RefNotPermitted if a ReferenceGrant is missing.
    """
    kind, name = str(reference["kind"]), str(reference["name"])
    namespace = str(reference.get("namespace") or meta.namespace(source))
    if reference.get("group") or kind not in kinds:
        whole = ".".join(filter(None, (kind, reference.get("group"))))
        raise ProblemError(
            reasons[0], f"{name} is of kind {whole}; only {' and '.join(kinds)} can be referenced here"
        )
    if namespace != meta.namespace(source) and not _is_granted(objects, source, kind, namespace, name):
        whom = f"a {source['kind']} of namespace {meta.namespace(source)}"
        raise ProblemError(NOT_PERMITTED, f"no ReferenceGrant in {namespace} lets {whom} refer to {kind} {name}")
    found = objects.get(kind, f"{namespace}/{name}")
    if found is None:
        raise ProblemError(reasons[1], f"there is no {kind} {namespace}/{name}")
    return found


def _is_granted(objects: Objects, source: JsonObject, kind: str, namespace: str, name: str) -> bool:
    asking = {"group": GROUP, "kind": source["kind"], "namespace": meta.namespace(source)}
    return any(
        asking in spec["from"]
        and any(not to["group"] and to["kind"] == kind and to.get("name", name) == name for to in spec["to"])
        for spec in map(meta.spec, objects.all("ReferenceGrant", namespace))
    )


def certificate(objects: Objects, source: JsonObject, reference: JsonObject, reason: str) -> str:
    """Return the path of the referenced Secret's certificate and key. Raises ProblemError if it is unusable."""
    secret = follow(objects, source, reference, ("Secret",), (reason, reason))
    path = objects.file(CERTIFICATE, secret_files.content(SecretFile(CERTIFICATE, "", ""), secret))
    if not path:
        raise ProblemError(reason, f"Secret {meta.key(secret)} has no usable certificate in tls.crt and tls.key")
    return path


def authorities(
    objects: Objects, source: JsonObject, references: Sequence[JsonObject], kind_reason: str
) -> tuple[str, list[ProblemError]]:
    """Return the path of a bundle of the usable CA certificates ("" if none), and the errors for the others."""
    usable, errors = [], []
    for reference in references:
        try:
            found = follow(objects, source, reference, ("ConfigMap", "Secret"), (kind_reason, BAD_AUTHORITY))
        except ProblemError as error:
            errors.append(error)
            continue
        if reference["kind"] == "Secret":
            content = secret_files.content(SecretFile(AUTHORITY, "", ""), found)
        else:
            content = str((found.get("data") or {}).get("ca.crt") or "").encode()
        if objects.file(AUTHORITY, content):
            usable.append(content)
        else:
            said = f"{reference['kind']} {meta.key(found)} has no certificate in ca.crt"
            errors.append(ProblemError(BAD_AUTHORITY, said))
    return objects.file(AUTHORITY, b"\n".join(usable)), errors
