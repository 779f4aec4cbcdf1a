"""Shared constants and accessors for PVs, PVCs and StorageClasses: classes, access modes, sizes and annotations.

The API server, controllers, scheduler and kubelet all use this module. The names are upstream's
(k8s.io/component-helpers `storage/volume`).
"""

import hashlib
import posixpath
from collections.abc import Iterable
from typing import Final

from argosy._base.well_known import HOSTNAME_LABEL
from argosy._kube.objects import meta, quantity
from argosy._kube.objects.types import JsonObject

BETA_CLASS_ANNOTATION: Final = "volume.beta.kubernetes.io/storage-class"
DEFAULT_CLASS_ANNOTATION: Final = "storageclass.kubernetes.io/is-default-class"
BETA_DEFAULT_CLASS_ANNOTATION: Final = "storageclass.beta.kubernetes.io/is-default-class"
BIND_COMPLETED_ANNOTATION: Final = "pv.kubernetes.io/bind-completed"
"""An annotation on a PVC whose binding is complete. From then on the binder only verifies it."""
BOUND_BY_CONTROLLER_ANNOTATION: Final = "pv.kubernetes.io/bound-by-controller"
"""An annotation on a PVC or PV whose counterpart was chosen by the binder, not by a user."""
PROVISIONED_BY_ANNOTATION: Final = "pv.kubernetes.io/provisioned-by"
MIGRATED_TO_ANNOTATION: Final = "pv.kubernetes.io/migrated-to"
PROVISIONER_ANNOTATION: Final = "volume.kubernetes.io/storage-provisioner"
BETA_PROVISIONER_ANNOTATION: Final = "volume.beta.kubernetes.io/storage-provisioner"
SELECTED_NODE_ANNOTATION: Final = "volume.kubernetes.io/selected-node"
PVC_PROTECTION_FINALIZER: Final = "kubernetes.io/pvc-protection"
PV_PROTECTION_FINALIZER: Final = "kubernetes.io/pv-protection"
VAC_PROTECTION_FINALIZER: Final = "kubernetes.io/vac-protection"
PRE_RESIZE_CAPACITY_ANNOTATION: Final = "volume.alpha.kubernetes.io/pre-resize-capacity"
"""The annotation on an expanded PV with the size that its file system still has."""
CONTROLLER_ATTACH_ANNOTATION: Final = "volumes.kubernetes.io/controller-managed-attach-detach"
"""An annotation on a Node whose volumes the controller manager attaches and detaches."""
CSI_PLUGIN: Final = "kubernetes.io/csi"

NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
LOCAL_PATH_CLASS: Final = "local-path"
"""The StorageClass that every cluster starts with. The kubelets act as its provisioner."""
LOCAL_PATH_PROVISIONER: Final = "argosy.io/local-path"
RANCHER_PROVISIONER: Final = "rancher.io/local-path"
"""kind's provisioner. The volume binder hands its PVCs to the kubelets unless the cluster runs Rancher's own."""
LOCAL_PATH_PROVISIONERS: Final = (LOCAL_PATH_PROVISIONER, RANCHER_PROVISIONER)
SHARED_VOLUMES_DIR: Final = "/var/lib/shared-volumes"
"""Where all nodes of `argosy up` have the same directory of the host, for local-path volumes that they share."""
MAX_DIRECTORY_NAME_CHARS: Final = 250

IMMEDIATE_BINDING: Final = "Immediate"
WAIT_FOR_FIRST_CONSUMER: Final = "WaitForFirstConsumer"

ACCESS_MODES: Final = {
    "ReadWriteOnce": "RWO",
    "ReadOnlyMany": "ROX",
    "ReadWriteMany": "RWX",
    "ReadWriteOncePod": "RWOP",
}
"""The access modes and their abbreviations, in the order in which kubectl shows them."""
VOLUME_MODES: Final = ("Block", "Filesystem")
RECLAIM_POLICIES: Final = ("Delete", "Recycle", "Retain")

NON_SOURCE_FIELDS: Final = frozenset(
    {
        "accessModes",
        "capacity",
        "claimRef",
        "mountOptions",
        "nodeAffinity",
        "persistentVolumeReclaimPolicy",
        "storageClassName",
        "volumeAttributesClassName",
        "volumeMode",
    }
)
"""The fields of a PV's spec that are not volume sources."""


