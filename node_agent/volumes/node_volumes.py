"""Manages the volumes of a real node's pods, in upstream's layout: ROOT/pods/UID/volumes/PLUGIN/NAME."""

import asyncio
import contextlib
import os
import posixpath
import shutil
import stat
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from argosy._base import logs
from argosy._base.errors import describe_error
from argosy._base.files.mounts import is_mount_point, mounts_below
from argosy._base.host import Clock
from argosy._base.tasks.bounded_io import FILESYSTEM_TIMEOUT_S, call_with_timeout
from argosy._kube import versions
from argosy._kube.objects import meta, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._kube.variables import expand_variables
from argosy.node_agent.machine.machine import NodeContext, ObjectSource
from argosy.node_agent.pod.machine_interfaces import FilesystemStats, VolumeError, VolumeLocation, WarningRecorder
from argosy.node_agent.pod_spec.environment import PodRuntimeInfo
from argosy.node_agent.runtime.agent_metrics import KubeletMetrics
from argosy.node_agent.runtime.interface import Device, FilesystemMount, Mount, MountPropagation
from argosy.node_agent.volumes import atomic, mounts, nfs, subpath
from argosy.node_agent.volumes.certificates.sources import CertificateSources
from argosy.node_agent.volumes.csi.source import POD_DEVICES_DIR, POD_VOLUMES_DIR, LazyCsiManager
from argosy.node_agent.volumes.empty_dir import disk_usage_bytes
from argosy.node_agent.volumes.loss_check import LossCheck
from argosy.node_agent.volumes.source import VolumeContext, VolumePlugin, is_read_only
from argosy.node_agent.volumes.sources import VOLUME_PLUGINS
from argosy.node_agent.volumes.tokens import TokenCache

if TYPE_CHECKING:
    from argosy.node_agent.volumes.csi.manager import CsiManager

log = logs.get("node_agent.volumes.node_volumes")

_PROPAGATIONS = {
    "": MountPropagation.PRIVATE,
    "None": MountPropagation.PRIVATE,
    "HostToContainer": MountPropagation.HOST_TO_CONTAINER,
    "Bidirectional": MountPropagation.BIDIRECTIONAL,
}
READ_ONLY_SOURCES = ("configMap", "secret", "downwardAPI", "projected", "image")
USAGE_TIMEOUT_S = 2.0


def find_volume_plugin(volume: JsonObject) -> VolumePlugin:
    """Return the plugin that handles the volume's type, such as `configMap`. Raises VolumeError if the type is
    unsupported.
    """
    fields = [field for field in volume if field != "name"]
    if not fields:
        fields = ["emptyDir"]
    for source in VOLUME_PLUGINS:
        if source.source_field == fields[0]:
            return source
    message = f"volume source {fields[0]} is not supported on this node"
    raise VolumeError(str(volume.get("name", "")), message, final=True)


def _plugin(source: VolumePlugin) -> str:
    return source.plugin_dir.replace("~", "/")


def _has_begun(pod: JsonObject) -> bool:
    """Return whether this or a previous kubelet has created any of the pod's containers."""
    status = meta.status(pod)
    statuses = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    return any(item.get("containerID") for item in statuses)


class _FileSystems:
    """Measures the filesystem usage of a group of volumes in one thread, so that a hung filesystem blocks only that
    thread.
    """

    def __init__(self, paths: Callable[[], list[str]]) -> None:
        self._paths = paths
        self._wanted: list[str] = []
        self.spaces: dict[str, FilesystemStats] = {}
        """The usage by path, for the volumes that responded in the last round."""

    async def measure(self) -> None:
        self._wanted = self._paths()
        try:
            self.spaces = await call_with_timeout("volumes", USAGE_TIMEOUT_S, self._ask_each) if self._wanted else {}
        except OSError:
            self.spaces = {}

    def _ask_each(self) -> dict[str, FilesystemStats]:
        found = {}
        for path in self._wanted:
            with contextlib.suppress(OSError):
                if not stat.S_ISBLK(os.stat(path).st_mode):
                    found[path] = FilesystemStats.from_statvfs(os.statvfs(path))
        return found


