"""The ConfigMap by which tools such as Tilt find a cluster's local registry (KEP-1755)."""

from __future__ import annotations

from typing import Final

from argosy.client import Client
from argosy.deploy.config import loopback_registries, registry_hosts
from argosy.deploy.nodes import containerd
from argosy.deploy.spec.addon_objects import is_own
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.objects.errors import ApiError

NAME: Final = "local-registry-hosting"
NAMESPACE: Final = "kube-public"
KEY: Final = "localRegistryHosting.v1"


def host(layout: Layout, config: ClusterConfig) -> str:
    """Return the host of the cluster's local registry, or else of the first configured loopback registry.
    Returns an empty string if there is neither. Raises OSError.
    """
    if config.local_registry_port:
        return f"localhost:{config.local_registry_port}"
    if not config.is_on_lan:
        return ""
    given = containerd.registry_files(registry_hosts.load(layout), config)
    given |= loopback_registries.mounted(mount for node in config.nodes for mount in node.mounts)
    return next(filter(loopback_registries.is_local, loopback_registries.by_registry(given)), "")


async def announce(api: Client, registry: str) -> bool:
    """Point the ConfigMap at `registry`, or delete it if empty, unless a user wrote it. Raises ApiError."""
    data = {KEY: f'host: "{registry}"\n'}
    try:
        found = await api.configmaps.get(NAME, namespace=NAMESPACE)
    except ApiError as error:
        if error.code != 404:
            raise
        if registry:
            metadata = {"name": NAME, "namespace": NAMESPACE}
            await api.configmaps.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
        return True
    if is_own(found) and not registry:
        await api.configmaps.delete(NAME, namespace=NAMESPACE)
    elif is_own(found) and found.get("data") != data:
        await api.configmaps.update({**found, "data": data})
    return True
