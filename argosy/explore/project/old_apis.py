"""Converts the v1beta1 CRDs and RBAC of older repositories, which Kubernetes stopped serving in 1.22."""

from __future__ import annotations

from argosy.objects import meta
from argosy.objects.types import JsonObject


def upgrade(obj: JsonObject) -> bool:
    """Convert an object to v1 in place if it needs that, and return whether it did."""
    group, _, version = obj["apiVersion"].partition("/")
    if version != "v1beta1" or group not in ("apiextensions.k8s.io", "rbac.authorization.k8s.io"):
        return False
    obj["apiVersion"] = f"{group}/v1"
    if group == "apiextensions.k8s.io":
        _upgrade_crd(meta.spec(obj))
    return True


def _upgrade_crd(spec: JsonObject) -> None:
    only = {"name": spec.pop("version", ""), "served": True, "storage": True}
    subresources = spec.pop("subresources", None) or {}
    shared_schema = spec.pop("validation", None)
    is_structural = spec.pop("preserveUnknownFields", True) is False
    spec.pop("additionalPrinterColumns", None)
    spec.setdefault("scope", "Namespaced")
    for version in spec.setdefault("versions", [only]):
        version.pop("additionalPrinterColumns", None)
        version.setdefault("subresources", subresources)
        version.setdefault("schema", shared_schema)
        if not is_structural:  # v1 would reject the schema, or prune the fields that it omits.
            version["schema"] = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
