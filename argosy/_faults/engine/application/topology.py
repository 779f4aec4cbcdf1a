"""Learns an application's dependencies from the connections and lookups that the nodes saw. This is pure.

A Helm release often contains its own database. So the target's workloads are sorted into components, which must
survive rollouts and losses, and dependencies, whose absence the components must survive.
"""

import ipaddress
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._diagnosis.pod_facts import PodFacts
from argosy._faults.engine.application.groups import Group, addresses_of, list_behind
from argosy._faults.engine.evidence import Dependency, trace_users
from argosy._kube.objects import meta
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject

DNS_PORT: Final = 53
_SHORT_NAMES: Final = {
    "deploy": "deployment",
    "sts": "statefulset",
    "ds": "daemonset",
    "rs": "replicaset",
    "po": "pod",
    "svc": "service",
}


@dataclass(frozen=True)
class Survey:
    """What was observed without faults."""

    namespace: str
    groups: Sequence[Group]
    """Those of the whole cluster."""
    targets: Collection[str]
    """The target's workloads."""
    serving: Mapping[str, Sequence[str]]
    """The workloads of the namespace behind each request."""
    facts: Mapping[str, PodFacts]
    """By pod, for the workloads in `targets` and `serving`."""
    services: Sequence[JsonObject] = ()
    slices: Sequence[JsonObject] = ()
    pod_cidrs: Sequence[str] = ()
    since_s: float = 0.0
    """When the requests began."""
    guessed: Collection[str] = ()
    """The workloads that get requests only because they have a readiness probe. Any of them may be a database."""
    is_temporary: bool = False


@dataclass
class Topology:
    """The roles of the workloads."""

    serving: Mapping[str, Sequence[str]] = field(default_factory=dict)
    targets: list[str] = field(default_factory=list)
    components: list[str] = field(default_factory=list)
    """The target's workloads that serve requests, directly or for another, and whose pods may be replaced."""
    dependencies: list[Dependency] = field(default_factory=list)
    losses: dict[str, str | None] = field(default_factory=dict)
    """Why deleting a dependency's pods could lose data, by the dependency's name."""
    uncovered: list[str] = field(default_factory=list)
    workers: list[str] = field(default_factory=list)
    """The target's workloads that no request reaches, not even through another."""
    others: list[str] = field(default_factory=list)
    """The workers, and the stateless backends with one replica, whose pods may be replaced too."""
    spared: dict[str, str] = field(default_factory=dict)
    """What is not covered of a workload, with the reason."""
    singletons: Mapping[str, Collection[str]] = field(default_factory=dict)
    """The requests that need each of the workloads that the user has declared singletons."""
    max_downtimes_s: Mapping[str, float] = field(default_factory=dict)
    """For how long a singleton may have no serving pod, if the user has set a limit."""
    routed: Sequence[str] = ()
    """The target's workloads to which an Ingress or a Gateway leads."""
    certificates: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The target's workloads that mount each Secret with a certificate, by the Secret's name."""
    idle: Mapping[str, JsonObject] = field(default_factory=dict)
    """The target's workloads that may have no pods: Jobs, CronJobs and those without replicas."""

    def find(self, name: str) -> Dependency | None:
        """Return the dependency with this name."""
        return next((each for each in self.dependencies if each.name == name), None)

    def find_risk(self, workload: str) -> str | None:
        """Say why replacing the pods of one of the `others` may lose data, which only a temporary cluster allows."""
        own = (each for each in self.dependencies if each.workload == workload and workload in self.others)
        return next((self.losses.get(each.name) for each in own), None)

    @property
    def stateless(self) -> list[str]:
        """The workloads whose pods may be replaced, and have nothing to lose."""
        return [*self.components, *(each for each in self.others if not self.find_risk(each))]

    def list_affected(self, dependency: Dependency) -> set[str]:
        """Return the target's workloads that use a dependency, directly or through others."""
        found = {*dependency.users, *trace_users(self.dependencies, dependency.users)}
        return found - {*dependency.workloads}

    @property
    def clients(self) -> list[str]:
        """The workloads whose pods may be replaced, and the others of the target that have dependencies."""
        return sorted({*self.components, *self.others, *(user for each in self.dependencies for user in each.users)})


def is_named(workload: str, word: str) -> bool:
    """Return whether a word such as `api`, `deploy/api` or `Deployment.apps/api` names a workload or a Service."""
    (kind, _, name), (wanted, _, wanted_name) = workload.rpartition("/"), word.lower().rpartition("/")
    wanted = wanted.partition(".")[0]
    return name.lower() == wanted_name and (not wanted or kind in (wanted, wanted[:-1], _SHORT_NAMES.get(wanted)))


