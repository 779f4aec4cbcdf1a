"""Resolves a traffic probe's target, such as `ingress/shop/products`, to a URL, an address and Services."""

import contextlib
import ipaddress
from dataclasses import dataclass, replace
from typing import Final
from urllib.parse import SplitResult, urlsplit

from argosy._base.ip_families import format_url_host, is_ip_address
from argosy._base.well_known import cluster_name_flag
from argosy._diagnosis.given_values import GivenValues
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.resource import Resource
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods import probe_entries
from argosy.deploy.faults.pods.probe_entries import USUAL_PORTS, Entry
from argosy.deploy.faults.pods.probe_request import ProbeRequest
from argosy.deploy.faults.pods.selectors import POD_TYPES, SERVICE_TYPES
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.processes import local_domain
from argosy.deploy.spec.topology import LOOPBACK

FORMS: Final = "KIND/NAME[:PORT][/PATH] of an ingress, httproute, gateway, service or pod, or an http(s) or tcp URL"
PUBLISH_WAIT_S: Final = 10
"""How long a new Ingress or Gateway may take to get its address."""
_KINDS: Final = {
    "": "",
    **dict.fromkeys(POD_TYPES, "pod"),
    **dict.fromkeys(SERVICE_TYPES, "service"),
    **dict.fromkeys(("ingress", "ingresses", "ing"), "ingress"),
    **dict.fromkeys(("httproute", "httproutes"), "httproute"),
    **dict.fromkeys(("gateway", "gateways", "gtw"), "gateway"),
}


@dataclass(frozen=True)
class Destination:
    """Where a traffic probe sends its requests."""

    url: SplitResult
    """The URL as the server should see it."""
    address: str
    port: int
    services: tuple[str, ...] = ()
    """The keys of the Services whose pods serve the requests, as far as they are known."""
    service_ports: tuple[int | str, ...] = ()
    """The number or name of the port of each, if a route leads to them."""
    service: JsonObject | None = None
    """The Service, if the probe connects to it directly."""
    pod: JsonObject | None = None
    """The pod, if the probe connects to it directly."""


async def find_destination(
    client: Client, config: ClusterConfig | None, request: ProbeRequest, namespace: str
) -> Destination:
    """Resolve a probe's target. Raises FaultError if it does not exist, or is not served."""
    found = await _find_target(client, config, request, namespace)
    return await _lead_to_pod(client, found, request.pod) if request.pod and not found.pod else found


async def _lead_to_pod(client: Client, to: Destination, key: str) -> Destination:
    """Return where a Service or a route would send the request if it chose this pod. The URL keeps its host."""
    pod = await get_object(client.pods, *reversed(meta.split_key(key)))
    containers = (*meta.spec(pod)["containers"], *(meta.spec(pod).get("initContainers") or ()))
    numbers = {each.get("name"): each["containerPort"] for one in containers for each in one.get("ports") or ()}
    for name, wanted in zip(to.services, (to.port,) if to.service else to.service_ports, strict=False):
        spec = meta.spec(await get_object(client.services, *reversed(meta.split_key(name))))
        if not (selector := spec.get("selector")) or not selector.items() <= meta.labels(pod).items():
            continue
        for target in (
            each["targetPort"] for each in spec.get("ports") or () if wanted in (each["port"], each.get("name"))
        ):
            port, address = numbers.get(target) if isinstance(target, str) else target, meta.status(pod).get("podIP")
            if port and address:
                # A route ends TLS.
                return Destination(to.url if to.service else to.url._replace(scheme="http"), address, port, pod=pod)
    raise FaultError(f"the request does not lead to a port of pod {key}")


async def _find_target(
    client: Client, config: ClusterConfig | None, request: ProbeRequest, namespace: str
) -> Destination:
    kind, url = _parse(request.target)
    host, named_host = url.hostname or "", request.header("host").lower().partition(":")[0]
    if kind == "pod":
        pod = await get_object(client.pods, host, namespace)
        ports = [port["containerPort"] for item in meta.spec(pod)["containers"] for port in item.get("ports") or ()]
        return replace(_choose_port(request.shown_target, url, meta.status(pod).get("podIP"), ports), pod=pod)
    if kind not in ("", "service"):
        return await _find_named_entry(client, config, kind, url, named_host, namespace)
    if not kind and (is_ip_address(host) or host == "localhost" or host.endswith(".localhost")):
        return await _find_address(client, config, url, named_host)
    name, _, rest = host.partition(".")
    space, _, domain = rest.partition(".")
    service, missing = None, None
    try:
        service = await get_object(client.services, name, space or namespace)
    except FaultError as error:
        missing = error
    # A name such as api.shop.example.com is a route's host before it is the Service api in the namespace shop.
    if not kind and url.scheme != "tcp" and (service is None or domain.partition(".")[0] not in ("", "svc")):
        entries = [each for each in await list_entries(client) if each.host and each.address and _serves(each, url)]
        if entry := probe_entries.choose_entry(entries, host, url.path):
            return Destination(url, entry.address, entry.port, entry.services, entry.service_ports)
    if service is None:
        raise FaultError(f"{missing}{'' if kind else f', and no Ingress or HTTPRoute serves {host}'}")
    return _reach_service(request.shown_target, url, service)


async def get_object(resource: Resource, name: str, namespace: str) -> JsonObject:
    """Return an object that a probe needs. Raises FaultError if there is none."""
    try:
        return await resource.get(name, namespace=namespace)
    except ApiError as error:
        if error.code != 404:
            raise
        raise FaultError(f"cannot start the probe: {error.message} in namespace {namespace}") from None


