"""Which CSI volumes the pods of a node want, and where volumes are attached: read from the caches, by index.

Upstream keeps a desired and an actual state of the world in memory. Here the actual state is the VolumeAttachments
themselves, so that a controller that has just started knows all that the one before it knew.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.controllers.volume.assume_cache import CLAIM_INDEX
from argosy.informer import Informer
from argosy.objects import meta, storage
from argosy.objects.types import JsonObject

ON_NODE_INDEX: Final = "storage-on-node"
VOLUME_INDEX: Final = "volume"
HANDLE_INDEX: Final = "csi-handle"
DRIVER_INDEX: Final = "csi-driver"
_STATUSES: Final = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")


@dataclass
class Wanted:
    """A PersistentVolume, and the pods of one node that use it."""

    volume: JsonObject
    pods: list[JsonObject] = field(default_factory=list)


def unique_name(volume: JsonObject) -> str:
    """Of a PersistentVolume; empty for one that is no CSI volume. Two with the same handle are the same disk."""
    source = storage.csi_source(volume)
    return storage.unique_volume_name(source.get("driver", ""), source.get("volumeHandle", "")) if source else ""


def driver_of(unique: str) -> str:
    return unique.removeprefix(f"{storage.CSI_PLUGIN}/").partition("^")[0]


def attachment_name(unique: str, node: str) -> str:
    return storage.attachment_name(driver_of(unique), unique.partition("^")[2], node)


def listed(node: JsonObject) -> list[str]:
    """The volumes that a node has been told it may mount."""
    return [str(item.get("name", "")) for item in meta.status(node).get("volumesAttached") or ()]


def in_use(node: JsonObject) -> list[str]:
    """The volumes that a node has mounted, or is about to."""
    return meta.status(node).get("volumesInUse") or []


def node_of(obj: JsonObject) -> str:
    """Of a pod or a VolumeAttachment."""
    return str(meta.spec(obj).get("nodeName") or "")


def claiming_node(pod: JsonObject) -> tuple[str, ...]:
    """The node of a pod that needs its claims there; nothing for all other pods."""
    if not node_of(pod) or not storage.pod_claim_names(pod) or _has_ended(pod):
        return ()
    return (node_of(pod),)


def _has_ended(pod: JsonObject) -> bool:
    status = meta.status(pod)
    if status.get("phase") in ("Succeeded", "Failed"):
        return True
    states = (item.get("state") or {} for name in _STATUSES for item in status.get(name) or ())
    return meta.is_deleting(pod) and all("terminated" in state or "waiting" in state for state in states)


def _volume_name(attachment: JsonObject) -> str:
    return str((meta.spec(attachment).get("source") or {}).get("persistentVolumeName") or "")


def _by_handle(volume: JsonObject) -> tuple[str, ...]:
    unique = unique_name(volume)
    return (unique,) if unique else ()


class Attachments:
    def __init__(
        self, *, pods: Informer, claims: Informer, volumes: Informer, drivers: Informer, attachments: Informer
    ) -> None:
        self._pods, self._claims, self._volumes, self._drivers = pods, claims, volumes, drivers
        self._attachments = attachments
        pods.add_index(ON_NODE_INDEX, claiming_node)
        pods.add_index(CLAIM_INDEX, storage.pod_claim_keys)
        volumes.add_index(HANDLE_INDEX, _by_handle)
        volumes.add_index(DRIVER_INDEX, lambda volume: map(driver_of, _by_handle(volume)))
        attachments.add_index(ON_NODE_INDEX, lambda attachment: (node_of(attachment),))
        attachments.add_index(VOLUME_INDEX, lambda attachment: (_volume_name(attachment),))

    def concerns(self, node: str) -> bool:
        """Whether a node has pods with claims, or attachments."""
        return self._pods.is_indexed(ON_NODE_INDEX, node) or self._attachments.is_indexed(ON_NODE_INDEX, node)

    def wanted(self, node: str) -> dict[str, Wanted]:
        """By unique name."""
        found: dict[str, Wanted] = {}
        for pod in self._pods.by_index(ON_NODE_INDEX, node):
            for unique, volume in dict(self._attachable(pod)).items():
                found.setdefault(unique, Wanted(volume)).pods.append(pod)
        return found

    def _attachable(self, pod: JsonObject) -> Iterator[tuple[str, JsonObject]]:
        for source in meta.spec(pod).get("volumes") or ():
            claim = self._claims.get(f"{meta.namespace(pod)}/{storage.pod_claim_name(pod, source) or ''}")
            if claim is None or meta.status(claim).get("phase") != "Bound":
                continue
            if source.get("ephemeral") and not storage.is_owned_by(claim, pod):
                continue
            volume = self._volumes.get(storage.claim_volume(claim))
            if volume is None or (meta.spec(volume).get("claimRef") or {}).get("uid") != meta.uid(claim):
                continue
            unique = unique_name(volume)
            if unique and self.is_attachable(unique):
                yield unique, volume

    def is_attachable(self, unique: str) -> bool:
        return storage.needs_attachment(self._drivers.get(driver_of(unique)))

    def is_needed_by(self, node: JsonObject, unique: str) -> bool:
        """Whether a node relies on a volume's attachment; none does once its driver says that it needs none."""
        return unique in in_use(node) and self.is_attachable(unique)

    def on_node(self, node: str, also: list[str]) -> dict[str, JsonObject]:
        """A node's VolumeAttachments by unique name, without those that others made under names of their own.

        `also`: unique names to look for, whose PersistentVolumes may be gone.
        """
        volumes = (self._volumes.get(_volume_name(each)) for each in self._attachments.by_index(ON_NODE_INDEX, node))
        names = dict.fromkeys([*(unique_name(volume) for volume in volumes if volume is not None), *also])
        found = {unique: self._attachments.get(attachment_name(unique, node)) for unique in names}
        return {unique: attachment for unique, attachment in found.items() if attachment is not None}

    def holders(self, unique: str) -> set[str]:
        """The nodes that a volume is attached to, or may be."""
        return {
            node_of(attachment)
            for volume in self._volumes.by_index(HANDLE_INDEX, unique)
            for attachment in self._attachments.by_index(VOLUME_INDEX, meta.name(volume))
            if meta.name(attachment) == attachment_name(unique, node_of(attachment))
        }

    def nodes_of_claim(self, key: str) -> set[str]:
        return {node for pod in self._pods.by_index(CLAIM_INDEX, key) for node in claiming_node(pod)}

    def nodes_of_volume(self, volume: JsonObject) -> set[str]:
        """Those that want it, and those that have it."""
        having = map(node_of, self._attachments.by_index(VOLUME_INDEX, meta.name(volume)))
        return {*self.nodes_of_claim(storage.volume_claim(volume)), *having}

    def nodes_of_driver(self, name: str) -> set[str]:
        return {
            node for volume in self._volumes.by_index(DRIVER_INDEX, name) for node in self.nodes_of_volume(volume)
        }

    def nodes_with_claims(self) -> list[str]:
        return self._pods.index_values(ON_NODE_INDEX)
