"""Finds where a pod's or PVC's volumes are on their node's disk, for the `corrupt` fault."""

import posixpath
from typing import Any, Final

from argosy._kube.objects import meta, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.resource import Resource
from argosy.deploy.faults.components import LocalCluster
from argosy.deploy.faults.fault import Fault, FaultError
from argosy.deploy.faults.fault_objects import FaultObjects
from argosy.deploy.faults.kinds.corrupt import CorruptFault, VolumeRoot
from argosy.deploy.faults.pods.selectors import POD_TYPES
from argosy.deploy.faults.targets.pods import find_pods, is_label_selector

PVC_TYPES: Final = ("pvc", "persistentvolumeclaim", "persistentvolumeclaims")
SUPPORTED: Final = "only local-path PVCs and emptyDirs on disk can be corrupted, and no PVC that nodes share"


def build_corrupt_fault(cluster: LocalCluster, target: str, namespace: str, **settings: Any) -> Fault:
    """Return the `corrupt` fault for a pod, a workload's first pod or `pvc/NAME`. Raises FaultError."""
    cluster.check_supports_faults(CorruptFault.name)
    cluster.check_running()
    objects = FaultObjects.of_cluster(cluster.layout.name)
    kind, slash, _ = target.rpartition("/")
    if is_label_selector(target) or (slash and kind.lower() not in (*POD_TYPES, *PVC_TYPES)):
        target = meta.name(objects.call(lambda client: find_pods(client, [target], namespace)).members[0])
    node, volumes = objects.call(lambda client: find_volumes(client, target, namespace))
    return Fault(CorruptFault.name, (node,), {**settings, "owner": target, "volumes": volumes})


async def find_volumes(client: Client, target: str, namespace: str) -> tuple[str, list[VolumeRoot]]:
    """Return the node of a pod or `pvc/NAME`, and its volumes. Raises FaultError if none can be corrupted."""
    kind, slash, name = target.rpartition("/")
    if name and kind.lower() in PVC_TYPES:
        node, directory = await _find_pvc(client, name, namespace)
        roots = [VolumeRoot("/", directory)]
    elif name and (not slash or kind.lower() in POD_TYPES):
        pod = await _get(client.pods, name, namespace)
        node, roots = meta.spec(pod).get("nodeName", ""), await _list_mounts(client, pod)
        if not node:
            raise FaultError(f"cannot corrupt the files of {target}: it has not been scheduled to a node")
    else:
        raise FaultError(f"{target}: expected a pod's name or pvc/NAME")
    if not any(root.directory for root in roots):
        raise FaultError(f"cannot corrupt the files of {target}: {SUPPORTED}")
    return node, roots


async def _list_mounts(client: Client, pod: JsonObject) -> list[VolumeRoot]:
    spec, directories = meta.spec(pod), {}
    for volume in spec.get("volumes") or ():
        if claim := storage.pod_pvc_name(pod, volume):
            directories[volume["name"]] = (await _find_pvc(client, claim, meta.namespace(pod)))[1]
        elif volume.get("emptyDir") is not None and not volume["emptyDir"].get("medium"):
            base = f"/var/lib/kubelet/pods/{meta.uid(pod)}/volumes/kubernetes.io~empty-dir"
            directories[volume["name"]] = f"{base}/{volume['name']}"
    roots: dict[str, VolumeRoot] = {}
    # If containers mount different volumes at one path, the first container's counts.
    for container in (*spec["containers"], *(spec.get("initContainers") or ())):
        for mount in container.get("volumeMounts") or ():
            base = "" if mount.get("subPathExpr") else directories.get(mount["name"], "")
            path = posixpath.normpath(posixpath.join("/", mount["mountPath"]))
            roots.setdefault(path, VolumeRoot(path, base and posixpath.join(base, mount.get("subPath", ""))))
    return list(roots.values())


async def _find_pvc(client: Client, name: str, namespace: str) -> tuple[str, str]:
    """Return the node and directory of a PVC's volume, or empty strings if it is not a local-path volume."""
    claim = await _get(client.resource("", "v1", "persistentvolumeclaims"), name, namespace)
    if meta.status(claim).get("phase") != "Bound":
        raise FaultError(f"cannot corrupt the files of PVC {name}: it is not bound to a volume yet")
    volume = await _get(client.resource("", "v1", "persistentvolumes"), meta.spec(claim)["volumeName"], "")
    node = storage.local_path_node(volume)
    return node, node and (meta.spec(volume).get("local") or {}).get("path", "")


async def _get(resource: Resource, name: str, namespace: str) -> JsonObject:
    try:
        return await resource.get(name, namespace=namespace)
    except ApiError as error:
        if error.code != 404:
            raise
        raise FaultError(error.message + (namespace and f" in namespace {namespace}")) from None
