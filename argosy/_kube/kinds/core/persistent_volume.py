"""The PersistentVolume (PV) kind: storage that outlives pods and is bound to at most one PVC."""

import posixpath

from argosy._base.well_known import BETA_MOUNT_OPTIONS_ANNOTATION
from argosy._kube.kinds import columns, resource_lists, storage_validation, warnings
from argosy._kube.kinds.kind import AGE_COLUMN, Kind, ensure_map, preserve_status, status_subresource
from argosy._kube.kinds.pod.affinity_validation import validate_node_selector
from argosy._kube.kinds.pod.defaults import default_volume_source
from argosy._kube.kinds.pod.remote_volumes import validate_iscsi_name, validate_remote_volume
from argosy._kube.kinds.pod.volume_validation import validate_host_path, validate_no_backsteps
from argosy._kube.kinds.pod.volume_warnings import get_removed_source_warnings
from argosy._kube.objects import meta, storage
from argosy._kube.objects.errors import FieldError, forbidden_field, invalid_value, not_supported, required
from argosy._kube.objects.types import JsonObject

_INLINE = "in the context of inline volumes"
VOLUME_SOURCES = (
    *("hostPath", "gcePersistentDisk", "awsElasticBlockStore", "glusterfs", "flocker", "nfs", "rbd", "quobyte"),
    *("cephfs", "iscsi", "cinder", "fc", "flexVolume", "azureFile", "vsphereVolume", "photonPersistentDisk"),
    *("portworxVolume", "azureDisk", "scaleIO", "local", "storageos", "csi"),
)
"""The volume sources in upstream's order. If a PV sets several, the first is used and the others are errors."""
_INTERNAL = {"cephfs": "cephFS"}


def default(obj: JsonObject) -> None:
    """Default a PV's reclaim policy, volume mode, source and phase, and canonicalize its capacity, in place."""
    spec = ensure_map(obj, "spec")
    spec.setdefault("persistentVolumeReclaimPolicy", "Retain")
    if spec.get("volumeMode") is None:
        spec["volumeMode"] = "Filesystem"
    default_volume_source(spec)
    resource_lists.canonicalize_quantities(spec.get("capacity"))
    status = obj.get("status")
    if isinstance(status, dict):
        status["phase"] = status.get("phase") or "Pending"


def prepare_create(obj: JsonObject) -> None:
    """Reset a new PV's status to the Pending phase, as of its creation time."""
    status: JsonObject = {"phase": "Pending"}
    created = meta.metadata(obj).get("creationTimestamp")
    if created:
        status["lastPhaseTransitionTime"] = created
    obj["status"] = status


def prepare_status_update(new: JsonObject, old: JsonObject, now: str) -> None:
    """Set lastPhaseTransitionTime when the phase changes, unless the client set it. Keep the old time if omitted."""
    status, before = new.setdefault("status", {}), meta.status(old)
    requested, then = status.get("lastPhaseTransitionTime"), before.get("lastPhaseTransitionTime")
    if status.get("phase") != before.get("phase") and requested in (None, then):
        status["lastPhaseTransitionTime"] = now
    elif requested is None and then:
        status["lastPhaseTransitionTime"] = then


def _validate_capacity(capacity: JsonObject) -> list[FieldError]:
    errors = [] if capacity else [required("spec.capacity")]
    if set(capacity) != {"storage"}:
        errors.append(not_supported("spec.capacity", capacity or None, ["storage"]))
    for name, size in sorted(capacity.items()):
        errors += storage_validation.validate_size(size, f"spec.capacity[{name}]")
    return errors


def _validate_affinity(affinity: JsonObject) -> list[FieldError]:
    needed = affinity.get("required")
    if not isinstance(needed, dict):
        return [required("spec.nodeAffinity.required", "must specify required node constraints")]
    return validate_node_selector(needed, "spec.nodeAffinity.required")