def is_called(dependency: Dependency, word: str) -> bool:
    """Return whether a user could mean this dependency by a word, which may also name its workload or Service."""
    services = (f"service/{each.rpartition('/')[2]}" for each in dependency.services)
    return any(
        is_named(each, word) for each in (dependency.name, *dependency.workloads, *services, *dependency.addresses)
    )


def learn_topology(survey: Survey, optional: Sequence[str] = ()) -> Topology:
    """Return the roles of the workloads."""
    own = {each.workload: each for each in survey.groups if each.namespace == survey.namespace}
    front = {workload for workloads in survey.serving.values() for workload in workloads}
    topology = Topology(survey.serving, sorted(survey.targets))
    found = _Finder(survey, topology).find([own[each] for each in sorted({*survey.targets, *front}) if each in own])
    reached = set(front)
    for _ in found:
        used = (each for each in found if each.namespace == survey.namespace and reached & {*each.users})
        reached |= {workload for each in used for workload in each.workloads}
    for each in found:
        if users := tuple(user for user in each.users if user in survey.targets):
            is_optional = any(is_called(each, word) for word in optional)
            topology.dependencies.append(replace(each, users=users, is_optional=is_optional))
    for each in topology.dependencies:
        group = next(
            (one for one in survey.groups if (one.namespace, one.workload) == (each.namespace, each.workload)), None
        )
        if group:
            topology.losses[each.name] = _describe_loss(survey, topology, group)
    for workload in topology.targets:
        if workload in own:
            _assign_role(survey, topology, own[workload], is_reached=workload in reached, is_front=workload in front)
    return topology


def _is_backend(topology: Topology, group: Group) -> bool:
    """Return whether a dependency looks like one of the application's own services, and not like a database."""
    if group.has_pvc or group.workload.startswith(("pod/", "job/")):
        return False
    if group.is_replicated_deployment:
        return True
    if group.describe_own_data() or not group.speaks_http:
        return False
    # A search engine or an object store speaks HTTP too, but it calls nobody and usually is a StatefulSet.
    has_callees = any(group.workload in each.users for each in topology.dependencies)
    return has_callees or not group.workload.startswith("statefulset/")


def _describe_loss(survey: Survey, topology: Topology, group: Group) -> str | None:
    """Say why deleting a dependency's pods could lose data. A backend that calls nobody may be a store after all."""
    is_front = (
        any(group.workload in each for each in survey.serving.values()) and group.workload not in survey.guessed
    )
    has_role = is_front or any(group.workload in each.users for each in topology.dependencies)
    return group.describe_loss(is_stateless=has_role and _is_backend(topology, group))


def _assign_role(survey: Survey, topology: Topology, group: Group, *, is_reached: bool, is_front: bool) -> None:
    workload = group.workload
    own = (each for each in topology.dependencies if each.namespace == group.namespace and workload in each.workloads)
    dependency = next(own, None)
    is_proven = is_front and workload not in survey.guessed
    if not is_reached and dependency is None:
        _assign_worker(survey, topology, group)
        return
    if dependency and not is_proven and not _is_backend(topology, group):
        if not group.has_pvc:
            topology.spared[workload] = f"a rollout and a kill of {workload}, which looks like a database"
        return
    loss = _describe_loss(survey, topology, group) if dependency else None
    if not dependency and workload in survey.guessed:
        loss = group.describe_loss(is_stateless=group.is_replicated_deployment or workload in topology.clients)
    loss = loss or group.describe_own_data()
    if loss and not survey.is_temporary:
        is_only_guessed = not dependency and workload in survey.guessed and not group.describe_own_data()
        _spare(
            topology, workload, loss, "to include it, send it a --request" if is_only_guessed else "check it with -f"
        )
    elif dependency and not is_proven and (dependency.replicas == 1 or not is_reached):
        topology.others.append(workload)
    else:
        topology.components.append(workload)


def _assign_worker(survey: Survey, topology: Topology, group: Group) -> None:
    workload = group.workload
    is_client = workload in topology.clients
    has_service = any(list_behind(each, [group]) for each in survey.services)
    if has_service:
        topology.spared[workload] = f"{'the Service of ' if is_client else ''}{workload}, which no request used"
    if (has_service and not is_client) or workload.startswith("job/"):
        return
    topology.workers.append(workload)
    loss = group.describe_loss(is_stateless=is_client)
    if loss and (not survey.is_temporary or workload.startswith("pod/")):
        _spare(topology, workload, loss, "check it with -f")
    else:
        topology.others.append(workload)


def _spare(topology: Topology, workload: str, loss: str, remedy: str) -> None:
    topology.spared[workload] = f"replacing the pods of {workload}, which could lose data: {loss}; {remedy}"


