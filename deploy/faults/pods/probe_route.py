"""Finds the address that a traffic probe connects to, and the network namespace that it connects from."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import SplitResult, urlsplit

from argosy._base.ip_families import is_ip_address
from argosy._base.processes import read_start_ticks
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.resource import Resource
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.selectors import POD_TYPES, SERVICE_TYPES
from argosy.deploy.linux import cgroups
from argosy.deploy.nodes import service_rules
from argosy.deploy.spec.cluster import load_config
from argosy.deploy.spec.layout import Layout

FORMS = "service/NAME[:PORT][/PATH], pod/NAME[:PORT][/PATH], or an http://, https:// or tcp:// URL"


@dataclass(frozen=True)
class Route:
    """Where a traffic probe sends its requests (URL, IP address and port), and from which network namespace."""

    url: SplitResult
    """The URL as the server should see it."""
    address: str
    port: int
    netns_path: str
    """The network namespace to connect from, or empty for this machine's."""
    nodes: tuple[str, ...] = ()
    """The nodes to connect from instead, in order of preference."""


async def find_route(client: Client, layout: Layout, target: str, source: str, namespace: str) -> Route:
    """Resolve a probe's target and source. Raises FaultError if either does not exist."""
    kind, url = _parse(target)
    host, port = url.hostname or "", url.port
    if kind in POD_TYPES:
        pod = await _get(client.pods, host, namespace)
        address = meta.status(pod).get("podIP")
        ports = [port["containerPort"] for item in meta.spec(pod)["containers"] for port in item.get("ports") or ()]
    elif is_ip_address(host) or host == "localhost":
        address, ports = host, []
        if host == "localhost" or ipaddress.ip_address(host).is_loopback:
            source = source or "host"
    else:
        name, _, rest = host.partition(".")
        service = await _get(client.services, name, rest.partition(".")[0] or namespace)
        spec = meta.spec(service)
        address, ports = spec.get("clusterIP"), [port["port"] for port in spec.get("ports") or ()]
        if port and ports and port not in ports:
            raise FaultError(f"Service {name} has no port {port}; choose from {', '.join(map(str, ports))}")
        # Otherwise, the probe would report requests as lost that only came before the Service's first rules.
        if (config := await asyncio.to_thread(load_config, layout)) is not None:
            await service_rules.let_proxies_catch_up(client, layout, config, service)
    if address in (None, "", "None"):
        raise FaultError(f"{target} has no IP address; probe a running pod or a Service with a ClusterIP")
    usual = {"http": 80, "https": 443}.get(url.scheme)
    port = port or (ports[0] if ports and usual not in ports else usual)
    if not port:
        raise FaultError(f"{target} needs a port")
    return Route(url, str(address), port, *await _find_source(client, layout, source, namespace))


def _parse(target: str) -> tuple[str, SplitResult]:
    kind, _, rest = ("", "", target) if "://" in target else target.partition("/")
    with contextlib.suppress(ValueError):
        url = urlsplit(f"http://{rest}" if kind else rest)
        is_known = kind.lower() in ("", *POD_TYPES, *SERVICE_TYPES) and url.scheme in ("http", "https", "tcp")
        if is_known and url.hostname and url.port != 0:
            return kind.lower(), url
    raise FaultError(f"cannot probe {target!r}: expected {FORMS}")


async def _get(resource: Resource, name: str, namespace: str) -> JsonObject:
    try:
        return await resource.get(name, namespace=namespace)
    except ApiError as error:
        if error.code != 404:
            raise
        raise FaultError(f"cannot start the probe: {error.message} in namespace {namespace}") from None


async def _find_source(client: Client, layout: Layout, source: str, namespace: str) -> tuple[str, tuple[str, ...]]:
    """Return a route's `netns_path` and `nodes` for a pod, a node or `host`. The default is any real node."""
    if source == "host":
        return "", ()
    nodes = sorted((await client.nodes.list()).items, key=lambda node: not conditions.is_true(node, "Ready"))
    real = [meta.name(node) for node in nodes if meta.status(node).get("nodeInfo", {}).get("osImage") != "Hollow"]
    if not real:
        raise FaultError("this cluster has only hollow nodes, which carry no traffic to probe")
    if not source or source.removeprefix("node/") in real:
        config = await asyncio.to_thread(load_config, layout)
        if config is None or not config.is_on_lan:  # On a cluster of several machines, this machine is itself a node.
            return "", ()
        return "", (source.removeprefix("node/"),) if source else tuple(real)
    prefix, _, name = source.rpartition(":")
    pod = await _get(client.pods, name.rpartition("/")[2], prefix or namespace)
    return await asyncio.to_thread(_pod_netns, pod), ()


def _pod_netns(pod: JsonObject) -> str:
    """Return the /proc path of a pod's network namespace. Raises FaultError if the pod does not run on this machine.

    The path is that of the pod's oldest process, which belongs to the pod sandbox.
    """
    pids, file, mark = [], "cgroup", f"/pod{meta.uid(pod)}/"
    if cgroups.are_unavailable():
        file, mark = "mountinfo", f"/pods/{meta.uid(pod)}/etc-hosts /etc/hosts "
    for path in Path("/proc").glob(f"[0-9]*/{file}"):
        with contextlib.suppress(OSError):
            if mark.encode() in path.read_bytes():
                pids.append(int(path.parent.name))
    if not pids:
        raise FaultError(f"cannot probe from pod {meta.key(pod)}: it is not running on this machine")
    return f"/proc/{min(pids, key=lambda pid: (read_start_ticks(pid), pid))}/ns/net"
