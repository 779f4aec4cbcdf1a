"""Describes how one pod uses a CSI volume, and builds the driver requests from that.

Upstream: pkg/volume/csi (csi_mounter.go, csi_block.go, csi_attacher.go).
"""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from argosy.node_agent.pod_spec.containers import named_containers
from argosy.node_agent.volumes.csi.driver import Can, CsiError
from argosy.node_agent.volumes.csi.layout import Place
from argosy.node_agent.volumes.source import Setting, is_read_only
from argosy.objects import meta, storage
from argosy.objects.errors import ApiError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject
from argosy.pb import csi_pb2 as pb

PREFIX: Final = "csi.storage.k8s.io/"
TOKEN_S: Final = 3600
ONE_POD: Final = "ReadWriteOncePod"

_Mode = pb.VolumeCapability.AccessMode
_MODES: Final = {
    "ReadWriteOnce": (_Mode.SINGLE_NODE_WRITER, _Mode.SINGLE_NODE_MULTI_WRITER),
    ONE_POD: (_Mode.SINGLE_NODE_WRITER, _Mode.SINGLE_NODE_SINGLE_WRITER),
    "ReadOnlyMany": (_Mode.MULTI_NODE_READER_ONLY, _Mode.MULTI_NODE_READER_ONLY),
    "ReadWriteMany": (_Mode.MULTI_NODE_MULTI_WRITER, _Mode.MULTI_NODE_MULTI_WRITER),
}
"""The CSI access modes for a driver without SINGLE_NODE_MULTI_WRITER, and for one with it."""


@dataclass(frozen=True)
class Offer:
    """The information about a volume's driver that requests depend on."""

    abilities: frozenset[int]
    spec: JsonObject
    """The spec of the driver's CSIDriver object; empty if it has none."""
    publish_context: Mapping[str, str]
    """The context that the driver returned when it attached the volume."""


