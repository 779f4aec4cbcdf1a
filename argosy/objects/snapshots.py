"""What everyone asks of volume snapshots, and of claims that begin as a copy. Pure.

Names are those of kubernetes-csi/external-snapshotter (`pkg/utils`); those under `argosy.io` are the class
local-path's.
"""

from __future__ import annotations

from typing import Final

from argosy.objects import meta, storage
from argosy.objects.types import JsonObject

GROUP: Final = "snapshot.storage.k8s.io"
SNAPSHOTS: Final = "volumesnapshots"
CONTENTS: Final = "volumesnapshotcontents"
CLASSES: Final = "volumesnapshotclasses"

_PREFIX: Final = "snapshot.storage.kubernetes.io/"
DEFAULT_CLASS: Final = _PREFIX + "is-default-class"
BEING_DELETED: Final = _PREFIX + "volumesnapshot-being-deleted"
"""On a content: its snapshot has let go of it."""
MANAGED_BY: Final = _PREFIX + "managed-by"
"""A content's label: the node that has its data."""
CONTENT_PROTECTION: Final = _PREFIX + "volumesnapshotcontent-bound-protection"
BOUND_PROTECTION: Final = _PREFIX + "volumesnapshot-bound-protection"
SOURCE_PROTECTION: Final = _PREFIX + "volumesnapshot-as-source-protection"
CLAIM_PROTECTION: Final = _PREFIX + "pvc-as-source-protection"

ORIGIN: Final = "argosy.io/copy-of"
"""On a claim: the PersistentVolume or VolumeSnapshotContent that its data source stands for."""
CLONING_PROTECTION: Final = "argosy.io/cloning-protection"
"""On a claim that is being cloned. Not external-provisioner's own, which other drivers' would take away."""
HAS_SNAPSHOTS: Final = "argosy.io/has-snapshots"
"""On a Node: contents are labelled with it. Only then does its agent watch them."""

FROM_CLAIM: Final = ("", "PersistentVolumeClaim")
FROM_SNAPSHOT: Final = (GROUP, "VolumeSnapshot")


def data_source(claim: JsonObject) -> tuple[tuple[str, str], str] | None:
    """((group, kind), `namespace/name`) of what a claim is to be filled from."""
    given = meta.spec(claim).get("dataSourceRef") or meta.spec(claim).get("dataSource")
    if not given:
        return None
    return (given.get("apiGroup") or "", given.get("kind", "")), f"{meta.namespace(claim)}/{given.get('name', '')}"


def source_keys(claim: JsonObject, kind: tuple[str, str]) -> list[str]:
    """The object of that kind which a claim without a volume waits for; at most one."""
    found = data_source(claim)
    return [found[1]] if found is not None and found[0] == kind and not meta.spec(claim).get("volumeName") else []


def source(obj: JsonObject, field: str) -> str:
    """Of `spec.source` of a snapshot or a content."""
    return str((meta.spec(obj).get("source") or {}).get(field) or "")


def is_ready(obj: JsonObject) -> bool:
    """Of a snapshot or a content."""
    return meta.status(obj).get("readyToUse") is True


def error_message(obj: JsonObject) -> str:
    """Of a snapshot or a content."""
    return str((meta.status(obj).get("error") or {}).get("message") or "")


def content_name(snapshot: JsonObject) -> str:
    """The content that a snapshot has, asks for, or is to get."""
    bound = meta.status(snapshot).get("boundVolumeSnapshotContentName")
    return str(bound or source(snapshot, "volumeSnapshotContentName") or f"snapcontent-{meta.uid(snapshot)}")


def reference(content: JsonObject) -> JsonObject:
    return meta.spec(content).get("volumeSnapshotRef") or {}


def snapshot_key(content: JsonObject) -> str:
    return f"{reference(content).get('namespace', '')}/{reference(content).get('name', '')}"


def is_bound_to(content: JsonObject, snapshot: JsonObject) -> bool:
    return snapshot_key(content) == meta.key(snapshot) and reference(content).get("uid") == meta.uid(snapshot)


def is_released(content: JsonObject) -> bool:
    """Whether it is being deleted and no snapshot holds it: its driver may remove the data."""
    return meta.is_deleting(content) and (
        BEING_DELETED in meta.annotations(content) or not reference(content).get("uid")
    )


def is_local(content: JsonObject) -> bool:
    """Of a content or a class."""
    return bool((meta.spec(content) or content).get("driver") == storage.LOCAL_PATH_PROVISIONER)


def local_node(content: JsonObject) -> str:
    """The node that has a content's data; empty for other drivers'."""
    return meta.labels(content).get(MANAGED_BY, "") if is_local(content) else ""


def handle(content: JsonObject) -> str:
    """What its driver calls it; for local-path `NODE/FOLDER`."""
    return source(content, "snapshotHandle") or str(meta.status(content).get("snapshotHandle") or "")


def driver_of(volume: JsonObject) -> tuple[str, str]:
    """The driver of a PersistentVolume, and what that calls it; empty where none takes snapshots."""
    if storage.local_node(volume):
        return storage.LOCAL_PATH_PROVISIONER, meta.name(volume)
    csi = meta.spec(volume).get("csi") or {}
    return str(csi.get("driver", "")), str(csi.get("volumeHandle", ""))
