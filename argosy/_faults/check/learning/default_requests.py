"""Chooses requests from routes and readiness probes, for a user who names none. This is pure."""

import json
import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final
from urllib.parse import urlsplit

from argosy._faults.engine.application.groups import Group, list_behind
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.pods.probe_entries import USUAL_PORTS, Entry, choose_entry
from argosy.deploy.faults.pods.probe_request import GRPC, HEALTH_METHOD

_OTHER_PROTOCOLS: Final = {
    "amqp": 5672,
    "kafka": 9092,
    "memcached": 11211,
    "mongodb": 27017,
    "mqtt": 1883,
    "mysql": 3306,
    "nats": 4222,
    "postgresql": 5432,
    "redis": 6379,
    "smtp": 25,
}
"""The usual name and number of ports that do not speak HTTP."""


@dataclass(frozen=True)
class Candidate:
    """A request that may work."""

    base: str
    """Its target without the path, such as `ingress/shop`."""
    path: str
    workload: str
    is_routed: bool = False
    """Whether an Ingress or an HTTPRoute leads to its Service."""
    is_health_path: bool = False
    """Whether it is a readiness probe's path, which may rightly fail in a pod that is shutting down."""
    is_direct: bool = False
    """Whether it goes to a Service's own address."""
    host: str = ""
    """The Host header, if its route has several hosts."""
    grpc_service: str | None = None
    """The service to ask about, if it is a gRPC health check."""

    @property
    def target(self) -> str:
        """The request, as the traffic probe takes it."""
        if self.grpc_service is None:
            return self.base + self.path
        return f"{GRPC} {self.base}{self.path} -d {shlex.quote(json.dumps({'service': self.grpc_service}))}"


def list_candidates(
    groups: Sequence[Group], services: Sequence[JsonObject], entries: Sequence[Entry]
) -> list[list[Candidate]]:
    """Return the requests to try, in rounds. A workload's requests are those of the first round in which any works.

    If routes lead to the target, its other workloads get no requests, because users do not call them directly.
    """
    rounds: list[list[Candidate]] = [[], [], [], []]
    routed = {service for entry in entries for service in entry.services}
    exposed = [(each, group) for each in services for group in list_behind(each, groups)]
    exposed = [pair for pair in exposed if meta.key(pair[0]) in routed] or exposed
    for service, group in exposed:
        is_routed = meta.key(service) in routed
        probes = list(_list_health_paths(service, group.pods[0]))
        health = [path for _, _, path in probes]
        # One host stands for all that lead from the same path to the same Service.
        own = {(each.owners[0], each.path): each for each in reversed(entries) if meta.key(service) in each.services}
        for entry in reversed(own.values()):
            base, host = _name_owner(entry), _choose_host(entry, entries)
            for index, paths in enumerate(([entry.literal_path], filter(entry.matches_path, health))):
                rounds[index] += [
                    Candidate(base, each, group.workload, True, each in health, host=host) for each in paths
                ]
        if meta.spec(service).get("clusterIP") == "None":
            continue
        for port, name in _list_grpc_probes(service, group.pods[0]):
            base = f"service/{meta.name(service)}:{port}"
            rounds[3].append(Candidate(base, HEALTH_METHOD, group.workload, is_routed, True, True, grpc_service=name))
        # Without a probe or a route, nothing says that the port speaks HTTP.
        if not probes and (is_routed or len(groups) == 1) and not _list_grpc_probes(service, group.pods[0]):
            ports = [each for each in meta.spec(service).get("ports") or () if is_routed or _may_speak_http(each)]
            probes = [("http", each["port"], "") for each in ports[:1]]
        for scheme, port, path in probes:
            base = f"{'service/' if scheme == 'http' else 'https://'}{meta.name(service)}:{port}"
            # A route's path may work here although the ingress only redirects it.
            for each in (entry.literal_path for entry in own.values()):
                rounds[2].append(Candidate(base, each, group.workload, is_routed, each in health, is_direct=True))
            rounds[2].append(Candidate(base, "/", group.workload, is_routed, "/" in health, is_direct=True))
            if path not in ("", "/"):
                rounds[3].append(Candidate(base, path, group.workload, is_routed, True, is_direct=True))
    return [list(dict.fromkeys(each)) for each in rounds]