@dataclass(frozen=True)
class Use:
    setting: Setting
    claim: JsonObject | None
    volume: JsonObject | None
    """The PersistentVolume. It and `claim` are None for an inline volume."""

    @property
    def source(self) -> JsonObject:
        found: JsonObject = (meta.spec(self.volume) if self.volume else self.setting.volume)["csi"]
        return found

    @property
    def modes(self) -> list[str]:
        return list(meta.spec(self.volume or {}).get("accessModes") or ["ReadWriteOnce"])

    @property
    def read_only(self) -> bool:
        return is_read_only(self.setting.volume)

    @property
    def is_block(self) -> bool:
        return self.volume is not None and storage.volume_mode(self.volume) == "Block"

    def place(self, root: str) -> Place:
        uid, driver, name = meta.uid(self.setting.pod), str(self.source["driver"]), self.setting.name
        if self.volume is not None:
            return Place(root, driver, str(self.source["volumeHandle"]), meta.name(self.volume), uid, self.is_block)
        return Place(
            root, driver, "csi-" + hashlib.sha256(f"{uid}{name}".encode()).hexdigest(), name, uid, False, True
        )

    def check(self, described: JsonObject | None) -> None:
        """Raise CsiError if the CSIDriver does not allow this lifecycle mode, or an SELinux mount would be needed."""
        spec, driver = meta.spec(described or {}), self.source["driver"]
        mode, modes = "Persistent" if self.volume else "Ephemeral", spec.get("volumeLifecycleModes") or ["Persistent"]
        if mode not in modes:
            why = f"only supports {json.dumps(modes)}" if described else "no CSIDriver object"
            raise CsiError(f'volume mode "{mode}" not supported by driver {driver} ({why})')
        if spec.get("seLinuxMount") and self._asks_for_selinux_mount():
            raise CsiError(
                "mounting with an SELinux context is not supported on this node; "
                "set securityContext.seLinuxChangePolicy of the pod to Recursive"
            )

    def _asks_for_selinux_mount(self) -> bool:
        """Return whether upstream would add the SELinux mount option `context` (KEP-1710)."""
        pod = self.setting.pod
        outer = meta.spec(pod).get("securityContext") or {}
        policy = outer.get("seLinuxChangePolicy") or ("MountOption" if self.modes == [ONE_POD] else "Recursive")
        labels = [
            (container.get("securityContext") or {}).get("seLinuxOptions") or outer.get("seLinuxOptions") or {}
            for container in named_containers(pod)
            if any(mount["name"] == self.setting.name for mount in container.get("volumeMounts") or ())
        ]
        return self.volume is not None and policy == "MountOption" and any(label.get("level") for label in labels)

    def group_to_own(self, offer: Offer) -> int | None:
        """Return the pod's fsGroup if the kubelet must apply it to the volume's files, else None."""
        policy = offer.spec.get("fsGroupPolicy")
        if self.is_block or self.read_only or policy == "None" or Can.VOLUME_MOUNT_GROUP in offer.abilities:
            return None
        is_own = self.source.get("fsType") and not {"ReadWriteOnce", ONE_POD}.isdisjoint(self.modes)
        return self.setting.fs_group if policy == "File" or is_own else None

    def capability(self, abilities: frozenset[int]) -> pb.VolumeCapability:
        mode = _Mode(mode=_MODES[self.modes[0]][Can.SINGLE_NODE_MULTI_WRITER in abilities])
        if self.is_block:
            return pb.VolumeCapability(access_mode=mode, block=pb.VolumeCapability.BlockVolume())
        group = self.setting.fs_group if Can.VOLUME_MOUNT_GROUP in abilities else None
        mount = pb.VolumeCapability.MountVolume(
            fs_type=self.source.get("fsType"),
            mount_flags=meta.spec(self.volume or {}).get("mountOptions"),
            volume_mount_group="" if group is None else str(group),
        )
        return pb.VolumeCapability(access_mode=mode, mount=mount)

    async def to_stage(self, place: Place, offer: Offer) -> pb.NodeStageVolumeRequest:
        """Build the NodeStageVolume request. Raises CsiError if its Secret cannot be read."""
        return pb.NodeStageVolumeRequest(
            volume_id=place.handle,
            publish_context=offer.publish_context,
            staging_target_path=place.staging,
            volume_capability=self.capability(offer.abilities),
            secrets=await self.secrets("nodeStageSecretRef"),
            volume_context=self.source.get("volumeAttributes"),
        )

    async def to_publish(self, place: Place, staging: str, offer: Offer) -> pb.NodePublishVolumeRequest:
        """Build the NodePublishVolume request. Raises CsiError if its Secret or tokens cannot be fetched."""
        secrets, context = await self.secrets("nodePublishSecretRef"), dict(self.source.get("volumeAttributes") or {})
        if offer.spec.get("podInfoOnMount"):
            context |= self._pod_info()
        if offer.spec.get("tokenRequests"):
            holder = secrets if offer.spec.get("serviceAccountTokenInSecrets") else context
            holder[PREFIX + "serviceAccount.tokens"] = await self._tokens(offer.spec["tokenRequests"])
        return pb.NodePublishVolumeRequest(
            volume_id=place.handle,
            publish_context=offer.publish_context,
            staging_target_path=staging,
            target_path=place.target,
            volume_capability=self.capability(offer.abilities),
            readonly=self.read_only,
            secrets=secrets,
            volume_context=context,
        )

    async def secrets(self, field: str) -> dict[str, str]:
        """Return the data of the Secret that the source's `field` refers to, if any. Raises CsiError on failure."""
        reference = self.source.get(field)
        if not reference:
            return {}
        name = str(reference.get("name") or "")
        namespace = str(reference.get("namespace") or "") if self.volume else meta.namespace(self.setting.pod)
        failed = f"fetching {field[0].upper()}{field[1:]} {namespace}/{name} failed: "
        try:
            secret = await self.setting.objects.secret(namespace, name)
        except ApiError as error:
            raise CsiError(failed + error.message) from None
        if secret is None:
            raise CsiError(f'{failed}secrets "{name}" not found')
        result = {}
        for key, value in (secret.get("data") or {}).items():
            try:
                result[key] = base64.b64decode(value or "").decode()
            except ValueError:
                raise CsiError(f'{failed}CSI takes text only, and the value of "{key}" is not UTF-8') from None
        return result

    def _pod_info(self) -> dict[str, str]:
        pod = self.setting.pod
        return {
            PREFIX + "pod.name": meta.name(pod),
            PREFIX + "pod.namespace": meta.namespace(pod),
            PREFIX + "pod.uid": meta.uid(pod),
            PREFIX + "serviceAccount.name": str(meta.spec(pod).get("serviceAccountName") or ""),
            PREFIX + "ephemeral": "false" if self.volume else "true",
        }

    async def _tokens(self, requests: list[JsonObject]) -> str:
        found = {}
        for request in requests:
            audience, life_s = str(request.get("audience") or ""), int(request.get("expirationSeconds") or TOKEN_S)
            try:
                token = await self.setting.tokens.held(self.setting.pod, audience, life_s)
            except ApiError as error:
                raise CsiError(f"failed to get service account token attributes: {error.message}") from None
            found[audience] = {"token": token.text, "expirationTimestamp": rfc3339(token.expires_at)}
        return json.dumps(found, separators=(",", ":"))
