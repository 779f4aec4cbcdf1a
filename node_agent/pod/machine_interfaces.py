"""What pod workers need from the machine, as protocols: a real node and a hollow one implement them."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from argosy.node_agent.pod_spec.environment import Surroundings
from argosy.node_agent.pod_spec.resources import PodLimits
from argosy.node_agent.runtime.interface import ContainerStatus, Device, Dns, FileSystem, IdRange, Mount
from argosy.objects.types import JsonObject

Warn = Callable[[str, str], None]
"""Makes an event of the pod from a reason and a message."""


class VolumeError(Exception):
    """A volume that cannot be set up now. `final` when waiting cannot help (an unsupported source)."""

    def __init__(
        self,
        volume: str,
        message: str,
        *,
        final: bool = False,
        quiet: bool = False,
        stale: bool = False,
        step: str = "MountVolume.SetUp",
        reason: str = "FailedMount",
        rejection: str = "",
    ) -> None:
        super().__init__(message)
        self.volume = volume
        self.message = message
        self.final = final
        self.quiet = quiet
        """Likely to pass by itself in a moment: told as an event only when it lasts."""
        self.stale = stale
        """All volumes are there, one as it was before: its contents cannot be brought up to date now."""
        self.step = step
        self.reason = reason
        """Of the event."""
        self.rejection = rejection
        """The reason with which the pod fails for it; empty: it waits."""

    def told(self) -> str:
        return f'{self.step} failed for volume "{self.volume}" : {self.message}'


@dataclass(frozen=True)
class Space:
    """Of a file system, and what of it is used by what is told of."""

    available_bytes: int
    capacity_bytes: int
    inodes: int
    inodes_free: int
    used_bytes: int | None = None
    inodes_used: int | None = None

    @classmethod
    def of(cls, fs: os.statvfs_result) -> Space:
        free, whole = fs.f_bavail * fs.f_frsize, fs.f_blocks * fs.f_frsize
        used = (fs.f_blocks - fs.f_bfree) * fs.f_frsize
        return cls(free, whole, fs.f_files, fs.f_ffree, used, fs.f_files - fs.f_ffree)


@dataclass(frozen=True)
class VolumePlace:
    """Where a volume of a pod is."""

    name: str
    plugin: str
    """As upstream calls it, such as `kubernetes.io/empty-dir`."""
    path: str
    """On the node; empty while it is not set up."""
    has_driver: bool = False
    """It is its driver that tells how full it is, not the file system."""
    space: Space | None = None
    """As it was last measured; None if it does not tell."""


class Volumes(Protocol):
    """The volumes of pods. `set_up` is idempotent and brings contents up to date."""

    async def run(self) -> None:
        """What goes on beside pods' passes, if anything; until cancelled."""

    async def set_up(self, pod: JsonObject, around: Surroundings, warn: Warn | None = None) -> None:
        """`warn` hears of what takes long. Raises VolumeError."""

    def places(self, pod: JsonObject) -> Sequence[VolumePlace]:
        """Of each volume that a container of the pod uses."""

    async def measure(self) -> None:
        """Ask drivers and file systems how full volumes are, for `places`. Who does not answer soon is left out."""

    def mount_image(self, pod: JsonObject, name: str, files: FileSystem) -> None:
        """Fill an `image` volume. Raises OSError."""

    async def reach(self, pod: JsonObject, container: JsonObject) -> None:
        """Until the volumes answer that `mounts` looks into: a file server may be away. Raises VolumeError."""

    def mounts(self, pod: JsonObject, container: JsonObject, env: Mapping[str, str]) -> list[Mount]:
        """volumeMounts as the runtime takes them. Raises VolumeError."""

    def devices(self, pod: JsonObject, container: JsonObject) -> list[Device]:
        """The same for volumeDevices."""

    def read(self, pod: JsonObject, volume: str, path: str) -> bytes | None:
        """A small file that a container wrote; None when there is none. Raises VolumeError."""

    async def usage_bytes(self, pod: JsonObject) -> Mapping[str, int]:
        """What the pod's emptyDirs hold on disk, by volume name. Raises OSError."""

    def refresh_s(self, pod: JsonObject) -> float | None:
        """Seconds until `set_up` must be called again though nothing changed (tokens); None for never."""

    async def release(self, pod_uid: str, warn: Warn) -> None:
        """Give drivers their volumes back; returns when they have taken them, and `warn` hears why they do not."""

    async def tear_down(self, pod_uid: str) -> None:
        """Unmount and delete everything, which may take long; idempotent. Raises OSError."""

    def pod_uids(self) -> list[str]:
        """Uids of pods that have anything on this machine."""


