"""Manages the volumes of a real node's pods, in upstream's layout: ROOT/pods/UID/volumes/PLUGIN/NAME."""

from __future__ import annotations

import asyncio
import contextlib
import os
import posixpath
import shutil
import stat
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from argosy import logs
from argosy.base.errors import message_of
from argosy.host import Clock
from argosy.node_agent.machine.machine import NodeLinks, ObjectSource
from argosy.node_agent.pod.machine_interfaces import Space, VolumeError, VolumePlace, Warn
from argosy.node_agent.pod_spec.environment import Surroundings, expand
from argosy.node_agent.runtime.agent_metrics import AgentMetrics
from argosy.node_agent.runtime.interface import Device, FileSystem, Mount, Propagation
from argosy.node_agent.volumes import atomic, mounts, nfs, subpath
from argosy.node_agent.volumes.bounded_io import ANSWER_S, ask
from argosy.node_agent.volumes.csi.source import DEVICES, VOLUMES, CsiOnDemand
from argosy.node_agent.volumes.empty_dir import disk_bytes
from argosy.node_agent.volumes.source import Setting, Source, is_read_only
from argosy.node_agent.volumes.sources import ALL
from argosy.node_agent.volumes.tokens import Tokens
from argosy.objects import meta, storage
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy.node_agent.volumes.csi.manager import CsiManager

log = logs.get("node_agent.volumes.node_volumes")

_PROPAGATIONS = {
    "": Propagation.PRIVATE,
    "None": Propagation.PRIVATE,
    "HostToContainer": Propagation.HOST_TO_CONTAINER,
    "Bidirectional": Propagation.BIDIRECTIONAL,
}
READ_ONLY_SOURCES = ("configMap", "secret", "downwardAPI", "projected", "image")
MEASURE_S = 2.0


def source_of(volume: JsonObject) -> Source:
    """Return the volume's source implementation. Raises VolumeError if it is unsupported."""
    fields = [field for field in volume if field != "name"]
    if not fields:
        fields = ["emptyDir"]
    for source in ALL:
        if source.field == fields[0]:
            return source
    message = f"volume source {fields[0]} is not supported on this node"
    raise VolumeError(str(volume.get("name", "")), message, final=True)


def _plugin(source: Source) -> str:
    return source.folder.replace("~", "/")


def _has_begun(pod: JsonObject) -> bool:
    """Return whether this or a previous kubelet has created any of the pod's containers."""
    status = meta.status(pod)
    statuses = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    return any(item.get("containerID") for item in statuses)


class _FileSystems:
    """Measures the usage of a group of volumes in a single thread, so that at most that one can hang."""

    def __init__(self, paths: Callable[[], list[str]]) -> None:
        self._paths = paths
        self._wanted: list[str] = []
        self.spaces: dict[str, Space] = {}
        """The usage by path, for the volumes that responded in the last round."""

    async def measure(self) -> None:
        self._wanted = self._paths()
        try:
            self.spaces = await ask("volumes", MEASURE_S, self._ask_each) if self._wanted else {}
        except OSError:
            self.spaces = {}

    def _ask_each(self) -> dict[str, Space]:
        found = {}
        for path in self._wanted:
            with contextlib.suppress(OSError):
                if not stat.S_ISBLK(os.stat(path).st_mode):
                    found[path] = Space.of(os.statvfs(path))
        return found


