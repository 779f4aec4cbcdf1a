"""The protocol for volume sources. Each source has its own module and is listed in `sources.py`."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Protocol

from argosy._base.host import Clock
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.lost_volumes import LocalData
from argosy.node_agent.machine.machine import NodeContext, ObjectSource
from argosy.node_agent.pod.machine_interfaces import VolumeError, WarningRecorder
from argosy.node_agent.pod_spec.containers import init_and_main_containers
from argosy.node_agent.pod_spec.environment import PodRuntimeInfo
from argosy.node_agent.volumes.certificates.sources import CertificateSources
from argosy.node_agent.volumes.loss_check import LossCheck
from argosy.node_agent.volumes.tokens import TokenCache

DEFAULT_FILE_MODE = 0o644


@dataclass(frozen=True)
class ProjectedFile:
    """One file of a volume that the kubelet writes."""

    content: bytes
    mode: int
    user: int = 0
    """The UID of the file's owner."""


Payload = Mapping[str, ProjectedFile]
"""Files by path relative to the volume."""


@dataclass(frozen=True)
class VolumeContext:
    """The input from which a volume plugin sets up one volume of one pod.

    It holds the pod, the volume's spec and directory, and access to API objects, tokens and CSI drivers.
    """

    pod: JsonObject
    volume: JsonObject
    path: str
    """The volume's directory on the node."""
    runtime_info: PodRuntimeInfo
    objects: ObjectSource
    tokens: TokenCache
    clock: Clock
    is_new: bool = True
    """Whether no container has used the volume yet. Afterwards, its owners and modes are left to the pod."""
    warn: WarningRecorder | None = None
    csi: CsiVolumes | None = None
    local_users: dict[str, dict[str, int | None]] = field(default_factory=dict)
    """For each `local` volume's path, the UIDs and fsGroups of the pods that use it, in order of arrival."""
    links: NodeContext | None = None
    certificates: CertificateSources | None = None
    losses: LossCheck | None = None

    @property
    def name(self) -> str:
        """The volume's name in the pod's spec."""
        return str(self.volume["name"])

    @property
    def fs_group(self) -> int | None:
        """The pod's `securityContext.fsGroup`, or None if it is not set."""
        group = (meta.spec(self.pod).get("securityContext") or {}).get("fsGroup")
        return None if group is None else int(group)

    @property
    def fs_user(self) -> int | None:
        """The user that all containers run as, if the pod's spec sets the same for all (upstream `FsUserFrom`)."""
        outer = (meta.spec(self.pod).get("securityContext") or {}).get("runAsUser")
        users = {
            (item.get("securityContext") or {}).get("runAsUser", outer) for item in init_and_main_containers(self.pod)
        }
        return next(iter(users)) if len(users) == 1 else None

    def error(self, message: str, *, final: bool = False) -> VolumeError:
        """Return a VolumeError for this volume, for the caller to raise. Set `final` if retrying cannot help."""
        return VolumeError(self.name, message, final=final)

    async def check_not_lost(self, data: LocalData | None, path: str = "") -> None:
        """Raise VolumeError if the pod must wait, as `LossCheck` decides. Raises OSError or ValueError too."""
        if self.losses is not None and (problem := await self.losses.find_problem(data, path)):
            raise self.error(problem)

    async def set_up_via_csi(self, claim: JsonObject | None, volume: JsonObject | None) -> str:
        """Set up the volume through its CSI driver and return its path. Raises VolumeError on failure."""
        if self.csi is None:
            raise self.error("volume source csi is not supported on this node", final=True)
        return await self.csi.set_up(self, claim, volume)


class CsiVolumes(Protocol):
    """The interface through which volume plugins have a CSI driver publish a volume for a pod."""

    async def set_up(self, context: VolumeContext, claim: JsonObject | None, volume: JsonObject | None) -> str:
        """Publish a PVC's PersistentVolume, or an inline volume if both are None, and return its path."""


class VolumePlugin(Protocol):
    """The interface of a plugin that sets up one type of pod volume, such as `configMap` or `emptyDir`."""

    source_field: str
    """The volume's field, such as configMap."""
    plugin_dir: str
    """The plugin's directory name, as upstream spells it."""

    async def set_up(self, context: VolumeContext) -> str:
        """Set up or refresh the volume and return its path on the node.

        May raise VolumeError, ApiError or OSError.
        """


def is_read_only(volume: JsonObject) -> bool:
    """Return whether a `persistentVolumeClaim`, `csi` or `nfs` volume in a pod's spec sets `readOnly`.

    The `readOnly` field of a PersistentVolume is not considered, because it governs how the volume is attached.
    """
    return any((volume.get(kind) or {}).get("readOnly") for kind in ("persistentVolumeClaim", "csi", "nfs"))


def validate_relative_path(context: VolumeContext, path: str) -> str:
    """Return the normalized relative path. Raises VolumeError if it could escape the volume."""
    parts = path.split("/")
    if not path or path.startswith("/") or ".." in parts or parts[0].startswith(".."):
        raise context.error(f"invalid path {path!r}: must be relative, without '..'")
    return "/".join(part for part in parts if part not in ("", "."))
