"""Pure functions that build and validate a VolumeSnapshot's content and derive the snapshot's status from it.

The rules and messages follow external-snapshotter's `pkg/common-controller` and `pkg/utils`.
"""

import re
from collections.abc import Iterable
from typing import Final

from argosy._kube.objects import meta, names, quantity, snapshots, storage
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject

_SECRET: Final = "csi.storage.k8s.io/snapshotter-secret-"  # noqa: S105  # the name of a parameter
_DELETION_SECRET_PREFIX: Final = "snapshot.storage.kubernetes.io/deletion-secret-"  # noqa: S105
_VARIABLE: Final = re.compile(r"\$\{([^}]*)\}|\$(\w+)")


class SnapshotError(Exception):
    """A snapshot cannot make progress. `reason` goes into the event, and `message` also into the status."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason, self.message = reason, message


def find_default_class(classes: Iterable[JsonObject], driver: str) -> JsonObject:
    """Return the driver's default VolumeSnapshotClass. Raises ValueError unless there is exactly one."""
    found = [
        each
        for each in classes
        if each.get("driver") == driver and meta.annotations(each).get(snapshots.DEFAULT_CLASS_ANNOTATION) == "true"
    ]
    if not found:
        raise ValueError("cannot find default snapshot class")
    if len(found) > 1:
        raise ValueError(f"{len(found)} default snapshot classes were found")
    return found[0]


def new_content(snapshot: JsonObject, class_: JsonObject, volume: JsonObject) -> JsonObject:
    """Build the VolumeSnapshotContent for a snapshot of `volume`.

    Raises ValueError if the volume has no driver, the class is for another driver, or its parameters are invalid.
    """
    if storage.is_shared_local_path(volume):
        raise ValueError("snapshots of ReadWriteMany and ReadOnlyMany local-path volumes are not supported")
    driver, handle = snapshots.driver_and_handle(volume)
    if not driver:
        raise ValueError(f"cannot find CSI PersistentVolumeSource for volume {meta.name(volume)}")
    if class_["driver"] != driver:
        raise ValueError(
            f"VolumeSnapshotClass {meta.name(class_)} is for the driver {class_['driver']}, but the volume uses "
            f"{driver}"
        )
    node, parameters = storage.local_path_node(volume), class_.get("parameters") or {}
    if node and parameters:
        raise ValueError(f"parameters of a VolumeSnapshotClass are not supported: {', '.join(sorted(parameters))}")
    name = snapshots.content_name(snapshot)
    return {
        "apiVersion": f"{snapshots.GROUP}/v1",
        "kind": "VolumeSnapshotContent",
        "metadata": {
            "name": name,
            "annotations": _secret_annotations(parameters, name, snapshot),
            "labels": {snapshots.MANAGED_BY_LABEL: node} if node else {},
            "finalizers": [snapshots.CONTENT_FINALIZER],
        },
        "spec": {
            "deletionPolicy": class_["deletionPolicy"],
            "driver": driver,
            "source": {"volumeHandle": handle},
            "sourceVolumeMode": storage.volume_mode(volume),
            "volumeSnapshotClassName": meta.name(class_),
            "volumeSnapshotRef": {
                "apiVersion": f"{snapshots.GROUP}/v1",
                "kind": "VolumeSnapshot",
                **{key: meta.metadata(snapshot)[key] for key in ("name", "namespace", "resourceVersion", "uid")},
            },
        },
    }


def _secret_annotations(parameters: dict[str, str], content_name: str, snapshot: JsonObject) -> dict[str, str]:
    """Return the annotations that let the sidecar find the driver's Secret even after the class is deleted.

    Raises ValueError if the class's secret parameters are incomplete or invalid.
    """
    name, space = parameters.get(f"{_SECRET}name"), parameters.get(f"{_SECRET}namespace")
    if name is None and space is None:
        return {}
    if not name or not space:
        raise ValueError(f"the parameters {_SECRET}name and {_SECRET}namespace must both be specified")
    values = {"volumesnapshotcontent.name": content_name, "volumesnapshot.namespace": meta.namespace(snapshot)}
    # Users choose the snapshot's name, so it must not be able to select the Secret's namespace.
    found_space = _resolve(space, values)
    found_name = _resolve(name, {**values, "volumesnapshot.name": meta.name(snapshot)})
    if names.check_dns_label(found_space):
        raise ValueError(f'"{space}" resolved to "{found_space}" which is not a valid namespace name')
    if names.check_dns_subdomain(found_name):
        raise ValueError(f'"{name}" resolved to "{found_name}" which is not a valid secret name')
    return {f"{_DELETION_SECRET_PREFIX}name": found_name, f"{_DELETION_SECRET_PREFIX}namespace": found_space}


def _resolve(template: str, values: dict[str, str]) -> str:
    try:
        return _VARIABLE.sub(lambda found: values[found[1] or found[2]], template)
    except KeyError as error:
        raise ValueError(f'error resolving value "{template}": invalid tokens: ["{error.args[0]}"]') from None


def validate_content(content: JsonObject, snapshot: JsonObject) -> None:
    """Validate that the snapshot may be bound to the content. Raises SnapshotError if it may not."""
    name, uid = meta.name(content), snapshots.snapshot_ref(content).get("uid")
    is_given = bool(snapshots.source_field(snapshot, "volumeSnapshotContentName"))
    if is_given and not snapshots.source_field(content, "snapshotHandle"):
        message = "VolumeSnapshotContent is dynamically provisioned while expecting a pre-provisioned one"
        raise SnapshotError("SnapshotContentMismatch", message)
    if not is_given and not snapshots.source_field(content, "volumeHandle"):
        message = f"VolumeSnapshotContent {name} is pre-provisioned while expecting a dynamically provisioned one"
        raise SnapshotError("SnapshotContentMismatch", message)
    is_free = is_given and not uid and snapshots.snapshot_key(content) == meta.key(snapshot)
    if not is_free and not snapshots.is_bound_to(content, snapshot):
        raise SnapshotError(
            "SnapshotContentMisbound", f"VolumeSnapshotContent [{name}] is bound to a different snapshot"
        )


def compute_snapshot_status(snapshot: JsonObject, content: JsonObject) -> JsonObject:
    """Return a VolumeSnapshot's new status, based on its VolumeSnapshotContent `content`.

    The readiness, creation time, restore size and error are taken from the status of `content`.
    """
    content_status = meta.status(content)
    status = {key: value for key, value in meta.status(snapshot).items() if key != "error"}
    status |= {"boundVolumeSnapshotContentName": meta.name(content), "readyToUse": snapshots.is_ready(content)}
    if "creationTime" in content_status:
        status.setdefault("creationTime", rfc3339(content_status["creationTime"] // 10**9))
    if "restoreSize" in content_status and status.get("restoreSize") in (None, "0"):
        status["restoreSize"] = quantity.format_bytes(content_status["restoreSize"])
    if content_status.get("error"):
        status["error"] = content_status["error"]
    return status


def needs_source_pvc(snapshot: JsonObject) -> bool:
    """Return whether the snapshot still needs its source PVC: it is not ready, and has not failed after creation."""
    is_lost = "creationTime" in meta.status(snapshot) and bool(snapshots.error_message(snapshot))
    return not snapshots.is_ready(snapshot) and not is_lost
