"""Storage admission plugins: default a PVC's StorageClass, add in-use protection finalizers, and check expansion.

Upstream: plugin/pkg/admission/storage (storageclass/setdefault, storageobjectinuseprotection,
persistentvolume/resize).
"""

from __future__ import annotations

from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation, Plugin
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.objects import errors, meta, storage
from argosy.objects.types import JsonObject

CLAIMS: Final = "persistentvolumeclaims"
VOLUMES: Final = "persistentvolumes"
PROTECTED: Final = {
    ("", CLAIMS): storage.PVC_PROTECTION,
    ("", VOLUMES): storage.PV_PROTECTION,
    ("storage.k8s.io", "volumeattributesclasses"): storage.VAC_PROTECTION,
}
NOT_RESIZABLE: Final = (
    "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize"
)


class DefaultStorageClass(Plugin):
    name = "DefaultStorageClass"
    about = frozenset({("", CLAIMS)})

    def __init__(self, resources: Resources) -> None:
        self._classes = resources.require("storage.k8s.io", "storageclasses").cache

    async def mutate(self, attributes: Attributes) -> None:
        if attributes.operation is not Operation.CREATE or not attributes.is_for("", CLAIMS):
            return
        claim = attributes.obj
        assert claim is not None
        if storage.claim_class_or_none(claim) is not None:
            return
        found = storage.default_class(entry.obj for entry in self._classes.select(""))
        if found is not None:
            claim.setdefault("spec", {})["storageClassName"] = meta.name(found)


class StorageProtection(Plugin):
    name = "StorageObjectInUseProtection"
    about = frozenset(PROTECTED)

    async def mutate(self, attributes: Attributes) -> None:
        if attributes.operation is not Operation.CREATE or attributes.obj is None:
            return
        for resource, finalizer in PROTECTED.items():
            if attributes.is_for(*resource):
                held = meta.finalizers(attributes.obj)
                if finalizer not in held:
                    attributes.obj["metadata"]["finalizers"] = [*held, finalizer]


class ClaimResize(Plugin):
    name = "PersistentVolumeClaimResize"
    about = frozenset({("", CLAIMS)})

    def __init__(self, resources: Resources) -> None:
        self._classes = resources.require("storage.k8s.io", "storageclasses").cache

    async def validate(self, attributes: Attributes) -> None:
        if attributes.operation is not Operation.UPDATE or not attributes.is_for("", CLAIMS):
            return
        new, old = attributes.obj or {}, attributes.old or {}
        if storage.claim_bytes(new) <= storage.claim_bytes(old):
            return
        detail = ""
        if meta.status(old).get("phase") != "Bound":
            detail = "Only bound persistent volume claims can be expanded"
        elif not self._grows(old):
            detail = NOT_RESIZABLE
        if detail:
            raise errors.forbidden("", CLAIMS, attributes.request.name, detail)

    def _grows(self, claim: JsonObject) -> bool:
        name = storage.claim_class(claim)
        found = self._classes.get(name) if name else None
        return found is not None and bool(found.obj.get("allowVolumeExpansion"))
