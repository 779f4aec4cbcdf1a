"""The NodeRestriction rules for volumes: a node may manage PVs on its own disk and report a PVC's new size.

The PV rules exist for `node_agent/volumes/local_path.py`. The PVC rules follow plugin/pkg/admission/noderestriction.
"""

from typing import Final

from argosy._kube.api_types.quantities import equal_by_value
from argosy._kube.objects import meta, storage
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.apiserver.pipeline.admission.chain import AdmissionAttributes, AdmissionOperation
from argosy.control_plane.apiserver.state.resources import ResourceRegistry

_RESIZE_STATUS_FIELDS: Final = ("capacity", "conditions", "allocatedResources", "allocatedResourceStatuses")


class NodeVolumeRestrictions:
    """The NodeRestriction admission rules for storage. A kubelet may manage the PVs on its own disk and report a
    PVC's new size.
    """

    def __init__(self, resources: ResourceRegistry) -> None:
        self._claims = resources.require("", "persistentvolumeclaims").cache
        self._classes = resources.require("storage.k8s.io", "storageclasses").cache

    def check_pvc_write(self, node: str, attributes: AdmissionAttributes) -> None:
        """Raise ApiError 403 unless the node changes only the resize fields of the PVC's status."""
        if attributes.subresource != "status":
            raise attributes.forbidden_error("may only update PVC status")
        if attributes.operation is not AdmissionOperation.UPDATE:
            raise attributes.forbidden_error(f'unexpected operation "{attributes.operation.value}"')
        new = _without_resize_status(attributes.obj or {})
        if not equal_by_value(new, _without_resize_status(attributes.old or {}), "core.PersistentVolumeClaim"):
            detail = f'node "{node}" is not allowed to update fields other than status.capacity and status.conditions'
            raise attributes.forbidden_error(detail)

    def check_pv_write(self, node: str, attributes: AdmissionAttributes) -> None:
        """Let a node create local PVs for PVCs scheduled to it, remove their finalizers and delete them."""
        new, old = attributes.obj or {}, attributes.old or {}
        if attributes.operation is AdmissionOperation.CREATE:
            problem = self._pv_creation_error(node, new)
            if problem:
                raise attributes.forbidden_error(problem)
            return
        if attributes.subresource or not storage.is_managed_by_node(old, node):
            raise attributes.forbidden_error(f'node "{node}" can only modify PersistentVolumes on its own disk')
        if attributes.operation is AdmissionOperation.UPDATE and not _only_fewer_finalizers(new, old):
            raise attributes.forbidden_error(f'node "{node}" can only remove finalizers of a PersistentVolume')

    def _pv_creation_error(self, node: str, volume: JsonObject) -> str:
        spec = meta.spec(volume)
        is_shared = storage.is_shared_local_path(volume)
        is_own = storage.local_path_node(volume) == node and storage.volume_source_names(spec) == ["local"]
        if not is_own and not is_shared:
            return f'node "{node}" can only create PersistentVolumes on its own disk'
        reference = spec.get("claimRef") or {}
        found = self._claims.get(f"{reference.get('namespace', '')}/{reference.get('name', '')}")
        claim = found.obj if found is not None else {}
        if not reference.get("uid") or meta.uid(claim) != reference["uid"] or storage.selected_node(claim) != node:
            return f'node "{node}" can only create PersistentVolumes for PVCs that are scheduled to it'
        # Pods mount a shared volume on other nodes too, so its creator must not choose the path.
        source = storage.shared_volume_source(
            f"{storage.SHARED_VOLUMES_DIR}/{storage.local_path_directory_name(claim)}"
        )
        if is_shared and not (storage.allows_multi_attach(claim) and spec["hostPath"] == source["hostPath"]):
            return f'node "{node}" can only create a shared PersistentVolume in the directory of a shared PVC'
        name = storage.pv_class_name(volume)
        if meta.name(volume) != f"pvc-{meta.uid(claim)}" or name != storage.pvc_class_name(claim):
            return f'node "{node}" can only create a PersistentVolume whose name and storage class match its PVC'
        if self._provisioner(name) not in storage.LOCAL_PATH_PROVISIONERS:
            return f'node "{node}" is not a provisioner for storage class "{name}"'
        return ""

    def _provisioner(self, class_name: str) -> str:
        found = self._classes.get(class_name)
        return str(found.obj.get("provisioner", "")) if found is not None else ""


def _only_fewer_finalizers(new: JsonObject, old: JsonObject) -> bool:
    kept = ("annotations", "labels", "name", "ownerReferences", "uid")
    same = all(meta.metadata(new).get(key) == meta.metadata(old).get(key) for key in kept)
    fewer = set(meta.finalizers(new)) <= set(meta.finalizers(old))
    return same and fewer and meta.spec(new) == meta.spec(old)


def _without_resize_status(claim: JsonObject) -> JsonObject:
    """Return the PVC without the status fields that a node may set and the metadata that any write changes."""
    metadata = {
        key: value
        for key, value in meta.metadata(claim).items()
        if value and key not in ("managedFields", "resourceVersion")
    }
    status = {key: value for key, value in meta.status(claim).items() if value and key not in _RESIZE_STATUS_FIELDS}
    return {**claim, "metadata": metadata, "status": status}
