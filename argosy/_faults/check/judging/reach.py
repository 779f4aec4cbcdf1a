"""Finds what keeps a check's requests from proving anything about the application. This is pure."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from argosy._diagnosis.pod_facts import PodFacts
from argosy._diagnosis.traffic.patches import read_get_path
from argosy._diagnosis.traffic.samples import Via, is_redirect
from argosy._faults.engine.application.groups import Group, addresses_of, list_behind
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Request
from argosy._faults.engine.judges.readiness import has_health_path
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.pods.probe_entries import Entry

MAX_NAMED: Final = 5
OTHER_PROTOCOLS: Final = "or for another protocol than HTTP a client's command, as in --traffic 'COMMAND'"
_HOST: Final = re.compile(r"(?:^|//|[@=,])([a-z][-a-z\d]*)(?=$|[:./,])")
"""Matches the first label of a host's name in an address or a URL."""


@dataclass(frozen=True)
class Reach:
    """Where the requests went without faults."""

    baseline: Sequence[Request]
    request_services: Mapping[str, Sequence[str]]
    """The keys of the Services behind each request."""
    topology: Topology
    groups: Sequence[Group]
    """Those of the namespace, like the Services and the entries."""
    services: Sequence[JsonObject]
    entries: Sequence[Entry]
    facts: Mapping[str, PodFacts]
    """By pod, for the workloads that serve requests and are not part of the target."""
    health_requests: Collection[str] = ()
    guessed: Collection[str] = ()
    """The workloads that get requests only because they have a readiness probe."""

    @property
    def targets(self) -> list[Group]:
        """The groups of the target's workloads."""
        return [each for each in self.groups if each.workload in self.topology.targets]

    @property
    def target_services(self) -> set[str]:
        """The keys of the Services that lead to the target's workloads."""
        return {meta.key(each) for each in self.services if list_behind(each, self.targets)}


def list_doubts(reach: Reach) -> list[str]:
    """Return why a pass with these requests would prove too little."""
    doubts = [doubt for name in reach.request_services if (doubt := _doubt_arrival(reach, name))]
    if _are_health_paths(reach.request_services, reach.health_requests):
        doubts += _doubt_use([*_list_unused_routes(reach), *_list_unused_services(reach)])
    return doubts


def doubt_idle_dependencies(
    requests: Collection[str], health_requests: Collection[str], unused: Iterable[str]
) -> list[str]:
    """Return a doubt if only health paths were sent, and some dependencies met no packet during their faults."""
    if not _are_health_paths(requests, health_requests):
        return []
    return _doubt_use([f"the dependency {name}" for name in unused])


def list_dead_routes(reach: Reach, *, is_all_own: bool) -> list[str]:
    """Return the application's routes to Services that do not exist. With `is_all_own`, every route is its own."""
    existing = set(map(meta.key, reach.services))
    own = reach.target_services
    owners = {each.owners[0] for each in reach.entries if is_all_own or own & set(each.services)}
    found = []
    for entry in (each for each in reach.entries if each.owners[0] in owners):
        kind, namespace, owner = entry.owners[0].split("/")
        for key in (each for each in entry.services if each.startswith(f"{namespace}/") and each not in existing):
            service = f"service/{key.partition('/')[2]}"
            found.append(f"the route {kind}/{owner}{entry.literal_path} leads to {service}, which does not exist")
    return list(dict.fromkeys(found))


def _doubt_arrival(reach: Reach, name: str) -> str | None:
    sent = [each for each in reach.baseline if each.name == name]
    pods = {each.pod for each in sent}
    serving = [each for each in reach.groups if pods & set(map(meta.name, each.pods))]
    # Only the ingress add-on says which pod has responded. Another controller may have made a redirect by itself.
    if not serving and all(each.via is Via.PROXY and is_redirect(each.status) for each in sent):
        return (
            f"{name} gets only redirects, and nothing shows that a pod of the application makes them; "
            "pass their target, or the Service, as --request"
        )
    serving = serving or [each for each in reach.groups if each.workload in reach.topology.serving.get(name, ())]
    if any(each.workload in reach.topology.targets or _calls_target(reach, each) for each in serving):
        return None
    return f"{name} reaches no pod of the application; leave it out, or name what serves it as a target"


def _calls_target(reach: Reach, group: Group) -> bool:
    addresses = {address for each in reach.targets for pod in each.pods for address in addresses_of(pod)}
    for service in (each for each in reach.services if list_behind(each, reach.targets)):
        addresses.update(meta.spec(service).get("clusterIPs") or ())
    facts = [reach.facts[name] for name in map(meta.name, group.pods) if name in reach.facts]
    called = {made.address for each in facts for made in each.connections}
    called |= {held.address for each in facts for held in each.open_connections}
    return bool(addresses & called)


def _read_path(name: str) -> str:
    return read_get_path(name).partition("?")[0] or "/"


def _are_health_paths(requests: Collection[str], health_requests: Collection[str]) -> bool:
    return all(name in health_requests or has_health_path(name) for name in requests)


def _doubt_use(unused: Sequence[str]) -> list[str]:
    if not unused:
        return []
    names = ", ".join(list(dict.fromkeys(unused))[:MAX_NAMED])
    return [
        f"only health paths were requested, and they did not use {names}; "
        f"pass what your users send, as in --request 'GET service/NAME/PATH', {OTHER_PROTOCOLS}"
    ]


def _list_unused_routes(reach: Reach) -> Iterator[str]:
    own = reach.target_services
    routed = {each.name for each in reach.baseline if each.via is Via.PROXY}
    for entry in (each for each in reach.entries if own & set(each.services)):
        through = [name for name in routed if set(reach.request_services[name]) & set(entry.services)]
        if not any(entry.matches_path(_read_path(name)) for name in through):
            kind, _, owner = entry.owners[0].split("/")
            yield f"the route {kind}/{owner}{entry.literal_path}"


def _list_unused_services(reach: Reach) -> Iterator[str]:
    """Yield the Services that nothing called, if they belong to the target or its pods are configured with them."""
    dependencies = reach.topology.dependencies
    used = {workload for each in reach.topology.serving.values() for workload in each}
    # The check's own request to a database's readiness path does not make the application use that database.
    if len(used) > 1 and any(_read_path(name) != "/" for name in reach.request_services):
        used -= set(reach.guessed)
    used |= {workload for each in dependencies for workload in (*each.workloads, *each.users)}
    hosts = {host for group in reach.targets for host in _list_configured_hosts(group.pods[0])}
    for service in reach.services:
        behind = {each.workload for each in list_behind(service, reach.groups)}
        is_relevant = meta.name(service) in hosts or behind & set(reach.topology.targets)
        if behind and is_relevant and not behind & used:
            yield f"service/{meta.name(service)}"


def _list_configured_hosts(pod: JsonObject) -> Iterator[str]:
    for container in meta.spec(pod)["containers"]:
        values = [each.get("value") or "" for each in container.get("env") or ()]
        for text in (*values, *(container.get("command") or ()), *(container.get("args") or ())):
            yield from _HOST.findall(text)