def volume_source_names(spec: JsonObject) -> list[str]:
    """Return the names of the volume sources set in a PV's spec. A valid spec has exactly one."""
    return [name for name, value in spec.items() if name not in NON_SOURCE_FIELDS and isinstance(value, dict)]


def abbreviate_access_modes(modes: Iterable[str] | None) -> str:
    """Format volume access modes as kubectl shows them, such as `RWO,ROX`."""
    given = set(modes or ())
    return ",".join(short for mode, short in ACCESS_MODES.items() if mode in given)


def pv_class_name(volume: JsonObject) -> str:
    """Return a PV's StorageClass name, or "" if it has none."""
    old = meta.annotations(volume).get(BETA_CLASS_ANNOTATION)
    return str(meta.spec(volume).get("storageClassName") or "") if old is None else old


def pvc_class_name(pvc: JsonObject) -> str:
    """Return a PVC's StorageClass name, or "" if it is unset or explicitly empty."""
    return pvc_class_name_or_none(pvc) or ""


def pvc_class_name_or_none(pvc: JsonObject) -> str | None:
    """Return a PVC's StorageClass name, or None if it is unset and the default class may still be assigned."""
    old = meta.annotations(pvc).get(BETA_CLASS_ANNOTATION)
    if old is not None:
        return old
    given = meta.spec(pvc).get("storageClassName")
    return None if given is None else str(given)


def is_default_class(storage_class: JsonObject) -> bool:
    """Return whether a StorageClass is annotated as the cluster's default."""
    annotations = meta.annotations(storage_class)
    return (
        annotations.get(DEFAULT_CLASS_ANNOTATION) == "true"
        or annotations.get(BETA_DEFAULT_CLASS_ANNOTATION) == "true"
    )


def default_class(classes: Iterable[JsonObject]) -> JsonObject | None:
    """Return the newest default StorageClass, breaking ties by name, or None."""
    marked = sorted((item for item in classes if is_default_class(item)), key=meta.name)
    marked.sort(key=lambda item: str(meta.metadata(item).get("creationTimestamp", "")), reverse=True)
    return marked[0] if marked else None


def waits_for_first_consumer(storage_class: JsonObject) -> bool:
    """Return whether a StorageClass's volumeBindingMode is WaitForFirstConsumer."""
    return storage_class.get("volumeBindingMode") == WAIT_FOR_FIRST_CONSUMER


def volume_mode(obj: JsonObject) -> str:
    """Return the volume mode of a PVC or PV."""
    return str(meta.spec(obj).get("volumeMode") or "Filesystem")


def _bytes(text: object) -> int:
    try:
        return quantity.parse_value(text)
    except quantity.QuantityError:
        return 0


def pvc_requested_bytes(pvc: JsonObject) -> int:
    """Return the storage that a PVC requests, in bytes."""
    return _bytes(((meta.spec(pvc).get("resources") or {}).get("requests") or {}).get("storage", 0))


def pv_capacity_bytes(volume: JsonObject) -> int:
    """Return a PV's capacity in bytes."""
    return _bytes((meta.spec(volume).get("capacity") or {}).get("storage", 0))


def needs_expansion(pvc: JsonObject) -> bool:
    """Return whether a bound PVC requests more than its current capacity."""
    status = meta.status(pvc)
    has = _bytes((status.get("capacity") or {}).get("storage", 0))
    return status.get("phase") == "Bound" and pvc_requested_bytes(pvc) > has


def attributes_class_names(pvc: JsonObject) -> set[str]:
    """Return the requested, current and target VolumeAttributesClasses of a PVC, or the single class of a PV."""
    status = meta.status(pvc)
    classes = (
        meta.spec(pvc).get("volumeAttributesClassName"),
        status.get("currentVolumeAttributesClassName"),
        (status.get("modifyVolumeStatus") or {}).get("targetVolumeAttributesClassName"),
    )
    return set(filter(None, classes))


def is_bound(pvc: JsonObject) -> bool:
    """Return whether the PV controller has finished binding a PVC. The PVC's phase may be updated a moment later."""
    return bool(meta.spec(pvc).get("volumeName")) and BIND_COMPLETED_ANNOTATION in meta.annotations(pvc)


def bound_pv_name(pvc: JsonObject) -> str:
    """Return the name of the PV that a PVC is bound to or requests, or ""."""
    return str(meta.spec(pvc).get("volumeName") or "")


def reference_key(reference: JsonObject) -> str:
    """Return the `namespace/name` of an ObjectReference, such as a PV's claimRef."""
    return f"{reference.get('namespace', '')}/{reference.get('name', '')}"


