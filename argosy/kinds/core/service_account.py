"""The ServiceAccount kind: the identity with which pods authenticate to the API server."""

from __future__ import annotations

from argosy.kinds.kind import Kind, Subresource
from argosy.objects import meta
from argosy.objects.types import JsonObject

ENFORCE = "kubernetes.io/enforce-mountable-secrets"


def warn(obj: JsonObject) -> list[str]:
    if ENFORCE not in meta.annotations(obj):
        return []
    text = "deprecated in v1.32+; prefer separate namespaces to isolate access to mounted secrets"
    return [f"metadata.annotations[{ENFORCE}]: {text}"]


def keep_names(obj: JsonObject) -> None:
    """Strip Secret references down to their names, because the Secrets are always in the same namespace."""
    if obj.get("secrets"):
        obj["secrets"] = [{"name": item["name"]} if item.get("name") else {} for item in obj["secrets"]]


SERVICE_ACCOUNT = Kind(
    group="",
    version="v1",
    kind="ServiceAccount",
    plural="serviceaccounts",
    singular="serviceaccount",
    namespaced=True,
    short_names=("sa",),
    subresources=(Subresource("token", "TokenRequest", "authentication.k8s.io", "v1", ("create",)),),
    warnings=warn,
    prepare_create=keep_names,
    prepare_update=lambda new, _old: keep_names(new),
    delete_returns_object=True,
)
