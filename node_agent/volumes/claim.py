"""persistentVolumeClaim and ephemeral: the volume that a claim is bound to, where it is on this node.

Upstream: the kubelet's desired_state_of_world_populator (which claims a pod may use) and the volume plug-ins `local`
and `host_path`. The volume's own path is given to the containers: nothing is mounted in the pod's folder but for
`nfs` and `mountOptions`.
"""

from __future__ import annotations

import asyncio
import os
import stat

from argosy.node_agent.pod_spec.containers import named_containers
from argosy.node_agent.volumes import mount_options, nfs
from argosy.node_agent.volumes.bounded_io import ANSWER_S, ask
from argosy.node_agent.volumes.host_path import provide
from argosy.node_agent.volumes.source import Setting
from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from argosy.scheduling import volume_binding as matching

OWN_S = 3600.0
"""How long a volume's files may take to be given to a group: there may be millions."""
OWN_QUIETLY_S = 30.0


class _Claimed:
    """What both sources do."""

    folder = "kubernetes.io~local-volume"

    async def _path(self, setting: Setting, name: str, *, own: bool) -> str:
        """`own`: the claim must have been made for this very pod."""
        space = meta.namespace(setting.pod)
        claim = await setting.objects.claim(space, name)
        if claim is None:
            raise setting.error(f'error processing PVC {space}/{name}: persistentvolumeclaim "{name}" not found')
        problem = _unusable(claim, setting.pod, own=own)
        if problem:
            raise setting.error(f"error processing PVC {space}/{name}: {problem}")
        volume = await setting.objects.volume(str(meta.spec(claim)["volumeName"]))
        if volume is None or not matching.is_bound_to(volume, claim):
            volume_name = meta.spec(claim)["volumeName"]
            raise setting.error(f'error processing PVC {space}/{name}: PV "{volume_name}" is not bound to it')
        _check_use(setting, volume)
        if storage.csi_source(volume):
            return await setting.by_driver(claim, volume)
        if storage.volume_mode(volume) == "Block":
            return await _local_device(setting, volume)
        return await self._provide(setting, volume)

    async def _provide(self, setting: Setting, volume: JsonObject) -> str:
        spec, name = meta.spec(volume), meta.name(volume)
        (kind,) = storage.source_names(spec) or ("",)
        options = mount_options.of_volume(volume)
        if kind == "nfs":
            return await nfs.mount(setting, spec[kind], options)
        if kind == "hostPath":
            if options:
                raise setting.error("Mount options are not supported for this volume type")
            path = str(spec[kind].get("path", ""))
            type_ = str(spec[kind].get("type") or "")
            complaint = _outside(path) or await ask(path, ANSWER_S, provide, path, type_)
        elif kind == "local":
            path = str(spec[kind].get("path", ""))
            complaint = _outside(path) or await ask(path, ANSWER_S, _missing, path)
        else:
            what = f"volume source {kind} of PersistentVolume {name!r}"
            raise setting.error(f"{what} is not supported on this node", final=True)
        if complaint:
            raise setting.error(complaint)
        if kind == "local" and setting.fs_group is not None and setting.is_new:
            await give_to_group(setting, path, setting.fs_group)
        if options:
            mount_options.bind(path, setting.path, mount_options.flags(options))
            return setting.path
        return path


class ClaimVolume(_Claimed):
    field = "persistentVolumeClaim"

    async def set_up(self, setting: Setting) -> str:
        return await self._path(setting, str(setting.volume[self.field].get("claimName", "")), own=False)


class EphemeralVolume(_Claimed):
    field = "ephemeral"

    async def set_up(self, setting: Setting) -> str:
        name = storage.ephemeral_claim_name(setting.pod, setting.volume)
        return await self._path(setting, name, own=True)


def _unusable(claim: JsonObject, pod: JsonObject, *, own: bool) -> str:
    """Why a pod may not use a claim. One that is being deleted stays for the pod while it is protected."""
    if own and not storage.is_owned_by(claim, pod):
        return f"PVC {meta.key(claim)} was not created for pod {meta.key(pod)} (pod is not owner)"
    started = any(item.get("containerID") for item in meta.status(pod).get("containerStatuses") or ())
    if meta.is_deleting(claim) and not started and storage.PVC_PROTECTION not in meta.finalizers(claim):
        return "PVC is being deleted"
    if meta.status(claim).get("phase") != "Bound" or not meta.spec(claim).get("volumeName"):
        return "PVC is not bound"
    return ""


