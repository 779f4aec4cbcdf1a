"""The persistentVolumeClaim and ephemeral volume sources, which resolve a PVC to its volume on this node.

Upstream: the kubelet's desired_state_of_world_populator (which PVCs a pod may use) and the volume plugins `local` and
`host_path`. Containers get the volume's own path; it is mounted in the pod's directory only for `nfs`, `mountOptions`
and disks.
"""

from __future__ import annotations

import os
from pathlib import Path

from argosy.node_agent.pod_spec.containers import named_containers
from argosy.node_agent.volumes import local_disk, mount_options, nfs
from argosy.node_agent.volumes.bounded_io import ANSWER_S, ask
from argosy.node_agent.volumes.csi import claim_growth
from argosy.node_agent.volumes.host_path import provide
from argosy.node_agent.volumes.ownership import give_to_group
from argosy.node_agent.volumes.source import Setting, is_read_only
from argosy.objects import meta, storage
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.scheduling import volume_binding as matching


class _Claimed:
    """The logic shared by the two PVC-based sources."""

    folder = "kubernetes.io~local-volume"

    async def _path(self, setting: Setting, name: str, *, own: bool) -> str:
        """Set up the PVC's volume and return its path. If `own`, the PVC must have been created for this pod."""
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
        is_block = storage.volume_mode(volume) == "Block"
        path = await (_local_device(setting, volume) if is_block else self._provide(setting, volume))
        if "local" in meta.spec(volume) and storage.growth_state(claim) in claim_growth.OUR_TURN:
            await _grow_local(setting, claim, volume, path)
        return path

    async def _provide(self, setting: Setting, volume: JsonObject) -> str:
        spec, name = meta.spec(volume), meta.name(volume)
        (kind,) = storage.source_names(spec) or ("",)
        options = mount_options.of_volume(volume)
        if kind == "nfs":
            return await nfs.mount(setting, spec[kind], options)
        if kind == "local":
            return await _local_files(setting, spec[kind], options)
        if kind != "hostPath":
            what = f"volume source {kind} of PersistentVolume {name!r}"
            raise setting.error(f"{what} is not supported on this node", final=True)
        if options:
            raise setting.error("Mount options are not supported for this volume type")
        path = str(spec[kind].get("path", ""))
        complaint = _outside(path) or await ask(path, ANSWER_S, provide, path, str(spec[kind].get("type") or ""))
        if complaint:
            raise setting.error(complaint)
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
    """Return why the pod may not use the PVC, or "". One being deleted stays usable while it is protected."""
    if own and not storage.is_owned_by(claim, pod):
        return f"PVC {meta.key(claim)} was not created for pod {meta.key(pod)} (pod is not owner)"
    started = any(item.get("containerID") for item in meta.status(pod).get("containerStatuses") or ())
    if meta.is_deleting(claim) and not started and storage.PVC_PROTECTION not in meta.finalizers(claim):
        return "PVC is being deleted"
    if meta.status(claim).get("phase") != "Bound" or not meta.spec(claim).get("volumeName"):
        return "PVC is not bound"
    return ""


def _check_use(setting: Setting, volume: JsonObject) -> None:
    """Raise VolumeError if the volume's node affinity or volume mode does not suit this node and pod."""
    name, mode = meta.name(volume), storage.volume_mode(volume)
    labels = setting.objects.node_labels()
    node = matching.NodeView(labels.get(storage.HOSTNAME, ""), labels)
    if not matching.node_fits(volume, node):
        raise setting.error(f'MountVolume.NodeAffinity check failed for volume "{name}": no matching node')
    field = "volumeMounts" if mode == "Block" else "volumeDevices"
    for container in named_containers(setting.pod):
        if any(entry["name"] == setting.name for entry in container.get(field) or ()):
            raise setting.error(f"volume {setting.name} has volumeMode {mode}, but is specified in {field}")


async def _local_files(setting: Setting, source: JsonObject, options: list[str]) -> str:
    """Set up a local directory or disk and return its path. Raises VolumeError, OSError or ValueError on failure."""
    path = str(source.get("path", ""))
    if _outside(path):
        raise setting.error(_outside(path))
    if await ask(path, ANSWER_S, Path(path).is_block_device):
        await local_disk.mount(setting, path, str(source.get("fsType") or ""), options)
        await _share(setting, path, setting.path)
        return setting.path
    if not await ask(path, ANSWER_S, os.path.isdir, path):
        is_there = await ask(path, ANSWER_S, os.path.exists, path)
        raise setting.error(f'path "{path}" {"is not a directory or block device" if is_there else "does not exist"}')
    await _share(setting, path, path)
    if not options:
        return path
    mount_options.bind(path, setting.path, mount_options.flags(options))
    return setting.path


async def _grow_local(setting: Setting, claim: JsonObject, volume: JsonObject, files: str) -> None:
    """Finish expanding a local volume: resize a disk's filesystem, then update the PVC's status.

    A directory has no size of its own. Raises VolumeError, OSError or ApiError on failure.
    """
    links, spec = setting.links, meta.spec(volume)
    if links is None or is_read_only(setting.volume):
        return
    source = str(spec["local"]["path"])
    if storage.volume_mode(volume) != "Block" and await ask(source, ANSWER_S, Path(source).is_block_device):
        await local_disk.grow(setting, source, str(spec["local"].get("fsType") or ""), files)
    size = storage.allocated_size(claim) or str(spec["capacity"]["storage"])
    try:
        await claim_growth.write(links, claim, claim_growth.finished(claim, size))
    except ApiError as error:
        if error.code != 409:
            raise
        return  # The PVC's update triggers another sync.
    claim_growth.tell(links, setting.pod, claim, f'succeeded for volume "{meta.name(volume)}" {links.node_name}')


async def _share(setting: Setting, source: str, files: str) -> None:
    """Apply only the first pod's fsGroup, since a later one would take the files away from a running pod."""
    uid, group = meta.uid(setting.pod), setting.fs_group
    users = setting.local_users.setdefault(source, {})
    users[uid] = group
    if group is None or not setting.is_new or is_read_only(setting.volume):
        return
    first, its_group = next(iter(users.items()))
    owner = (await ask(files, ANSWER_S, os.stat, files)).st_gid
    if first == uid or its_group == group != owner:  # The first pod may not have finished.
        await give_to_group(setting, files, group)
    elif owner != group and setting.warn is not None:
        message = f"The requested fsGroup is {group}, but the volume {setting.name} has GID {owner}."
        setting.warn("AlreadyMountedVolume", f"{message} The volume may not be shareable.")


async def _local_device(setting: Setting, volume: JsonObject) -> str:
    """Return the path of a local block volume. Raises VolumeError if it is not a block device, or OSError."""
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