class NodeVolumes:
    def __init__(
        self,
        root_dir: str,
        objects: ObjectSource,
        clock: Clock,
        metrics: AgentMetrics | None = None,
        csi: CsiOnDemand | None = None,
        links: NodeLinks | None = None,
    ) -> None:
        self._links = links
        self._csi = csi
        self._metrics = metrics or AgentMetrics()
        self._pods = os.path.join(root_dir, "pods")
        self._objects = objects
        self._clock = clock
        self._tokens = Tokens(objects, clock)
        self._paths: dict[tuple[str, str], str] = {}
        """Paths on the node by pod uid and volume name."""
        self._local_users: dict[str, dict[str, int | None]] = {}
        self._file_systems = [_FileSystems(partial(self._measurable, of_servers=kind)) for kind in (False, True)]
        """NFS volumes are measured separately, so that local ones are still reported while a server is down."""

    async def run(self) -> None:
        if self._csi is not None:
            await self._csi.run()

    async def set_up(self, pod: JsonObject, around: Surroundings, warn: Warn | None = None) -> None:
        """Set up the pod's volumes. One that cannot be refreshed keeps its old contents, and the pod continues."""
        stale: VolumeError | None = None
        for volume in storage.used_volumes(pod):
            source = source_of(volume)
            name, uid = str(volume["name"]), meta.uid(pod)
            path = os.path.join(self._pods, uid, "volumes", source.folder, name)
            if (uid, name) not in self._paths and atomic.is_written(path):
                self._paths[uid, name] = path
            is_new = (uid, name) not in self._paths and not _has_begun(pod)
            node = (self._objects, self._tokens, self._clock)
            setting = Setting(
                pod, volume, path, around, *node, is_new, warn, self._csi, self._local_users, self._links
            )
            try:
                self._paths[uid, name] = await self._one(source, setting)
            except VolumeError as error:
                if not self._paths.get((uid, name)):
                    raise
                stale = stale or VolumeError(name, error.message, quiet=error.quiet, stale=True)
        if stale is not None:
            raise stale

    async def _one(self, source: Source, setting: Setting) -> str:
        """Set up one volume and return its path. Raises VolumeError on any failure."""
        begun_s, status = self._clock.monotonic(), "fail-unknown"
        try:
            path = await source.set_up(setting)
            status = "success"
            return path
        except ApiError as error:
            quiet = error.code in (403, 503)
            raise VolumeError(setting.name, error.message, quiet=quiet) from None
        except (OSError, ValueError) as error:
            raise VolumeError(setting.name, message_of(error)) from None
        finally:
            spent_s = self._clock.monotonic() - begun_s
            if self._of_driver(meta.uid(setting.pod), setting.name) is None:
                self._metrics.volumes.observe(spent_s, "false", "volume_mount", status, _plugin(source))

    @property
    def _manager(self) -> CsiManager | None:
        return self._csi.manager if self._csi is not None else None

    def _of_driver(self, pod_uid: str, name: str) -> VolumePlace | None:
        return self._manager.place(pod_uid, name) if self._manager is not None else None

    async def measure(self) -> None:
        by_drivers = [self._manager.measure()] if self._manager is not None else []
        await asyncio.gather(*by_drivers, *(each.measure() for each in self._file_systems))

    def _measurable(self, *, of_servers: bool) -> list[str]:
        paths = {path for key, path in self._paths.items() if path and self._of_driver(*key) is None}
        return sorted(path for path in paths if (f"/{nfs.FOLDER}/" in path) == of_servers)

    def places(self, pod: JsonObject) -> list[VolumePlace]:
        found = []
        for volume in storage.used_volumes(pod):
            name = str(volume["name"])
            with contextlib.suppress(VolumeError):
                path = self._paths.get((meta.uid(pod), name), "")
                space = next(filter(None, (each.spaces.get(path) for each in self._file_systems)), None)
                own = VolumePlace(name, _plugin(source_of(volume)), path, space=space)
                found.append(self._of_driver(meta.uid(pod), name) or own)
        return found

    def mount_image(self, pod: JsonObject, name: str, files: FileSystem) -> None:
        path = self._paths[meta.uid(pod), name]
        if not mounts.is_mounted(path):
            mounts.read_only(files.type, files.source, path, files.options)

    async def reach(self, pod: JsonObject, container: JsonObject) -> None:
        for entry in container.get("volumeMounts") or []:
            path = self._paths.get((meta.uid(pod), str(entry["name"])))
            if path and (entry.get("subPath") or entry.get("subPathExpr")):
                try:
                    await ask(path, ANSWER_S, os.statvfs, path)  # No cache answers statvfs.
                except OSError as error:
                    message = f"failed to prepare subPath for volumeMount: {message_of(error)}"
                    raise VolumeError(str(entry["name"]), message) from None

    def mounts(self, pod: JsonObject, container: JsonObject, env: Mapping[str, str]) -> list[Mount]:
        result: list[Mount] = []
        volumes = {str(volume["name"]): volume for volume in meta.spec(pod).get("volumes") or []}
        for index, entry in enumerate(container.get("volumeMounts") or []):
            name = str(entry["name"])
            base = self._paths.get((meta.uid(pod), name))
            if not base or name not in volumes:
                raise VolumeError(name, f'volume "{name}" is not set up')
            source = source_of(volumes[name]).field
            written = source in READ_ONLY_SOURCES
            read_only = written or bool(entry.get("readOnly")) or is_read_only(volumes[name])
            host_path = base
            relative = self._sub_path(entry, env)
            if relative:
                host_path = self._expose(pod, container, name, index, base, relative, create=not written)
            where = str(entry["mountPath"])
            if not where.startswith("/"):
                where = posixpath.join("/", where)
            propagation = _PROPAGATIONS.get(str(entry.get("mountPropagation") or ""))
            if propagation is None:
                raise VolumeError(name, f"mountPropagation {entry.get('mountPropagation')!r} is not supported")
            result.append(Mount(where, host_path, read_only, propagation))
        return result

    def devices(self, pod: JsonObject, container: JsonObject) -> list[Device]:
        result = []
        volumes = {str(volume["name"]): volume for volume in meta.spec(pod).get("volumes") or []}
        for entry in container.get("volumeDevices") or []:
            name, where = str(entry["name"]), str(entry["devicePath"])
            path = self._paths.get((meta.uid(pod), name))
            if not path:
                raise VolumeError(name, f'volume "{name}" is not set up')
            if not where.startswith("/"):
                raise VolumeError(name, f"error DevicePath `{where}` must be an absolute path")
            result.append(Device(where, path, "r" if is_read_only(volumes[name]) else "mrw"))
        return result

    def _sub_path(self, entry: JsonObject, env: Mapping[str, str]) -> str:
        path = str(entry.get("subPath") or "")
        if entry.get("subPathExpr"):
            path = expand(str(entry["subPathExpr"]), env)
            if "$(" in path:
                raise VolumeError(str(entry["name"]), f"subPathExpr names a variable that is not set: {path}")
        if path.startswith("/") or ".." in path.split("/"):
            raise VolumeError(str(entry["name"]), f"subPath {path!r} must be relative, without '..'")
        return path

    def _expose(
        self,
        pod: JsonObject,
        container: JsonObject,
        volume: str,
        index: int,
        base: str,
        relative: str,
        *,
        create: bool,
    ) -> str:
        folder = os.path.join(self._pods, meta.uid(pod), "volume-subpaths", volume, str(container["name"]))
        target = os.path.join(folder, str(index))
        try:
            subpath.expose(base, relative, target, create=create)
        except subpath.SubPathError as error:
            raise VolumeError(volume, f"failed to prepare subPath for volumeMount: {error}") from None
        return target

    def read(self, pod: JsonObject, volume: str, path: str) -> bytes | None:
        base = self._paths.get((meta.uid(pod), volume))
        if not base:
            raise VolumeError(volume, f'volume "{volume}" is not set up')
        try:
            return subpath.read_inside(base, path)
        except (subpath.SubPathError, OSError) as error:
            raise VolumeError(volume, f"{volume}/{path} cannot be read: {error}") from None

    async def usage_bytes(self, pod: JsonObject) -> dict[str, int]:
        """Return the emptyDirs' disk usage, walking them in a thread because they may hold millions of files."""
        found: dict[str, int] = {}
        for volume in meta.spec(pod).get("volumes") or []:
            path = self._paths.get((meta.uid(pod), str(volume["name"])))
            if path and source_of(volume).field == "emptyDir" and not (volume.get("emptyDir") or {}).get("medium"):
                found[str(volume["name"])] = await asyncio.to_thread(disk_bytes, path)
        return found

    def refresh_s(self, pod: JsonObject) -> float | None:
        return self._tokens.renew_in_s(meta.uid(pod))

    async def release(self, pod_uid: str, warn: Warn) -> None:
        self._leave_local(pod_uid)
        if self._manager is not None:
            await self._hide_sub_paths(pod_uid)
            await self._manager.release(pod_uid, warn)

    def _leave_local(self, pod_uid: str) -> None:
        for path, users in list(self._local_users.items()):
            users.pop(pod_uid, None)
            if not users:
                del self._local_users[path]

    async def _hide_sub_paths(self, pod_uid: str) -> None:
        """Unmount the pod's subPaths, which would keep CSI volumes busy. `_delete` reports any that are stuck."""
        folder = os.path.join(self._pods, pod_uid, "volume-subpaths")
        with contextlib.suppress(OSError):
            await asyncio.to_thread(lambda: mounts.unmount_all(folder) if os.path.isdir(folder) else None)

    async def tear_down(self, pod_uid: str) -> None:
        if self._manager is not None:
            await self._hide_sub_paths(pod_uid)
            self._manager.let_go(pod_uid)
        self._leave_local(pod_uid)
        self._tokens.forget(pod_uid)
        for key in [key for key in self._paths if key[0] == pod_uid]:
            del self._paths[key]
        await asyncio.to_thread(_delete, os.path.join(self._pods, pod_uid))

    def pod_uids(self) -> list[str]:
        try:
            return sorted(os.listdir(self._pods))
        except FileNotFoundError:
            return []


def _delete(folder: str) -> None:
    """Unmount and delete as much of a pod's volumes as possible, which may be slow. Raises OSError if any remain."""
    if not os.path.isdir(folder):
        return
    for path in (os.path.join(folder, name) for name in (VOLUMES, DEVICES)):
        if os.path.isdir(path) and (names := os.listdir(path)):
            raise OSError(f"not yet unpublished by their CSI drivers: {', '.join(sorted(names))}")
    mounts.unmount_all(folder)
    left = mounts.mounted_under(folder)
    if left:
        raise OSError(f"still mounted: {', '.join(left)}")
    stuck: list[BaseException] = []
    for name in ("volumes", "volumeDevices", "volume-subpaths"):
        path = os.path.join(folder, name)
        if os.path.isdir(path):
            shutil.rmtree(path, onerror=lambda _call, _path, info: stuck.append(info[1]))
    if stuck:
        raise stuck[0]
    if not os.listdir(folder):
        os.rmdir(folder)
