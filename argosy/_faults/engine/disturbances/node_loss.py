"""The sudden loss of a node or a zone.

A lost node is cut off from the network. To the rest of the cluster that is the same as a dead machine, but the other
programs on it keep their memory, and so their data.
"""

import functools
from collections.abc import Mapping, Sequence
from typing import Final

from argosy._faults.engine.account import losses
from argosy._faults.engine.application import placement
from argosy._faults.engine.application.groups import Group, node_of
from argosy._faults.engine.bench import Bench, NotCovered, TooFewNodes
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Dependency, Evidence
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject

NOTICE_TIMEOUT_S: Final = 120.0
"""The node monitor's grace period is 50 s by default."""
SETTLE_S: Final = 45.0
"""How long errors may go on after Kubernetes has noticed. That includes the 30 s for which DNS records are valid."""
MAX_LOSS_S: Final = 200.0
"""When a lost node returns even if this process has died, which is before its pods would be evicted."""
WIPED_OUT_S: Final = 12.0
"""How long to watch a workload that has no replica left. Waiting for Kubernetes would add nothing."""


async def _lose_nodes(bench: Bench, evidence: Evidence, *, is_zone: bool) -> None:
    """Cut off a node or a zone until Kubernetes has noticed and the errors have ended."""
    components = bench.list_groups(bench.topology.components)
    needed = _list_needed(bench, evidence)
    evidence.subject, nodes = _choose_nodes(bench, evidence, components, [group for _, group in needed], is_zone)
    pods = [pod for group in components for pod in group.pods if node_of(pod) in nodes]
    evidence.hit = sorted(map(meta.name, pods))
    evidence.lost_nodes = sorted(nodes)
    left = [pod for group in components for pod in group.pods if node_of(pod) not in nodes]
    services = bench.observer.services.list()
    is_wiped_out = any(
        group.nodes <= nodes and not losses.share_service(group.pods[0], left, services) for group in components
    )
    lost = [
        each.name
        for each, group in needed
        if group.nodes & nodes and (group.has_pvc or (group.nodes <= nodes and not each.peers))
    ]
    evidence.excused = {
        name for name in bench.topology.serving for each in lost if evidence.learnt.may_need(name, each)
    }
    if evidence.excused == set(bench.topology.serving) and not is_wiped_out:
        raise TooFewNodes(f"{evidence.subject} also runs {', '.join(lost)}, which the requests need")
    evidence.text = f"cut off {', '.join(evidence.lost_nodes)} with {', '.join(evidence.hit)}"
    if evidence.excused and not is_wiped_out:
        evidence.text += f", not counting the requests that need {', '.join(lost)}"
    await bench.application.journal.lock(disturbed_nodes=nodes)
    cut = functools.partial(bench.chaos.partition, *evidence.lost_nodes, for_s=MAX_LOSS_S, must_hit=False)
    await bench.read_facts(evidence)
    evidence.fault_s = bench.now()
    async with bench.inject(cut):
        if is_wiped_out:
            await bench.sleep(WIPED_OUT_S)
        elif await bench.wait(lambda: _is_noticed(bench, pods), NOTICE_TIMEOUT_S, "for Kubernetes to notice"):
            evidence.noticed_s = noticed_s = bench.now()
            evidence.text += f", which took {noticed_s - evidence.fault_s:.0f} s to notice"
            evidence.has_recovered = await bench.wait(
                lambda: bench.is_quiet(noticed_s, evidence.excused), SETTLE_S, "for the errors to end"
            )
        else:
            evidence.doubt = f"Kubernetes did not notice the loss of {evidence.subject} within {NOTICE_TIMEOUT_S:g} s"
        evidence.healed_s = evidence.ended_s = bench.now()
        # Those that are still waiting would succeed once the node is back.
        await bench.wait_for_responses(evidence.ended_s)
    bench.calm_s = bench.now()
    await bench.wait(lambda: _are_back(bench, nodes), NOTICE_TIMEOUT_S, f"for {evidence.subject} to return")


def _choose_nodes(
    bench: Bench, evidence: Evidence, components: Sequence[Group], needed: Sequence[Group], is_zone: bool
) -> tuple[str, set[str]]:
    usable = placement.list_usable_nodes(bench.observer.nodes.list())
    word = "zone" if is_zone else "node"
    domains: Mapping[str, set[str]] = {meta.name(each): {meta.name(each)} for each in usable}
    if is_zone:
        domains = placement.map_zones(usable)
    if len(usable) < 2:
        raise TooFewNodes("the cluster has only one node")
    if len(domains) < 2:
        raise NotCovered(f"the cluster has {'only one zone' if domains else 'no zones'}; check the chart with -f")
    domains = {name: nodes for name, nodes in domains.items() if evidence.subject in ("", name)}
    others = [each for each in bench.observer.list_groups() if each not in components]
    evicted = {name: placement.find_early_eviction(others, nodes, MAX_LOSS_S) for name, nodes in domains.items()}
    safe = {name: nodes for name, nodes in domains.items() if bench.settings.is_temporary or not evicted[name]}
    if chosen := placement.choose_domain(safe, components, needed, others):
        return chosen, safe[chosen]
    if unsafe := placement.choose_domain(domains, components):
        raise NotCovered(f"Kubernetes would evict the pod {evicted[unsafe]}, which could lose data")
    raise NotCovered(f"no pod that serves requests runs on {evidence.subject or f'a {word}'}")


def _list_needed(bench: Bench, evidence: Evidence) -> list[tuple[Dependency, Group]]:
    """Return the dependencies that run in the cluster, are no components, and that a request may need."""
    topology = bench.topology
    return [
        (each, group)
        for each in topology.dependencies
        if each.workload
        and not (each.workload in topology.components and each.namespace == bench.settings.namespace)
        and any(evidence.learnt.may_need(name, each.name) for name in topology.serving)
        and (group := bench.observer.find_group(each.workload, each.namespace))
    ]


def _is_noticed(bench: Bench, pods: Sequence[JsonObject]) -> bool:
    """Return whether the pods are marked as not ready, and no EndpointSlice lists them as ready."""
    uids, now_s = set(map(meta.uid, pods)), bench.now()
    timelines = [each for each in bench.observer.timelines.build(now_s) if meta.uid(each.pod) in uids]
    return not any(each.was_ready(now_s) or each.was_endpoint(now_s) for each in timelines)


def _are_back(bench: Bench, names: set[str]) -> bool:
    nodes = [each for each in bench.observer.nodes.list() if meta.name(each) in names]
    taints = {taint["key"] for each in nodes for taint in meta.spec(each).get("taints") or ()}
    return all(conditions.is_true(each, "Ready") for each in nodes) and placement.UNREACHABLE_TAINT not in taints


def _build(name: str, order: int, *, is_zone: bool, covers: tuple[Disturbance, ...] = ()) -> Disturbance:
    goal = "the other replicas must keep serving, and errors must end once Kubernetes has noticed"
    action = functools.partial(_lose_nodes, is_zone=is_zone)
    return Disturbance(
        Category.LOSS,
        Scenario(name, goal, Subject.PLACE, order, action, losses.ALLOWERS, losses.JUDGES, covers=covers),
    )


NODE_LOSS: Final = _build("node-loss", 40, is_zone=False)
ZONE_LOSS: Final = _build("zone-loss", 30, is_zone=True, covers=(NODE_LOSS,))