async def list_entries(client: Client) -> list[Entry]:
    """Return the hosts and paths of all Ingresses and HTTPRoutes."""
    entries = [each for item in (await client.ingresses.list()).items for each in probe_entries.read_ingress(item)]
    try:
        routes, gateways = [(await _gateway_api(client, name).list()).items for name in ("httproutes", "gateways")]
    except ApiError as error:
        if error.code != 404:  # Most clusters lack the Gateway API.
            raise
        return entries
    return entries + [each for route in routes for each in probe_entries.read_http_route(route, gateways)]


def _gateway_api(client: Client, plural: str) -> Resource:
    return client.resource("gateway.networking.k8s.io", "v1", plural)


def _parse(target: str) -> tuple[str, SplitResult]:
    word, _, rest = target.partition("/")
    word, rest = ("", target) if word.endswith(":") else (word.lower(), f"http://{rest}")
    with contextlib.suppress(ValueError):
        url = urlsplit(rest)
        if word in _KINDS and url.scheme in ("http", "https", "tcp") and url.hostname and url.port != 0:
            return _KINDS[word], url
    raise FaultError(f"cannot probe {GivenValues().hide_url(target)!r}: expected {FORMS}")


def _choose_port(target: str, url: SplitResult, address: str | None, ports: list[int]) -> Destination:
    if not address or address == "None":
        raise FaultError(f"{target} has no IP address; probe a running pod, a route or a Service with a ClusterIP")
    usual = USUAL_PORTS.get(url.scheme)
    if not (port := url.port or (ports[0] if ports and usual not in ports else usual)):
        raise FaultError(f"{target} needs a port")
    return Destination(url, address, port)


def _reach_service(target: str, url: SplitResult, service: JsonObject) -> Destination:
    spec = meta.spec(service)
    ports = [port["port"] for port in spec.get("ports") or ()]
    if url.port and ports and url.port not in ports:
        choices = ", ".join(map(str, ports))
        raise FaultError(f"Service {meta.name(service)} has no port {url.port}; choose from {choices}")
    found = _choose_port(target, url, spec.get("clusterIP"), ports)
    return replace(found, services=(meta.key(service),), service=service)


def _serves(entry: Entry, url: SplitResult) -> bool:
    return entry.scheme == url.scheme and url.port in (None, entry.port)


async def _find_address(client: Client, config: ClusterConfig | None, url: SplitResult, host: str) -> Destination:
    """Resolve a URL with an IP address or a name of this machine, such as those of `argosy service url`."""
    name = url.hostname or ""
    found = _choose_port(GivenValues().hide_url(url.geturl()), url, name if is_ip_address(name) else LOOPBACK, [])
    host, entries = host or name, await list_entries(client)
    if config and found.port == config.ingress_port and ipaddress.ip_address(found.address).is_loopback:
        # That port only relays to the ingress add-on, which also serves each host under the cluster's domain.
        own = [each for each in entries if each.owners[0].startswith("ingress/") and each.address]
        host = host.removesuffix(f".{local_domain(config)}")
        entry = probe_entries.choose_entry([each for each in own if each.scheme == url.scheme], host, url.path)
        return Destination(url, entry.address, entry.port, entry.services, entry.service_ports) if entry else found
    there = [each for each in entries if (each.address, each.port) == (found.address, found.port)]
    if entry := probe_entries.choose_entry(there, host, url.path):
        return replace(found, services=entry.services, service_ports=entry.service_ports)
    for service in (await client.services.list()).items:
        balancers = (meta.status(service).get("loadBalancer") or {}).get("ingress") or ()
        if found.address in (*(meta.spec(service).get("clusterIPs") or ()), *(item.get("ip") for item in balancers)):
            return replace(found, services=(meta.key(service),), service=service)
    return found


async def _find_named_entry(
    client: Client, config: ClusterConfig | None, kind: str, url: SplitResult, host: str, namespace: str
) -> Destination:
    name, shown = url.hostname or "", f"{kind}/{url.hostname}"
    await get_object(client.ingresses if kind == "ingress" else _gateway_api(client, f"{kind}s"), name, namespace)
    for remaining_s in range(PUBLISH_WAIT_S, -1, -1):
        own = [each for each in await list_entries(client) if f"{kind}/{namespace}/{name}" in each.owners]
        entry = probe_entries.choose_entry([each for each in own if url.port in (None, each.port)], host, url.path)
        if entry is None:
            wanted = (f" for host {host}" if host else "") + (f" on port {url.port}" if url.port else "")
            describe = f"kubectl describe -n {namespace} {shown}"
            raise FaultError(f"{shown} routes no HTTP requests{wanted}; run `{describe}` to see its rules")
        if is_ip_address(entry.address):
            break
        if entry.address or not remaining_s:
            raise FaultError(_explain_missing_address(config, entry, shown, namespace))
        await client.pause(1.0)
    assert entry is not None
    host = host or entry.host.replace("*", "www", 1) or format_url_host(entry.address)
    netloc = host if entry.port == USUAL_PORTS[entry.scheme] else f"{host}:{entry.port}"
    url = url._replace(scheme=entry.scheme, netloc=netloc, path=url.path or entry.literal_path)
    return Destination(url, entry.address, entry.port, entry.services, entry.service_ports)


def _explain_missing_address(config: ClusterConfig | None, entry: Entry, shown: str, namespace: str) -> str:
    if entry.address:
        command = f"argosy service url -n {namespace} {shown}{cluster_name_flag(config.name) if config else ''}"
        return f"{shown} is served at {entry.address}; probe the URL that `{command}` prints"
    if config and shown.startswith("ingress/") and not config.ingress:
        command = f"argosy addons add ingress{cluster_name_flag(config.name)}"
        return f"no ingress controller serves {shown}; run `{command}` to enable one"
    return f"{shown} has no address; run `kubectl describe -n {namespace} {shown}` to see why"