def _check_use(setting: Setting, volume: JsonObject) -> None:
    """Whether this node, and this pod's containers, can have it. Raises VolumeError."""
    name, mode = meta.name(volume), storage.volume_mode(volume)
    labels = setting.objects.node_labels()
    node = matching.NodeView(labels.get(storage.HOSTNAME, ""), labels)
    if not matching.node_fits(volume, node):
        raise setting.error(f'MountVolume.NodeAffinity check failed for volume "{name}": no matching node')
    field = "volumeMounts" if mode == "Block" else "volumeDevices"
    for container in named_containers(setting.pod):
        if any(entry["name"] == setting.name for entry in container.get(field) or ()):
            raise setting.error(f"volume {setting.name} has volumeMode {mode}, but is specified in {field}")


async def _local_device(setting: Setting, volume: JsonObject) -> str:
    """Raises VolumeError, OSError."""
    spec = meta.spec(volume)
    if "local" not in spec:
        (kind,) = storage.source_names(spec) or ("",)
        raise setting.error(f"volumeMode Block is not supported for volume source {kind}", final=True)
    path = str(spec["local"].get("path", ""))
    if _outside(path) or await ask(path, ANSWER_S, provide, path, "BlockDevice"):
        raise setting.error(_outside(path) or f'path "{path}" is not a block device')
    return path


def _outside(path: str) -> str:
    return (
        ""
        if path.startswith("/") and ".." not in path.split("/")
        else f"path {path!r} must be absolute, without '..'"
    )


def _missing(path: str) -> str:
    return "" if os.path.isdir(path) else f'path "{path}" does not exist'


def _change_policy(pod: JsonObject) -> str:
    return str((meta.spec(pod).get("securityContext") or {}).get("fsGroupChangePolicy") or "Always")


async def give_to_group(setting: Setting, path: str, group: int) -> None:
    """Raises OSError."""

    def tell() -> None:
        if setting.warn is not None:
            message = f"Setting volume ownership for {path} is taking longer than expected, "
            setting.warn("VolumePermissionChangeInProgress", message + "consider using OnRootMismatch")

    telling = asyncio.get_running_loop().call_later(OWN_QUIETLY_S, tell)
    try:
        await ask(path, OWN_S, own_tree, path, group, _change_policy(setting.pod))
    finally:
        telling.cancel()


def _is_owned(status: os.stat_result, group: int) -> bool:
    return status.st_gid == group and status.st_mode & 0o2070 == 0o2070


def own_tree(path: str, group: int, policy: str) -> None:
    """Give a tree to a group, which may then read and write all of it (upstream `SetVolumeOwnership`).

    Links are not followed: a container may have made them. Raises OSError.
    """
    if policy == "OnRootMismatch" and _is_owned(os.stat(path), group):
        return
    for folder, names, files, descriptor in os.fwalk(path, follow_symlinks=False):
        del folder, names
        for name in files:
            _own(name, group, descriptor)
        status = os.fstat(descriptor)
        if not _is_owned(status, group):
            os.fchown(descriptor, -1, group)
            os.fchmod(descriptor, stat.S_IMODE(status.st_mode) | 0o2770)


def _own(name: str, group: int, folder: int) -> None:
    """A file, or a link, which has no mode of its own; what vanished meanwhile is passed over."""
    try:
        status = os.stat(name, dir_fd=folder, follow_symlinks=False)
        if status.st_gid != group:
            os.chown(name, -1, group, dir_fd=folder, follow_symlinks=False)
        if stat.S_ISREG(status.st_mode) and status.st_mode & 0o060 != 0o060:
            descriptor = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
            try:
                os.chmod(f"/proc/self/fd/{descriptor}", stat.S_IMODE(status.st_mode) | 0o660)
            finally:
                os.close(descriptor)
    except FileNotFoundError:
        return