class PodFiles(Protocol):
    """What a pod has on the node beside volumes: log folders, hosts file, termination messages."""

    def prepare(self, pod: JsonObject) -> str:
        """Make its folders; gives the log directory. Raises OSError."""

    def container_mounts(
        self, pod: JsonObject, container: JsonObject, attempt: int, pod_ips: Sequence[str]
    ) -> list[Mount]:
        """The hosts file and the termination log. Raises OSError."""

    def termination_message(self, pod: JsonObject, container: JsonObject | None, status: ContainerStatus) -> str: ...

    def last_attempt(self, pod: JsonObject, container_name: str) -> int:
        """The highest attempt that left a log; -1 for none."""

    def link_log(self, pod: JsonObject, container_name: str, container_id: str, log_path: str) -> None:
        """Lead log collectors to a container's log, until that goes. Idempotent."""

    def log_bytes(self, pod: JsonObject, container_name: str) -> int:
        """What its logs take, rotated ones too."""

    def id_range(self, uid: str) -> IdRange:
        """The ids of a pod's user namespace, its own until `remove`. Raises ConfigError, OSError."""

    def node_dns(self) -> Dns:
        """Raises ConfigError."""

    def forget_attempt(self, pod: JsonObject, container_name: str, attempt: int) -> None:
        """Delete a removed container's log."""

    def allocation(self, uid: str) -> JsonObject | None:
        """What was last kept of a pod's allocation; None when nothing was, or it cannot be read."""

    def keep_allocation(self, uid: str, content: JsonObject) -> None:
        """At once whole or not at all. Raises OSError."""

    def remove(self, uid: str) -> None:
        """Everything of a pod that is gone; its logs some sweeps later."""

    def sweep(self) -> None:
        """To be called every ten seconds or so. Raises OSError."""

    def pod_uids(self) -> list[str]:
        """Uids of pods that have anything here."""


class Cgroups(Protocol):
    def parent(self, pod_uid: str, qos: str) -> str:
        """The cgroup that the pod's containers live under."""

    def make(self, pod_uid: str, qos: str, limits: PodLimits) -> None:
        """Raises OSError."""

    def memory_bytes(self, pod_uid: str, qos: str, container_id: str = "") -> int:
        """What a pod, or one of its containers, uses now, caches too. Raises OSError, ValueError."""

    def processes(self, pod_uid: str, qos: str) -> int:
        """How many process numbers a pod holds; each thread has one. 0 when it has no group."""

    def weigh(self, burstable_milli: int) -> None:
        """What Burstable pods together ask for, in thousandths of a CPU: their class's weight. Raises OSError."""

    def pids(self, pod_uid: str, container_id: str = "") -> list[int]:
        """Return the live processes of a pod, or of one of its containers."""

    def kill(self, pod_uid: str, container_id: str = "") -> None:
        """End what runs in a pod, or in one of its containers, although the runtime cannot."""

    def remove(self, pod_uid: str) -> None:
        """Wherever it is; idempotent. Raises OSError while processes are left."""

    def pod_uids(self) -> list[str]:
        """Uids of pods that have a cgroup."""
