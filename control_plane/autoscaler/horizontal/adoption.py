"""Mark the HPAs that a KEDA ScaledObject has taken over.

KEDA rewrites such an HPA to use its own metrics. Argosy's scaler sets the replica count itself, so the HPA stays,
owned by the ScaledObject, and the HPA controller skips it. KEDA's operator replaces the label if it takes over.
"""

from __future__ import annotations

from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject

MANAGED_BY_LABEL: Final = "app.kubernetes.io/managed-by"
SCALER_NAME: Final = "argosy-keda-scaler"


def is_adopted(hpa: JsonObject) -> bool:
    """Return whether a KEDA ScaledObject has taken over the HPA.

    Argosy's ScaledObject controller then scales the HPA's workload, and the HPA controller skips it.
    """
    owner = meta.controller_of(hpa) or {}
    return owner.get("kind") == "ScaledObject" and meta.labels(hpa).get(MANAGED_BY_LABEL) == SCALER_NAME


def build_adoption_patch(hpa: JsonObject, scaled_object: JsonObject, bounds: tuple[int, int]) -> JsonObject | None:
    """Return the merge patch that makes the ScaledObject the HPA's owner, or None if nothing needs to change.

    The patch also sets the HPA's (minReplicas, maxReplicas) to `bounds`.
    """
    spec = dict(zip(("minReplicas", "maxReplicas"), bounds, strict=True))
    if is_adopted(hpa) and meta.is_controlled_by(hpa, scaled_object) and spec.items() <= meta.spec(hpa).items():
        return None
    owner = {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "name": meta.name(scaled_object),
        "uid": meta.uid(scaled_object),
        "controller": True,
    }
    metadata = {"uid": meta.uid(hpa), "labels": {MANAGED_BY_LABEL: SCALER_NAME}, "ownerReferences": [owner]}
    return {"metadata": metadata, "spec": spec}
