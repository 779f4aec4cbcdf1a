"""What objects of the Gateway API refer to: whether they may, and the certificates that are there. Pure."""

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
    """The cluster as a plan sees it."""

    def all(self, kind: str, namespace: str = "") -> Sequence[JsonObject]:
        """Of a kind of the Gateway API."""

    def get(self, kind: str, key: str) -> JsonObject | None:
        """A Service, Secret, ConfigMap or Namespace."""

    def slices(self, service: str) -> Sequence[JsonObject]:
        """The EndpointSlices of `namespace/name`."""

    def file(self, kind: str, content: bytes) -> str:
        """The path at which nginx finds this; empty: it is not what its kind says."""


def age(obj: JsonObject) -> tuple[str, str]:
    """Where two want the same, the one that sorts first has it."""
    return str(meta.metadata(obj).get("creationTimestamp") or ""), meta.key(obj)


def shown(obj: JsonObject) -> str:
    return f"{obj['kind']} {meta.key(obj)}"


def admits(objects: Objects, rule: JsonObject, owner: JsonObject, guest: JsonObject) -> bool:
    """Whether the `namespaces` of an owner's allowedRoutes or allowedListeners hold the guest's."""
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
    """The object, of one of these kinds of the core group.

    Raises ProblemError, with the first of `reasons` for another kind, with the second when there is no such object.
    """
    kind, name = str(reference["kind"]), str(reference["name"])
    namespace = str(reference.get("namespace") or meta.namespace(source))
    if reference.get("group") or kind not in kinds:
        whole = ".".join(filter(None, (kind, reference.get("group"))))
        raise ProblemError(reasons[0], f"{name} is of kind {whole}; only {' and '.join(kinds)} can be named here")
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
    """The path of a certificate with its key. Raises ProblemError."""
    secret = follow(objects, source, reference, ("Secret",), (reason, reason))
    path = objects.file(CERTIFICATE, secret_files.content(SecretFile(CERTIFICATE, "", ""), secret))
    if not path:
        raise ProblemError(reason, f"Secret {meta.key(secret)} has no usable certificate in tls.crt and tls.key")
    return path


def authorities(
    objects: Objects, source: JsonObject, references: Sequence[JsonObject], kind_reason: str
) -> tuple[str, list[ProblemError]]:
    """The path of a file with those that can be used, empty when none can; and what is wrong with the others."""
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
