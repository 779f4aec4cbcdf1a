"""Reads Ingresses and HTTPRoutes as the entries through which a traffic probe can reach Services. It does no I/O."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy._kube.kinds.networking import ingress_actions
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

USUAL_PORTS: Final = {"http": 80, "https": 443}
_NOTHING: Final[list[JsonObject]] = [{}]


@dataclass(frozen=True)
class Entry:
    """One host and path that an ingress controller or a Gateway serves."""

    owners: tuple[str, ...]
    """The objects that define it, as `KIND/NAMESPACE/NAME` with the kind in lowercase."""
    address: str
    """Where it is served, or empty if no controller has published that."""
    scheme: str
    port: int
    host: str
    """A name, a wildcard such as `*.example.com`, or empty for any host."""
    path: str
    is_exact: bool
    services: tuple[str, ...]
    service_ports: tuple[int | str, ...] = field(default=(), compare=False)
    """The number or name of the port of each of them."""

    def matches_host(self, host: str) -> bool:
        return host.endswith(self.host[1:]) if self.host.startswith("*") else self.host in ("", host)

    def matches_path(self, path: str) -> bool:
        if self.is_exact:
            return path == self.path
        # The literal start of a regular expression is enough to tell an Ingress's paths apart.
        start = self.literal_path.rstrip("/")
        return path.startswith(start) if self.literal_path != self.path else f"{path}/".startswith(f"{start}/")

    @property
    def literal_path(self) -> str:
        """The path up to its first character that has a meaning in a regular expression."""
        return self.path if self.is_exact else re.split(r"[(\[$?|\\]|\.?[*+]", self.path)[0] or "/"


def choose_entry(entries: Sequence[Entry], host: str, path: str) -> Entry | None:
    """Return the entry that best matches a host and a path, either of which may be empty for any.

    One that does not match the path may be returned, because the response to such a request is a result too.
    """

    def rank(entry: Entry) -> tuple[object, ...]:
        matches = entry.matches_path(path or "/")
        return (
            matches,
            entry.host == host if host else bool(entry.host),
            bool(entry.services),
            matches and len(entry.path),
        )

    return max((each for each in entries if not host or each.matches_host(host)), key=rank, default=None)


def read_ingress(ingress: JsonObject) -> Iterator[Entry]:
    """Yield an Ingress's entries. Those of a host with a certificate use HTTPS, because HTTP only redirects."""
    spec, namespace = meta.spec(ingress), meta.namespace(ingress)
    published = ((meta.status(ingress).get("loadBalancer") or {}).get("ingress") or _NOTHING)[0]
    address = str(published.get("ip") or published.get("hostname") or "")
    fallback = [{"backend": spec["defaultBackend"]}] if spec.get("defaultBackend") else []
    for rule in spec.get("rules") or _NOTHING:
        host = str(rule.get("host") or "")
        names = {host, f"*.{host.partition('.')[2]}"}
        has_tls = any(not item.get("hosts") or names & set(item["hosts"]) for item in spec.get("tls") or ())
        for item in (*((rule.get("http") or {}).get("paths") or ()), *fallback):
            services = ingress_actions.list_services(ingress, item.get("backend") or {})
            for scheme in ("https", "http") if has_tls else ("http", "https"):
                yield Entry(
                    (f"ingress/{meta.key(ingress)}",),
                    address,
                    scheme,
                    USUAL_PORTS[scheme],
                    host,
                    str(item.get("path") or "/"),
                    item.get("pathType") == "Exact",
                    tuple(f"{namespace}/{each['name']}" for each in services),
                    tuple(next(filter(None, (each.get("port") or {}).values()), 0) for each in services),
                )


def read_http_route(route: JsonObject, gateways: Iterable[JsonObject]) -> Iterator[Entry]:
    """Yield an HTTPRoute's entries, for each listener of these Gateways that it is attached to."""
    spec, namespace = meta.spec(route), meta.namespace(route)
    for gateway in gateways:
        owners = f"httproute/{meta.key(route)}", f"gateway/{meta.key(gateway)}"
        address = str((meta.status(gateway).get("addresses") or _NOTHING)[0].get("value") or "")
        for listener in _find_listeners(route, gateway):
            scheme, port = listener["protocol"].lower(), listener["port"]
            for host in _intersect_hosts(spec.get("hostnames") or (), listener.get("hostname") or ""):
                for rule in spec.get("rules") or ():
                    backends = [each for each in rule.get("backendRefs") or () if each.get("weight") != 0]
                    ports = tuple(each.get("port") or 0 for each in backends)
                    services = tuple(f"{each.get('namespace') or namespace}/{each['name']}" for each in backends)
                    for match in rule.get("matches") or _NOTHING:
                        path = match.get("path") or {}
                        is_exact = path.get("type") == "Exact"
                        value = path.get("value") or "/"
                        yield Entry(owners, address, scheme, port, host, value, is_exact, services, ports)


def _find_listeners(route: JsonObject, gateway: JsonObject) -> Iterator[JsonObject]:
    for parent in meta.spec(route).get("parentRefs") or ():
        key = f"{parent.get('namespace') or meta.namespace(route)}/{parent['name']}"
        if parent.get("kind", "Gateway") == "Gateway" and key == meta.key(gateway):
            for listener in meta.spec(gateway)["listeners"]:
                is_named = parent.get("sectionName", listener["name"]) == listener["name"]
                is_numbered = parent.get("port", listener["port"]) == listener["port"]
                if is_named and is_numbered and listener["protocol"] in ("HTTP", "HTTPS"):
                    yield listener


def _intersect_hosts(hosts: Sequence[str], listener: str) -> Iterator[str]:
    for host in hosts or (listener,):
        if listener in ("", host) or (listener.startswith("*") and host.endswith(listener[1:])):
            yield host
        elif host.startswith("*") and listener.endswith(host[1:]):
            yield listener