def _validate_source(spec: JsonObject, parent: str, volume_name: str = "") -> list[FieldError]:
    found = storage.volume_source_names(spec)
    if not found:
        return [required(parent, "must specify a volume type")]
    found.sort(key=VOLUME_SOURCES.index)
    detail = "may not specify more than 1 volume type"
    errors = [
        forbidden_field(f"{parent}.{_INTERNAL.get(name, name)}", detail) for name in found[1:] if name != "flexVolume"
    ]
    name = found[0]
    source, path = spec[name], f"{parent}.{_INTERNAL.get(name, name)}"
    for each in {name: None, **({"flexVolume": None} if "flexVolume" in found else {})}:
        errors += validate_remote_volume(each, spec[each], parent, persistent=True)
    if name == "csi" and not source.get("volumeHandle"):
        errors.append(required(f"{path}.volumeHandle"))
    if name == "hostPath":
        errors += validate_host_path(source, path)
        root = posixpath.normpath(source.get("path") or ".") == "/"
        if root and spec.get("persistentVolumeReclaimPolicy") == "Recycle":
            detail = "may not be 'recycle' for a hostPath mount of '/'"
            errors.append(forbidden_field(f"{parent}.persistentVolumeReclaimPolicy", detail))
    elif name == "iscsi":
        errors += validate_iscsi_name(volume_name, source, f"{path}.targetportal", source.get("targetPortal", ""))
    elif name == "local":
        text = source.get("path") or ""
        errors += validate_no_backsteps(text, f"{path}.path") if text else [required(f"{path}.path")]
        if spec.get("nodeAffinity") is None:
            errors.append(required(f"{parent}.nodeAffinity", "Local volume requires node affinity"))
    return errors


def validate_inline_volume_spec(spec: JsonObject, path: str) -> list[FieldError]:
    """Validate a VolumeAttachment's inlineVolumeSpec, which must be a CSI volume."""
    errors = storage_validation.validate_access_modes(spec.get("accessModes"), f"{path}.accessModes", empty_detail="")
    errors += _validate_source(spec, path)
    if not spec.get("csi"):
        errors.append(required(f"{path}.csi", f"has to be specified {_INLINE}"))
    errors += [
        forbidden_field(f"{path}.{field}", f"may not be specified {_INLINE}")
        for field in ("claimRef", "capacity", "nodeAffinity", "storageClassName")
        if spec.get(field) is not None
    ]
    if spec.get("persistentVolumeReclaimPolicy") not in (None, "Retain"):
        errors.append(forbidden_field(f"{path}.persistentVolumeReclaimPolicy", f"may only be Retain {_INLINE}"))
    if spec.get("volumeMode") not in (None, "Filesystem"):
        detail = f"may not specify volumeMode other than Filesystem {_INLINE}"
        errors.append(forbidden_field(f"{path}.volumeMode", detail))
    return errors


def validate(obj: JsonObject) -> list[FieldError]:
    """Validate a PV's access modes, capacity, reclaim policy, node affinity, source, class names and volume mode."""
    spec = obj.get("spec") or {}
    errors = storage_validation.validate_access_modes(spec.get("accessModes"), "spec.accessModes", empty_detail="")
    errors += _validate_capacity(spec.get("capacity") or {})
    policy = spec.get("persistentVolumeReclaimPolicy")
    if policy and policy not in storage.RECLAIM_POLICIES:
        errors.append(not_supported("spec.persistentVolumeReclaimPolicy", policy, storage.RECLAIM_POLICIES))
    if isinstance(spec.get("nodeAffinity"), dict):
        errors += _validate_affinity(spec["nodeAffinity"])
    errors += _validate_source(spec, "spec", meta.name(obj))
    errors += storage_validation.validate_class_name(spec.get("storageClassName"), "spec.storageClassName")
    errors += storage_validation.validate_volume_mode(spec.get("volumeMode"), "spec.volumeMode")
    attributes = spec.get("volumeAttributesClassName")
    if attributes is not None:
        path = "spec.volumeAttributesClassName"
        if attributes == "":
            errors.append(required(path, "an empty string is disallowed"))
        errors += storage_validation.validate_class_name(attributes, path)
        if not spec.get("csi"):
            errors.append(required("spec.csi", "has to be specified when using volumeAttributesClassName"))
    return errors


def validate_update(new: JsonObject, old: JsonObject) -> list[FieldError]:
    """Reject changes to a PV's source, volume mode or existing node affinity, and the removal of its attributes
    class.
    """
    after, before = new.get("spec") or {}, old.get("spec") or {}
    errors: list[FieldError] = []
    if _immutable_source(after) != _immutable_source(before):
        detail = "spec.persistentvolumesource is immutable after creation"
        errors.append(forbidden_field("spec.persistentvolumesource", detail))
    if after.get("volumeMode") != before.get("volumeMode"):
        errors.append(invalid_value("volumeMode", after.get("volumeMode"), "field is immutable"))
    if before.get("nodeAffinity") and after.get("nodeAffinity") != before["nodeAffinity"]:
        errors.append(invalid_value("nodeAffinity", after.get("nodeAffinity"), "field is immutable"))
    if before.get("volumeAttributesClassName") and after.get("volumeAttributesClassName") is None:
        detail = "update from non-nil value to nil is forbidden"
        errors.append(forbidden_field("spec.volumeAttributesClassName", detail))
    return errors


