"""What everyone asks of volumes, claims and storage classes: their class, access modes, sizes, and the annotations.

Names are upstream's (k8s.io/component-helpers `storage/volume`); pure, for API server, controllers, scheduler and
node agent alike.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from typing import Final

from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject

BETA_CLASS: Final = "volume.beta.kubernetes.io/storage-class"
DEFAULT_CLASS: Final = "storageclass.kubernetes.io/is-default-class"
BETA_DEFAULT_CLASS: Final = "storageclass.beta.kubernetes.io/is-default-class"
BIND_COMPLETED: Final = "pv.kubernetes.io/bind-completed"
"""On a claim: the binder has finished; from now on it only checks."""
BOUND_BY_CONTROLLER: Final = "pv.kubernetes.io/bound-by-controller"
"""On a claim or volume: the binder chose the other side, no user did."""
PROVISIONED_BY: Final = "pv.kubernetes.io/provisioned-by"
MIGRATED_TO: Final = "pv.kubernetes.io/migrated-to"
STORAGE_PROVISIONER: Final = "volume.kubernetes.io/storage-provisioner"
BETA_STORAGE_PROVISIONER: Final = "volume.beta.kubernetes.io/storage-provisioner"
SELECTED_NODE: Final = "volume.kubernetes.io/selected-node"
PVC_PROTECTION: Final = "kubernetes.io/pvc-protection"
PV_PROTECTION: Final = "kubernetes.io/pv-protection"
VAC_PROTECTION: Final = "kubernetes.io/vac-protection"
PRE_RESIZE_CAPACITY: Final = "volume.alpha.kubernetes.io/pre-resize-capacity"
"""On a volume that has grown: the size that its file system still has."""
CONTROLLER_ATTACHES: Final = "volumes.kubernetes.io/controller-managed-attach-detach"
"""On a node: its volumes are attached and detached by the controller manager."""
CSI_PLUGIN: Final = "kubernetes.io/csi"

NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
LOCAL_PATH: Final = "local-path"
"""The class that every cluster starts with, and its provisioner, which the node agents are."""
LOCAL_PATH_PROVISIONER: Final = "argosy.io/local-path"

IMMEDIATE: Final = "Immediate"
WAIT_FOR_FIRST_CONSUMER: Final = "WaitForFirstConsumer"

ACCESS_MODES: Final = {
    "ReadWriteOnce": "RWO",
    "ReadOnlyMany": "ROX",
    "ReadWriteMany": "RWX",
    "ReadWriteOncePod": "RWOP",
}
"""In the order and form in which kubectl shows them."""
VOLUME_MODES: Final = ("Block", "Filesystem")
RECLAIM_POLICIES: Final = ("Delete", "Recycle", "Retain")

NOT_SOURCES: Final = frozenset(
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
"""Fields of a PersistentVolume's spec that say something other than where the data are."""


def source_names(spec: JsonObject) -> list[str]:
    """The volume sources that a PersistentVolume's spec gives; one, in a valid one."""
    return [name for name, value in spec.items() if name not in NOT_SOURCES and isinstance(value, dict)]


def short_modes(modes: Iterable[str] | None) -> str:
    given = set(modes or ())
    return ",".join(short for mode, short in ACCESS_MODES.items() if mode in given)


def volume_class(volume: JsonObject) -> str:
    """The class of a PersistentVolume; empty for none."""
    old = meta.annotations(volume).get(BETA_CLASS)
    return str(meta.spec(volume).get("storageClassName") or "") if old is None else old


def claim_class(claim: JsonObject) -> str:
    """The class of a claim; empty for none, whether it asked for none or said nothing."""
    return claim_class_or_none(claim) or ""


def claim_class_or_none(claim: JsonObject) -> str | None:
    """The same, with None for a claim that says nothing: the default class may yet be given to it."""
    old = meta.annotations(claim).get(BETA_CLASS)
    if old is not None:
        return old
    given = meta.spec(claim).get("storageClassName")
    return None if given is None else str(given)


def is_default_class(storage_class: JsonObject) -> bool:
    notes = meta.annotations(storage_class)
    return notes.get(DEFAULT_CLASS) == "true" or notes.get(BETA_DEFAULT_CLASS) == "true"


def default_class(classes: Iterable[JsonObject]) -> JsonObject | None:
    """The newest of the default classes, and by name among equals."""
    marked = sorted((item for item in classes if is_default_class(item)), key=meta.name)
    marked.sort(key=lambda item: str(meta.metadata(item).get("creationTimestamp", "")), reverse=True)
    return marked[0] if marked else None


def waits_for_consumer(storage_class: JsonObject) -> bool:
    return storage_class.get("volumeBindingMode") == WAIT_FOR_FIRST_CONSUMER


def volume_mode(obj: JsonObject) -> str:
    """Of a claim or volume."""
    return str(meta.spec(obj).get("volumeMode") or "Filesystem")


def _bytes(text: object) -> int:
    try:
        return quantity.value(text)
    except quantity.QuantityError:
        return 0


def claim_bytes(claim: JsonObject) -> int:
    """How much a claim asks for."""
    return _bytes(((meta.spec(claim).get("resources") or {}).get("requests") or {}).get("storage", 0))


def volume_bytes(volume: JsonObject) -> int:
    """How much a volume has."""
    return _bytes((meta.spec(volume).get("capacity") or {}).get("storage", 0))


def is_growing(claim: JsonObject) -> bool:
    """Whether a bound claim asks for more than it has."""
    status = meta.status(claim)
    has = _bytes((status.get("capacity") or {}).get("storage", 0))
    return status.get("phase") == "Bound" and claim_bytes(claim) > has