def bound_pvc_key(volume: JsonObject) -> str:
    """Return the `namespace/name` of the PVC that a PV is bound to or reserved for, or ""."""
    reference = meta.spec(volume).get("claimRef")
    return reference_key(reference) if reference else ""


def csi_source(volume: JsonObject) -> JsonObject | None:
    """Return a PV's `spec.csi`, or None if it is not a CSI volume."""
    found = meta.spec(volume).get("csi")
    return found if isinstance(found, dict) else None


def allows_multi_attach(volume: JsonObject) -> bool:
    """Return whether a PV may be attached to several nodes at once, or a PVC requests that."""
    return any(mode in ("ReadWriteMany", "ReadOnlyMany") for mode in meta.spec(volume).get("accessModes") or ())


def unique_volume_name(driver: str, handle: str) -> str:
    """Return a CSI volume's name as listed in a Node's volumesAttached and volumesInUse."""
    return f"{CSI_PLUGIN}/{driver}^{handle}"


def attachment_name(driver: str, handle: str, node: str) -> str:
    """Return the name of the VolumeAttachment for a volume on a node."""
    return "csi-" + hashlib.sha256(f"{handle}{driver}{node}".encode()).hexdigest()


def needs_attachment(driver: JsonObject | None) -> bool:
    """Return whether a CSIDriver's volumes must be attached. They must if there is no CSIDriver object."""
    return driver is None or meta.spec(driver).get("attachRequired") is not False


def ephemeral_pvc_name(pod: JsonObject, volume: JsonObject) -> str:
    """Return the name of the PVC for a pod's generic ephemeral volume, which is `POD-VOLUME`."""
    return f"{meta.name(pod)}-{volume.get('name', '')}"


def resize_status(pvc: JsonObject) -> str:
    """Return a PVC's resize status, such as NodeResizePending, or "" if none is in progress or reported."""
    return str((meta.status(pvc).get("allocatedResourceStatuses") or {}).get("storage") or "")


def allocated_size(pvc: JsonObject) -> str:
    """Return the size to which a PVC's volume is being expanded, from status.allocatedResources, or "" if that is
    unset.
    """
    return str((meta.status(pvc).get("allocatedResources") or {}).get("storage") or "")


def pod_certificate_sources(pod: JsonObject) -> list[tuple[str, int, JsonObject]]:
    """Return each `podCertificate` source of the pod's projected volumes, after its volume's name and its index."""
    return [
        (volume["name"], index, source["podCertificate"])
        for volume in meta.spec(pod).get("volumes") or ()
        for index, source in enumerate((volume.get("projected") or {}).get("sources") or ())
        if source.get("podCertificate")
    ]


def used_volumes(pod: JsonObject) -> list[JsonObject]:
    """Return the pod's volumes that a container mounts or uses as a device.

    The kubelet ignores the others, so the objects that they refer to need not exist.
    """
    spec = meta.spec(pod)
    names = {
        entry.get("name")
        for kind in ("initContainers", "containers", "ephemeralContainers")
        for container in spec.get(kind) or ()
        for field in ("volumeMounts", "volumeDevices")
        for entry in container.get(field) or ()
    }
    return [volume for volume in spec.get("volumes") or () if volume.get("name") in names]


def pod_pvc_name(pod: JsonObject, volume: JsonObject) -> str | None:
    """Return the name of the PVC behind a PVC or ephemeral pod volume, or None for other sources."""
    named = volume.get("persistentVolumeClaim")
    if isinstance(named, dict):
        return str(named.get("claimName", ""))
    return ephemeral_pvc_name(pod, volume) if isinstance(volume.get("ephemeral"), dict) else None


def pod_pvc_names(pod: JsonObject) -> list[str]:
    """Return the names of all the PVCs that a pod uses, in volume order."""
    found = (pod_pvc_name(pod, volume) for volume in meta.spec(pod).get("volumes") or ())
    return [name for name in found if name]


def pod_pvc_keys(pod: JsonObject) -> list[str]:
    """Return the `namespace/name` keys of all the PVCs that a pod uses."""
    return [f"{meta.namespace(pod)}/{name}" for name in pod_pvc_names(pod)]


def is_owned_by(pvc: JsonObject, pod: JsonObject) -> bool:
    """Return whether an ephemeral volume's PVC was created for this pod and not for another of the same name."""
    return any(owner.get("controller") and owner.get("uid") == meta.uid(pod) for owner in meta.owner_references(pvc))


