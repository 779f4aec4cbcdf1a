"""Derives the operator's environment and files from its simulated Pod, as the kubelet would for its container."""

import asyncio
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from argosy._faults.errors import SetupError
from argosy._faults.explore.run.api import POLL_S
from argosy._faults.explore.run.world import World
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.spec.topology import LOOPBACK
from argosy.node_agent.pod_spec import environment
from argosy.node_agent.pod_spec.field_refs import resolve_field_ref

POD_ATTEMPTS: Final = 3000
API_HOSTS: Final = "kubernetes kubernetes.default kubernetes.default.svc kubernetes.default.svc.cluster.local"
_OF_THE_IMAGE: Final = ("PATH", "HOME", "PYTHONPATH", "LD_LIBRARY_PATH")
_CERTIFICATE_NAME: Final = re.compile("cert|tls|webhook|admission")
_OTHER_KEYS: Final = {"cert": "tls.crt", "key": "tls.key", "ca": "ca.crt"}
"""The keys that kube-webhook-certgen, which many charts run as a hook, uses instead of a TLS Secret's."""


async def wait_for_pod(world: World, workload: JsonObject, disabled_controllers: list[str]) -> JsonObject:
    """Return the workload's Pod once the scheduler has seen it. Raises SetupError if none is created."""
    labels = meta.labels(workload["spec"]["template"]).items()
    if {f"{workload['kind'].lower()}-controller", "replicaset-controller"} & set(disabled_controllers):
        template = workload["spec"]["template"]
        metadata = meta.metadata(template) | {"name": meta.name(workload), "namespace": meta.namespace(workload)}
        await world.api.apply({**template, "apiVersion": "v1", "kind": "Pod", "metadata": metadata})
    for _ in range(POD_ATTEMPTS):
        for pod in world.api.list_cached("", "pods"):
            is_own = meta.namespace(pod) == meta.namespace(workload) and labels <= meta.labels(pod).items()
            if is_own and meta.status(pod).get("conditions"):
                return pod
        await asyncio.sleep(POLL_S)
    events = [event["message"] for event in world.api.list_cached("", "events") if event.get("type") == "Warning"]
    reason = events[-1] if events else "no Event says why"
    raise SetupError(f"the operator's {workload['kind']} {meta.key(workload)} creates no pod: {reason}")


def _find(world: World, resource: str, namespace: str, name: str) -> JsonObject | None:
    return next((obj for obj in world.api.list_cached("", resource) if meta.key(obj) == f"{namespace}/{name}"), None)


async def build_variables(world: World, pod: JsonObject) -> dict[str, str]:
    """Return the environment of the pod's container. Raises SetupError if it refers to something that is missing."""

    async def lookup(resource: str, namespace: str, name: str) -> JsonObject | None:
        return _find(world, resource, namespace, name)

    node = next(iter(world.api.list_cached("", "nodes")), {})
    facts = environment.PodRuntimeInfo([LOOPBACK], [LOOPBACK], meta.status(node).get("allocatable", {}), [])
    try:
        variables = await environment.build_environment(pod, pod["spec"]["containers"][0], facts, lookup)
    except environment.ContainerConfigError as error:
        raise SetupError(f"the operator's environment is incomplete: {error}; pass it with --setup") from None
    return {"HOSTNAME": meta.name(pod)} | {name: value for name, value in variables if name not in _OF_THE_IMAGE}


def build_api_variables(port: int) -> dict[str, str]:
    """Return the variables that every pod has for the Service `kubernetes`, for an API server on a local port."""
    spec = {"clusterIP": LOOPBACK, "ports": [{"name": "https", "port": port}]}
    variables = environment.service_variables([{"metadata": {"name": "kubernetes"}, "spec": spec}])
    return {name.replace(f"_{port}_", "_443_"): value for name, value in variables.items()}


def list_mounts(pod: JsonObject) -> list[JsonObject]:
    """Return the volume mounts of the operator's container."""
    return pod["spec"]["containers"][0].get("volumeMounts") or []


def build_files(world: World, pod: JsonObject, token: bytes, tls: Mapping[str, bytes]) -> dict[str, bytes | None]:
    """Return the files of the container's volumes by path, with None for a directory.

    `tls` stands in for each certificate that cert-manager or a Helm hook would have issued.
    """
    hosts = Path("/etc/hosts")
    own_names = f"{LOOPBACK} localhost {API_HOSTS}\n".encode()
    files: dict[str, bytes | None] = {str(hosts): own_names + (hosts.read_bytes() if hosts.exists() else b"")}
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes", ())}
    for mount in list_mounts(pod):
        volume = volumes[mount["name"]]
        if "hostPath" in volume:
            continue
        content: dict[str, bytes] = {}
        for source in volume.get("projected", {}).get("sources") or [volume]:
            content |= _read_source(world, pod, source, token, tls)
        files[mount["mountPath"]] = content.get(mount.get("subPath", ""))
        if not mount.get("subPath"):
            files |= {f"{mount['mountPath']}/{name}": data for name, data in content.items()}
    return files


def _read_source(
    world: World, pod: JsonObject, source: JsonObject, token: bytes, tls: Mapping[str, bytes]
) -> dict[str, bytes]:
    if projection := source.get("serviceAccountToken"):
        return {projection["path"]: token}
    if downward := source.get("downwardAPI"):
        fields = {each["path"]: each["fieldRef"]["fieldPath"] for each in downward["items"] if "fieldRef" in each}
        return {
            path: resolve_field_ref(pod, field, [LOOPBACK], [LOOPBACK]).encode() for path, field in fields.items()
        }
    is_secret = "secret" in source
    reference = source.get("secret") or source.get("configMap") or {}
    name = reference.get("secretName") or reference.get("name") or ""
    found = _find(world, "secrets" if is_secret else "configmaps", meta.namespace(pod), name)
    data = environment.decode_data(found or {}, is_secret)
    if name == "kube-root-ca.crt":  # Its controller may not have published it yet.
        data = {"ca.crt": tls["ca.crt"]}
    elif is_secret and not any(data.values()) and _CERTIFICATE_NAME.search(f"{name} {source.get('name')}"):
        data = {**tls, **{key: tls[usual] for key, usual in _OTHER_KEYS.items()}}
    return {each["path"]: data[each["key"]] for each in reference.get("items", ()) if each["key"] in data} or data