class _Finder:
    """Translates the addresses that pods connected to into dependencies."""

    def __init__(self, survey: Survey, topology: Topology) -> None:
        self._survey, self._topology = survey, topology
        self._services = {ip: each for each in survey.services for ip in meta.spec(each).get("clusterIPs") or ()}
        self._pods = {
            address: (group, pod)
            for group in survey.groups
            for pod in group.pods
            if not meta.spec(pod).get("hostNetwork")
            for address in addresses_of(pod)
        }
        self._names = {
            address: lookup.name
            for facts in survey.facts.values()
            for lookup in facts.lookups
            for address in lookup.addresses
        }
        self._found: dict[tuple[str, str], Dependency] = {}

    def find(self, users: Sequence[Group]) -> list[Dependency]:
        for user in users:
            for pod in user.pods:
                if facts := self._survey.facts.get(meta.name(pod)):
                    self._read(user, facts)
        # Names must be unique, and a StatefulSet may be named like a Deployment or like one in another namespace.
        taken = [each.name for each in self._found.values()]
        for key, each in self._found.items():
            if taken.count(each.name) > 1 and each.workload:
                self._found[key] = replace(
                    each, name=f"{each.name}.{each.workload.partition('/')[0]}.{each.namespace}"
                )
        return sorted(self._found.values(), key=lambda each: each.name)

    def _read(self, user: Group, facts: PodFacts) -> None:
        since_s = self._survey.since_s
        for held in facts.open_connections:
            self._add(user, held.address, held.port, facts.now_s)
        for made in facts.connections:
            if made.outcome == "connected":
                self._add(user, made.address, made.port, made.last_s)
        for lookup in facts.lookups:
            # This finds the Services that get only UDP, and those whose connections were missed.
            for address in filter(self._services.__contains__, lookup.addresses):
                self._add(user, address, 0, lookup.last_s)
        failing = [each.name for each in facts.failing_lookups() if each.last_s >= since_s]
        failing += [
            f"{self._describe(each.address)}:{each.port}"
            for each in facts.failing_connections()
            if each.last_s >= since_s and not ipaddress.ip_address(each.address).is_loopback
        ]
        for text in (f"{name}, which {user.workload} cannot reach even without faults" for name in failing):
            if text not in self._topology.uncovered and user.workload in self._survey.targets:
                self._topology.uncovered.append(text)

    def _describe(self, address: str) -> str:
        return meta.name(self._services[address]) if address in self._services else self._names.get(address, address)

    def _add(self, user: Group, address: str, port: int, seen_s: float) -> None:
        if port == DNS_PORT or ipaddress.ip_address(address).is_loopback:
            return
        for new in self._resolve(user, address, seen_s):
            key = (new.namespace, new.workload or new.name)
            if key == (user.namespace, user.workload):
                continue
            old = self._found.get(key, new)
            self._found[key] = replace(
                new if new.peers else old,
                users=tuple(sorted({*old.users, user.workload})),
                services=tuple(sorted({*old.services, *new.services})),
                ports=tuple(sorted({*old.ports, port} - {0})),
                addresses=tuple(sorted({*old.addresses, *new.addresses})),
            )

    def _resolve(self, user: Group, address: str, seen_s: float) -> Iterator[Dependency]:
        if service := self._services.get(address):
            if groups := list_behind(service, self._survey.groups):
                yield from self._describe_service(service, [each for each in groups if each != user], address)
            elif outside := self._list_endpoints(service):
                yield Dependency(meta.name(service), (), services=(meta.name(service),), addresses=outside)
        elif address in self._pods:
            group, pod = self._pods[address]
            # An earlier pod may have had this address.
            if seen_s >= parse_rfc3339(meta.metadata(pod)["creationTimestamp"]):
                yield self._describe_group(group, address)
        elif not any(ipaddress.ip_address(address) in ipaddress.ip_network(each) for each in self._survey.pod_cidrs):
            yield Dependency(self._names.get(address, address), (), addresses=(address,))

    def _describe_service(self, service: JsonObject, groups: Sequence[Group], address: str) -> Iterator[Dependency]:
        """Yield one dependency for all workloads behind a Service, because its clients cannot tell them apart."""
        for first in groups[:1]:
            found = self._describe_group(first, address)
            if peers := tuple(each.workload for each in groups[1:]):
                found = replace(
                    found, name=meta.name(service), peers=peers, replicas=sum(len(each.pods) for each in groups)
                )
            yield found

    def _describe_group(self, group: Group, address: str) -> Dependency:
        services = tuple(meta.name(each) for each in self._survey.services if list_behind(each, [group]))
        return Dependency(group.name, (), group.workload, group.namespace, services, (), (address,), len(group.pods))

    def _list_endpoints(self, service: JsonObject) -> tuple[str, ...]:
        """Return the addresses of a Service without a selector, such as that of the API server."""
        return tuple(
            address
            for each in self._survey.slices
            if meta.namespace(each) == meta.namespace(service)
            and meta.labels(each).get("kubernetes.io/service-name") == meta.name(service)
            for endpoint in each.get("endpoints") or ()
            for address in endpoint["addresses"]
        )