SELECTED_NODE_FIELD: Final = "argosy.io/selected-node"
PV_NODE_FIELD: Final = "argosy.io/node"
"""Field selectors, for PVCs and PVs respectively, that let a node's provisioner watch only its own objects."""
PV_SHARED_FIELD: Final = "argosy.io/shared"
"""The field selector that is `true` for the shared local-path PVs, which every node's provisioner watches."""


def selected_node(pvc: JsonObject) -> str:
    """Return the node that the scheduler selected for provisioning a PVC, or an empty string."""
    return meta.annotations(pvc).get(SELECTED_NODE_ANNOTATION, "")


def local_node_affinity(node: str) -> JsonObject:
    """Return the node affinity of a volume on the given node's disk."""
    expression = {"key": HOSTNAME_LABEL, "operator": "In", "values": [node]}
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}}


def local_path_node(volume: JsonObject) -> str:
    """Return the node that provisioned a local-path PV on its disk, or "" for any other PV."""
    if not _is_by_local_path(volume):
        return ""
    try:
        (term,) = meta.spec(volume)["nodeAffinity"]["required"]["nodeSelectorTerms"]
        (expression,) = term["matchExpressions"]
        (node,) = expression["values"]
    except KeyError, TypeError, ValueError:
        return ""
    return str(node) if meta.spec(volume)["nodeAffinity"] == local_node_affinity(str(node)) else ""


def is_shared_local_path(volume: JsonObject) -> bool:
    """Return whether a PV is a local-path volume in the directory that all nodes share."""
    spec = meta.spec(volume)
    return _is_by_local_path(volume) and volume_source_names(spec) == ["hostPath"] and not spec.get("nodeAffinity")


def is_local_path(volume: JsonObject) -> bool:
    """Return whether a PV is a local-path volume, either on one node's disk or shared."""
    return bool(local_path_node(volume)) or is_shared_local_path(volume)


def is_managed_by_node(volume: JsonObject, node: str) -> bool:
    """Return whether a node may reclaim a PV: one on its own disk, or a shared one that no PVC uses any more.

    Any node reclaims a shared volume, because the one that provisioned it may be gone.
    """
    if is_shared_local_path(volume):
        return meta.status(volume).get("phase") != "Bound"
    return local_path_node(volume) == node


def _is_by_local_path(volume: JsonObject) -> bool:
    return meta.annotations(volume).get(PROVISIONED_BY_ANNOTATION) == LOCAL_PATH_PROVISIONER


def local_path_directory_name(pvc: JsonObject) -> str:
    """Return the name of a local-path volume's directory, which has the PVC's name so that people can find it."""
    return f"pvc-{meta.uid(pvc)}_{meta.namespace(pvc)}_{meta.name(pvc)}"[:MAX_DIRECTORY_NAME_CHARS]


def shared_volume_source(path: str) -> JsonObject:
    """Return the source of a shared local-path PV. Its type keeps a node from replacing a lost directory."""
    return {"hostPath": {"path": path, "type": "Directory"}}


def path_on_node(volume: JsonObject) -> str:
    """Return the path of a `local` or `hostPath` PV, whose data is on a node's disk, or "" for any other PV."""
    source = meta.spec(volume).get("local") or meta.spec(volume).get("hostPath")
    return posixpath.normpath("/" + source["path"].lstrip("/")) if source else ""


def is_disposable(volume: JsonObject, claim: JsonObject | None) -> bool:
    """Return whether the provisioner deletes a local-path PV's data at the latest when its pod is gone.

    That is so with the policy Delete, if its PVC `claim` has been deleted or is a pod's generic ephemeral volume.
    """
    if not local_path_node(volume) or meta.spec(volume).get("persistentVolumeReclaimPolicy") != "Delete":
        return False
    if claim is None or meta.status(volume).get("phase") == "Released":
        return bool((meta.spec(volume).get("claimRef") or {}).get("uid"))  # Without one, it waits for a new PVC.
    return meta.is_deleting(claim) or (meta.controller_of(claim) or {}).get("kind") == "Pod"


def describe_volume(volume: JsonObject) -> str:
    """Name a PV for a message, with the PVC that it is or was bound to."""
    claim, is_bound_now = bound_pvc_key(volume), meta.status(volume).get("phase") != "Released"
    return f"volume {meta.name(volume)}" + (
        f" of {'' if is_bound_now else 'the deleted '}PVC {claim}" if claim else ""
    )