def _immutable_source(spec: JsonObject) -> JsonObject:
    """Return the immutable part of the volume source: all but controllerExpandSecretRef, which can be added later."""
    found = {name: spec[name] for name in storage.volume_source_names(spec)}
    if "csi" in found:
        found["csi"] = {key: value for key, value in found["csi"].items() if key != "controllerExpandSecretRef"}
    return found


def format_phase(obj: JsonObject) -> str:
    """Return the phase as kubectl shows it, which is `Terminating` during deletion."""
    return "Terminating" if meta.is_deleting(obj) else columns.get_str(obj, "status", "phase")


def _claim(obj: JsonObject) -> str:
    reference = columns.get_path(obj, "spec", "claimRef")
    if not isinstance(reference, dict):
        return ""
    return f"{reference.get('namespace', '')}/{reference.get('name', '')}"


SOURCES_WITHOUT_WARNING = ("flocker", "quobyte")
"""The volume sources for which upstream warns in pods but not in PVs."""


def get_warnings(obj: JsonObject) -> list[str]:
    """Return API warnings about a PV's deprecated annotations, reclaim policy, node labels and volume type."""
    spec, found = meta.spec(obj), warnings.get_beta_class_warnings(meta.metadata(obj))
    if BETA_MOUNT_OPTIONS_ANNOTATION in meta.annotations(obj):
        text = 'deprecated since v1.31; use "mountOptions" attribute instead'
        found.append(f"metadata.annotations[{BETA_MOUNT_OPTIONS_ANNOTATION}]: {text}")
    if spec.get("persistentVolumeReclaimPolicy") == "Recycle":
        text = "Instead, the recommended approach is to use dynamic provisioning."
        found.append(f"spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. {text}")
    required = (spec.get("nodeAffinity") or {}).get("required") or {}
    for index, term in enumerate(required.get("nodeSelectorTerms") or ()):
        path = f"spec.nodeAffinity.required.nodeSelectorTerms[{index}].matchExpressions"
        found += warnings.get_deprecated_key_warnings(term.get("matchExpressions"), path)
    return found + get_removed_source_warnings(
        {key: value for key, value in spec.items() if key not in SOURCES_WITHOUT_WARNING}, "spec"
    )


PERSISTENT_VOLUME = Kind(
    group="",
    version="v1",
    kind="PersistentVolume",
    plural="persistentvolumes",
    singular="persistentvolume",
    namespaced=False,
    short_names=("pv",),
    subresources=(status_subresource("", "v1", "PersistentVolume"),),
    default=default,
    validate=validate,
    warnings=get_warnings,
    warn_on_every_update=True,
    validate_update=validate_update,
    prepare_create=prepare_create,
    prepare_update=preserve_status,
    prepare_status_update=prepare_status_update,
    delete_returns_object=True,
    fields={
        storage.PV_NODE_FIELD: storage.local_path_node,
        storage.PV_SHARED_FIELD: lambda volume: "true" if storage.is_shared_local_path(volume) else "false",
    },
    columns=(
        columns.text_column("Capacity", "spec", "capacity", "storage", description="Storage capacity of the volume."),
        columns.computed_column(
            "Access Modes",
            lambda obj: storage.abbreviate_access_modes(meta.spec(obj).get("accessModes")),
            description="How the volume can be mounted.",
        ),
        columns.text_column(
            "Reclaim Policy",
            "spec",
            "persistentVolumeReclaimPolicy",
            description="What happens to the volume when its PVC is deleted.",
        ),
        columns.computed_column(
            "Status", format_phase, description="Phase of the volume, such as Available, Bound or Released."
        ),
        columns.computed_column("Claim", _claim, description="The PVC that the volume is bound to."),
        columns.computed_column("StorageClass", storage.pv_class_name, description="StorageClass of the volume."),
        columns.text_column(
            "VolumeAttributesClass",
            "spec",
            "volumeAttributesClassName",
            empty=columns.UNSET_CELL,
            description="VolumeAttributesClass of the volume.",
        ),
        columns.text_column("Reason", "status", "reason", description="Brief reason for a failure."),
        AGE_COLUMN,
        columns.text_column(
            "VolumeMode",
            "spec",
            "volumeMode",
            empty=columns.UNSET_CELL,
            priority=1,
            description="Filesystem or Block.",
        ),
    ),
)