class NodeVolumes:
    """Sets up, measures and tears down the volumes of a real node's pods."""

    def __init__(
        self,
        root_dir: str,
        objects: ObjectSource,
        clock: Clock,
        metrics: KubeletMetrics | None = None,
        csi: LazyCsiManager | None = None,
        links: NodeContext | None = None,
        losses: LossCheck | None = None,
    ) -> None:
        self._losses = losses
        self._links = links
        self._csi = csi
        self._metrics = metrics or KubeletMetrics()
        self._pods = os.path.join(root_dir, "pods")
        self._objects = objects
        self._clock = clock
        self._tokens = TokenCache(objects, clock)
        has_certificates = any(map(versions.is_enabled, ("ClusterTrustBundleProjection", "PodCertificateRequest")))
        self._certificates = CertificateSources(links) if links is not None and has_certificates else None
        self._paths: dict[tuple[str, str], str] = {}
        """Paths on the node by pod uid and volume name."""
        self._local_users: dict[str, dict[str, int | None]] = {}
        self._file_systems = [_FileSystems(partial(self._measurable, of_servers=kind)) for kind in (False, True)]
        """NFS volumes are measured separately, so that local ones are still reported while a server is down."""

    async def run(self) -> None:
        """Manage CSI volumes and certificates until cancelled, or return at once if this node supports neither."""
        await asyncio.gather(*(each.run() for each in (self._csi, self._certificates) if each is not None))

    async def set_up(
        self, pod: JsonObject, runtime_info: PodRuntimeInfo, warn: WarningRecorder | None = None
    ) -> None:
        """Set up or refresh each volume that the pod uses. Raises VolumeError on failure.

        If an existing volume only fails to refresh, it keeps its old contents and the other volumes are still set up.
        The error raised then is marked `stale`, so that the pod can keep running.
        """
        stale: VolumeError | None = None
        if self._certificates is not None:
            await self._certificates.certificates.sync(pod, warn or (lambda _reason, _message: None))
        for volume in storage.used_volumes(pod):
            source = find_volume_plugin(volume)
            name, uid = str(volume["name"]), meta.uid(pod)
            path = os.path.join(self._pods, uid, "volumes", source.plugin_dir, name)
            if (uid, name) not in self._paths and atomic.is_written(path):
                self._paths[uid, name] = path
            is_new = (uid, name) not in self._paths and not _has_begun(pod)
            node = (self._objects, self._tokens, self._clock)
            context = VolumeContext(
                pod,
                volume,
                path,
                runtime_info,
                *node,
                is_new,
                warn,
                self._csi,
                self._local_users,
                self._links,
                self._certificates,
                self._losses,
            )
            try:
                self._paths[uid, name] = await self._one(source, context)
            except VolumeError as error:
                if not self._paths.get((uid, name)):
                    raise
                stale = stale or VolumeError(name, error.message, quiet=error.quiet, stale=True)
        if stale is not None:
            raise stale

    async def _one(self, source: VolumePlugin, context: VolumeContext) -> str:
        """Set up one volume and return its path. Raises VolumeError on any failure."""
        begun_s, status = self._clock.monotonic(), "fail-unknown"
        try:
            path = await source.set_up(context)
            status = "success"
            return path
        except ApiError as error:
            quiet = error.code in (403, 503)
            raise VolumeError(context.name, error.message, quiet=quiet) from None
        except (OSError, ValueError) as error:
            raise VolumeError(context.name, describe_error(error)) from None
        finally:
            spent_s = self._clock.monotonic() - begun_s
            if self._of_driver(meta.uid(context.pod), context.name) is None:
                self._metrics.volumes.observe(spent_s, "false", "volume_mount", status, _plugin(source))

    @property
    def _manager(self) -> CsiManager | None:
        return self._csi.manager if self._csi is not None else None

    def _of_driver(self, pod_uid: str, name: str) -> VolumeLocation | None:
        return self._manager.location(pod_uid, name) if self._manager is not None else None

    async def refresh_usage(self, max_age_s: float) -> None:
        """Measure the space used on CSI volumes and on volumes that have their own filesystem, for later calls to
        `locations`.
        """
        by_drivers = [self._manager.refresh_usage(max_age_s)] if self._manager is not None else []
        await asyncio.gather(*by_drivers, *(each.measure() for each in self._file_systems))

    def _measurable(self, *, of_servers: bool) -> list[str]:
        paths = {path for key, path in self._paths.items() if path and self._of_driver(*key) is None}
        return sorted(path for path in paths if (f"/{nfs.PLUGIN_DIR_NAME}/" in path) == of_servers)

    def locations(self, pod: JsonObject) -> list[VolumeLocation]:
        """Return the plugin, node path and last measured usage of each volume that the pod uses."""
        found = []
        for volume in storage.used_volumes(pod):
            name = str(volume["name"])
            with contextlib.suppress(VolumeError):
                path = self._paths.get((meta.uid(pod), name), "")
                space = next(filter(None, (each.spaces.get(path) for each in self._file_systems)), None)
                own = VolumeLocation(name, _plugin(find_volume_plugin(volume)), path, usage=space)
                found.append(self._of_driver(meta.uid(pod), name) or own)
        return found

    def mount_image(self, pod: JsonObject, name: str, files: FilesystemMount) -> None:
        """Mount an image's files read-only at the pod's `image` volume called `name`, unless it is already
        mounted.
        """
        path = self._paths[meta.uid(pod), name]
        if not is_mount_point(path):
            mounts.mount_read_only(files.type, files.source, path, files.options)

    async def wait_responsive(self, pod: JsonObject, container: JsonObject) -> None:
        """Check that the filesystems which `mounts` will touch respond. Raises VolumeError if one does not."""
        host_paths = {volume["name"] for volume in meta.spec(pod).get("volumes") or [] if "hostPath" in volume}
        for entry in container.get("volumeMounts") or []:
            path = self._paths.get((meta.uid(pod), str(entry["name"])))
            has_sub_path = entry.get("subPath") or entry.get("subPathExpr")
            if path and (has_sub_path or entry["name"] in host_paths):
                try:
                    await call_with_timeout(path, FILESYSTEM_TIMEOUT_S, os.statvfs, path)  # No cache answers statvfs.
                except FileNotFoundError:
                    continue  # The runtime creates a missing hostPath, and `mounts` rejects a subPath of one.
                except OSError as error:
                    step = "prepare subPath for" if has_sub_path else "check the hostPath of"
                    message = f"failed to {step} volumeMount: {describe_error(error)}"
                    raise VolumeError(str(entry["name"]), message) from None

    def mounts(self, pod: JsonObject, container: JsonObject, env: Mapping[str, str]) -> list[Mount]:
        """Return the runtime mounts for the container's `volumeMounts`, preparing any subPaths. `env` is used to
        expand `subPathExpr`. Raises VolumeError if a volume is not set up or a mount is invalid.
        """
        result: list[Mount] = []
        volumes = {str(volume["name"]): volume for volume in meta.spec(pod).get("volumes") or []}
        for index, entry in enumerate(container.get("volumeMounts") or []):
            name = str(entry["name"])
            base = self._paths.get((meta.uid(pod), name))
            if not base or name not in volumes:
                raise VolumeError(name, f'volume "{name}" is not set up')
            source = find_volume_plugin(volumes[name]).source_field
            read_only = source in READ_ONLY_SOURCES or bool(entry.get("readOnly")) or is_read_only(volumes[name])
            host_path = base
            relative = self._sub_path(entry, env)
            if relative:
                host_path = self._expose(pod, container, name, index, base, relative, create=source != "image")
            if source == "hostPath":
                # The runtime would try to remount it for writing. runc 1.2 fails if the node's mount forbids that.
                with contextlib.suppress(OSError):
                    read_only = read_only or bool(os.statvfs(host_path).f_flag & os.ST_RDONLY)
            where = str(entry["mountPath"])
            if not where.startswith("/"):
                where = posixpath.join("/", where)
            propagation = _PROPAGATIONS.get(str(entry.get("mountPropagation") or ""))
            if propagation is None:
                raise VolumeError(name, f"mountPropagation {entry.get('mountPropagation')!r} is not supported")
            result.append(Mount(where, host_path, read_only, propagation))
        return result

    def devices(self, pod: JsonObject, container: JsonObject) -> list[Device]:
        """Return the block devices for the container's `volumeDevices`. Raises VolumeError if a volume is not set up
        or a device path is relative.
        """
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
            # An empty variable would expose the parent directory, so it counts as missing, as upstream.
            missing: list[str] = []
            path = expand_variables(str(entry["subPathExpr"]), {key: env[key] for key in env if env[key]}, missing)
            if missing:
                message = f"missing value for {', '.join(sorted(set(missing)))}: it is empty or not set"
                raise VolumeError(str(entry["name"]), message)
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
        directory = os.path.join(self._pods, meta.uid(pod), "volume-subpaths", volume, str(container["name"]))
        target = os.path.join(directory, str(index))
        try:
            subpath.bind_subpath(base, relative, target, create=create)
        except subpath.SubPathError as error:
            step = "create subPath directory" if isinstance(error, subpath.CannotCreate) else "prepare subPath"
            message = f'failed to {step} for volumeMount "{volume}" of container "{container["name"]}": {error}'
            raise VolumeError(volume, message) from None
        return target

    def read_file(self, pod: JsonObject, volume: str, path: str) -> bytes | None:
        """Return the content of a file inside one of the pod's volumes, or None if it does not exist. Raises
        VolumeError if it cannot be read.
        """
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
            if (
                path
                and find_volume_plugin(volume).source_field == "emptyDir"
                and not (volume.get("emptyDir") or {}).get("medium")
            ):
                found[str(volume["name"])] = await asyncio.to_thread(disk_usage_bytes, path)
        return found

    def next_refresh_s(self, pod: JsonObject) -> float | None:
        """Return the seconds until one of the pod's tokens or certificates is due, or None if it has none."""
        delays = [self._tokens.renew_in_s(meta.uid(pod))]
        if self._certificates is not None:
            delays.append(self._certificates.certificates.next_sync_s(meta.uid(pod)))
        return min((delay for delay in delays if delay is not None), default=None)

    async def release_csi_volumes(self, pod_uid: str, warn: WarningRecorder) -> None:
        """Unmount the pod's subPaths and have the CSI drivers unpublish its volumes. The pod also stops counting as a
        user of local volumes.
        """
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
        """Unmount the pod's subPath bind mounts, which would keep its CSI volumes from being unmounted.

        Failures are ignored here. Any mount that remains is reported later, when the pod's volume directories are
        deleted.
        """
        directory = os.path.join(self._pods, pod_uid, "volume-subpaths")
        with contextlib.suppress(OSError):
            await asyncio.to_thread(lambda: mounts.unmount_all(directory) if os.path.isdir(directory) else None)

    async def tear_down(self, pod_uid: str) -> None:
        """Start unpublishing the pod's CSI volumes, discard its credentials, and delete its volume directories."""
        if self._manager is not None:
            await self._hide_sub_paths(pod_uid)
            self._manager.start_unpublishing(pod_uid)
        self._leave_local(pod_uid)
        self._tokens.forget(pod_uid)
        if self._certificates is not None:
            self._certificates.forget(pod_uid)
        for key in [key for key in self._paths if key[0] == pod_uid]:
            del self._paths[key]
        await asyncio.to_thread(_delete, os.path.join(self._pods, pod_uid))

    def pod_uids(self) -> list[str]:
        """Return the UIDs of the pods that have a directory on this node."""
        try:
            return sorted(os.listdir(self._pods))
        except FileNotFoundError:
            return []


def _delete(directory: str) -> None:
    """Unmount and delete as much of a pod's volumes as possible, which may be slow. Raises OSError if any remain."""
    if not os.path.isdir(directory):
        return
    for path in (os.path.join(directory, name) for name in (POD_VOLUMES_DIR, POD_DEVICES_DIR)):
        if os.path.isdir(path) and (names := os.listdir(path)):
            raise OSError(f"not yet unpublished by their CSI drivers: {', '.join(sorted(names))}")
    mounts.unmount_all(directory)
    left = mounts_below(directory)
    if left:
        raise OSError(f"still mounted: {', '.join(left)}")
    stuck: list[BaseException] = []
    for name in ("volumes", "volumeDevices", "volume-subpaths"):
        path = os.path.join(directory, name)
        if os.path.isdir(path):
            shutil.rmtree(path, onerror=lambda _call, _path, info: stuck.append(info[1]))
    if stuck:
        raise stuck[0]
    if not os.listdir(directory):
        os.rmdir(directory)