def attributes_classes(claim: JsonObject) -> set[str]:
    """The VolumeAttributesClasses that a claim asks for, has, or is changed to; the one of a volume."""
    status = meta.status(claim)
    classes = (
        meta.spec(claim).get("volumeAttributesClassName"),
        status.get("currentVolumeAttributesClassName"),
        (status.get("modifyVolumeStatus") or {}).get("targetVolumeAttributesClassName"),
    )
    return set(filter(None, classes))


def is_bound(claim: JsonObject) -> bool:
    """Whether the binder has finished with a claim (its phase may follow a moment later)."""
    return bool(meta.spec(claim).get("volumeName")) and BIND_COMPLETED in meta.annotations(claim)


def claim_volume(claim: JsonObject) -> str:
    """The name of the volume that a claim has or asks for; empty for none."""
    return str(meta.spec(claim).get("volumeName") or "")


def reference_key(reference: JsonObject) -> str:
    return f"{reference.get('namespace', '')}/{reference.get('name', '')}"


def volume_claim(volume: JsonObject) -> str:
    """`namespace/name` of the claim that a volume is bound to or kept for; empty for none."""
    reference = meta.spec(volume).get("claimRef")
    return reference_key(reference) if reference else ""


def csi_source(volume: JsonObject) -> JsonObject | None:
    """Driver, handle and the rest; None for a PersistentVolume of another source."""
    found = meta.spec(volume).get("csi")
    return found if isinstance(found, dict) else None


def is_shared(volume: JsonObject) -> bool:
    """Whether it may be attached to several nodes at once."""
    return any(mode in ("ReadWriteMany", "ReadOnlyMany") for mode in meta.spec(volume).get("accessModes") or ())


def unique_volume_name(driver: str, handle: str) -> str:
    """As a node's volumesAttached and volumesInUse list it."""
    return f"{CSI_PLUGIN}/{driver}^{handle}"


def attachment_name(driver: str, handle: str, node: str) -> str:
    """Of the VolumeAttachment."""
    return "csi-" + hashlib.sha256(f"{handle}{driver}{node}".encode()).hexdigest()


def needs_attachment(driver: JsonObject | None) -> bool:
    """By a CSIDriver; volumes of a driver that has none are attached."""
    return driver is None or meta.spec(driver).get("attachRequired") is not False


def ephemeral_claim_name(pod: JsonObject, volume: JsonObject) -> str:
    return f"{meta.name(pod)}-{volume.get('name', '')}"


def growth_state(claim: JsonObject) -> str:
    """Such as NodeResizePending; empty while it does not grow, or its resizer does not tell."""
    return str((meta.status(claim).get("allocatedResourceStatuses") or {}).get("storage") or "")


def allocated_size(claim: JsonObject) -> str:
    """To which the resizer grows its volume; empty if that does not tell."""
    return str((meta.status(claim).get("allocatedResources") or {}).get("storage") or "")


def used_volumes(pod: JsonObject) -> list[JsonObject]:
    """Those that a container mounts or maps. A node leaves the others alone, so what they name need not exist."""
    spec = meta.spec(pod)
    names = {
        entry.get("name")
        for kind in ("initContainers", "containers", "ephemeralContainers")
        for container in spec.get(kind) or ()
        for field in ("volumeMounts", "volumeDevices")
        for entry in container.get(field) or ()
    }
    return [volume for volume in spec.get("volumes") or () if volume.get("name") in names]


def pod_claim_name(pod: JsonObject, volume: JsonObject) -> str | None:
    """The claim that one of a pod's volumes stands for; None for every other source."""
    named = volume.get("persistentVolumeClaim")
    if isinstance(named, dict):
        return str(named.get("claimName", ""))
    return ephemeral_claim_name(pod, volume) if isinstance(volume.get("ephemeral"), dict) else None


def pod_claim_names(pod: JsonObject) -> list[str]:
    """Of every volume that stands for one, in order."""
    found = (pod_claim_name(pod, volume) for volume in meta.spec(pod).get("volumes") or ())
    return [name for name in found if name]


def pod_claim_keys(pod: JsonObject) -> list[str]:
    """The same as `namespace/name`."""
    return [f"{meta.namespace(pod)}/{name}" for name in pod_claim_names(pod)]


def is_owned_by(claim: JsonObject, pod: JsonObject) -> bool:
    """Whether an ephemeral volume's claim was made for this pod, and for no other of the same name."""
    return any(
        owner.get("controller") and owner.get("uid") == meta.uid(pod) for owner in meta.owner_references(claim)
    )


SELECTED_NODE_FIELD: Final = "argosy.io/selected-node"
NODE_FIELD: Final = "argosy.io/node"
"""Field selector labels (of claims, of volumes) by which a node's provisioner sees what is its own alone."""
HOSTNAME: Final = "kubernetes.io/hostname"


def selected_node(claim: JsonObject) -> str:
    return meta.annotations(claim).get(SELECTED_NODE, "")


def local_affinity(node: str) -> JsonObject:
    """The node affinity of a volume that is on one node's disk."""
    expression = {"key": HOSTNAME, "operator": "In", "values": [node]}
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}}


def local_node(volume: JsonObject) -> str:
    """The node that made a volume on its disk; empty for volumes of any other kind."""
    if meta.annotations(volume).get(PROVISIONED_BY) != LOCAL_PATH_PROVISIONER:
        return ""
    try:
        (term,) = meta.spec(volume)["nodeAffinity"]["required"]["nodeSelectorTerms"]
        (expression,) = term["matchExpressions"]
        (node,) = expression["values"]
    except (KeyError, TypeError, ValueError):
        return ""
    return str(node) if meta.spec(volume)["nodeAffinity"] == local_affinity(str(node)) else ""