def follow_redirect(
    candidate: Candidate,
    location: str,
    groups: Sequence[Group],
    services: Sequence[JsonObject],
    entries: Sequence[Entry],
) -> Candidate | None:
    """Return the request for a redirect's target, or None if that is outside the application."""
    try:
        url = urlsplit(location)
        port = url.port or USUAL_PORTS[url.scheme]
    except ValueError, KeyError:
        return None
    host, path = url.hostname or "", url.path or "/"
    if any(char.isspace() for char in location):  # What follows a space would be read as the request's options.
        return None
    if candidate.base == f"{'service/' if url.scheme == 'http' else 'https://'}{host}:{port}":
        return replace(candidate, path=path, is_health_path=False)
    # A rule without a host matches every name, also that of another site.
    there = [each for each in entries if (each.scheme, each.port) == (url.scheme, port)]
    entry = choose_entry([each for each in there if each.host or each.address == host], host, path)
    if not host or entry is None or not entry.matches_path(path):
        return None
    first = next(each for each in entries if each.owners == entry.owners and each.host == entry.host)
    # An Ingress lists HTTPS first if it has a certificate. Otherwise, HTTPS ends at a cloud's load balancer.
    if entry.owners[0].startswith("ingress/") and (first.scheme, entry.scheme) == ("http", "https"):
        return None
    for service in (each for each in services if meta.key(each) in entry.services):
        for group in list_behind(service, groups):
            base = _name_owner(entry) + ("" if port == first.port else f":{port}")
            is_health_path = any(each == path for _, _, each in _list_health_paths(service, group.pods[0]))
            header = host if _choose_host(entry, entries) or entry.host.startswith("*") else ""
            return Candidate(base, path, group.workload, True, is_health_path, host=header if entry.host else "")
    return None


def _may_speak_http(port: JsonObject) -> bool:
    """Return whether nothing about a Service's port says that it has another protocol."""
    words = set(re.split(r"[-/.]", f"{port.get('name') or ''}-{port.get('appProtocol') or ''}".lower()))
    is_other = bool(words & _OTHER_PROTOCOLS.keys()) or port["port"] in _OTHER_PROTOCOLS.values()
    return (port.get("protocol") or "TCP") == "TCP" and ("http" in words or not is_other)


def _name_owner(entry: Entry) -> str:
    kind, _, name = entry.owners[0].split("/")
    return f"{kind}/{name}"


def _choose_host(entry: Entry, entries: Sequence[Entry]) -> str:
    """Return the Host header that selects an entry, or "" if its route has no other host."""
    hosts = {each.host for each in entries if each.owners[0] == entry.owners[0]}
    return entry.host.replace("*", "www", 1) if len(hosts) > 1 else ""


def _list_health_paths(service: JsonObject, pod: JsonObject) -> Iterator[tuple[str, int, str]]:
    """Yield the scheme, the Service's port and the path of each HTTP readiness probe that the Service exposes."""
    for port, probe in _list_exposed_probes(service, pod, "httpGet"):
        yield (probe.get("scheme") or "http").lower(), port, f"/{(probe.get('path') or '').lstrip('/')}"


def _list_grpc_probes(service: JsonObject, pod: JsonObject) -> list[tuple[int, str]]:
    """Return the Service's port and the service's name of each gRPC readiness probe that the Service exposes."""
    return [(port, probe.get("service") or "") for port, probe in _list_exposed_probes(service, pod, "grpc")]


def _list_exposed_probes(service: JsonObject, pod: JsonObject, handler: str) -> Iterator[tuple[int, JsonObject]]:
    for container in meta.spec(pod)["containers"]:
        named = {each.get("name"): each["containerPort"] for each in container.get("ports") or ()}
        if probe := (container.get("readinessProbe") or {}).get(handler):
            for port in meta.spec(service).get("ports") or ():
                target = port.get("targetPort") or port["port"]
                if named.get(target, target) == named.get(probe["port"], probe["port"]):
                    yield port["port"], probe
