"""Drains a node of the target's pods through the eviction API, as `kubectl drain --pod-selector` does.

Other pods stay, because one without a controller or with data in an emptyDir would be gone for good.

A pod with a local volume cannot move, and neither can one on the only node. It waits until the node is uncordoned,
as after a reboot. If a PDB meanwhile protects the node's next pod, the node is drained in several rounds. That block
comes from where the test cluster placed the pods, so it is no finding.
"""

import asyncio
from collections.abc import Collection
from typing import Final

from argosy._base.tasks import background
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account import changes
from argosy._faults.engine.application import placement
from argosy._faults.engine.application.groups import node_of
from argosy._faults.engine.bench import Bench, NotCovered, TooFewNodes
from argosy._faults.engine.changes.change import Change, NoEffect, list_names
from argosy._faults.engine.changes.runner import ChangeRunner
from argosy._faults.engine.disturbance import Disturbance, Kind, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence
from argosy._faults.engine.under_traffic import prepare_change, run_change
from argosy._kube.objects import conditions, meta, selectors, storage
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.targets.pods import Target
from argosy.deploy.faults.undo.records import Address
from argosy.deploy.nodes.evictions import evict_pod, is_exempt_from_drain

RETRY_S: Final = 1.0
PDB_LAG_S: Final = 10.0
"""How far the status of a PDB may be behind its pods."""


async def drain_pods(change: Change, _runner: ChangeRunner | None = None) -> None:
    """Drain the chosen pod's node, and uncordon it. Raises NoEffect, Stuck, Interrupted or ApiError."""
    node = node_of(change.pod)
    there = [pod for pod in change.before if node_of(pod) == node]
    pods = [pod for pod in there if meta.owner_references(pod) and not is_exempt_from_drain(pod)]
    change.text = f"drained {node} ({list_names(pods or there)})"
    if not change.target.select(pods):
        raise NoEffect(f"a drain leaves {list_names(there)} on {node}, as it does DaemonSets' and unowned pods")
    was_cordoned = meta.spec(await change.client.nodes.get(node)).get("unschedulable")
    if was_cordoned and any(map(storage.pod_pvc_names, pods)):
        raise NoEffect(f"{node} is already cordoned, so a pod with a local volume could not come back")

    await change.journal.lock(disturbed_nodes=[node])
    address = Address("", "v1", "nodes", "Node", "", node)
    rounds = 0
    while change.list_untouched(pods):
        step = await change.journal.patch(f"the cordon of {node}", address, {"spec": {"unschedulable": True}})
        try:
            await _evict(change, node, pods)
            await change.sleep(change.hold_s)
        finally:
            await change.journal.undo(step)
        await change.wait_until_healthy(f"the recovery from the drain of {node}")
        rounds += 1
    if not change.hit:
        raise NoEffect(f"{list_names(pods)} had left {node} before the drain")
    if rounds > 1:
        change.text += f" in {rounds} rounds to stay within a PDB"


async def _evict(change: Change, node: str, pods: list[JsonObject]) -> None:
    """Evict pods until all have gone, or the rest have to wait for one that cannot move. Raises Stuck."""
    wanted, refusals = change.list_untouched(pods), list[str]()

    async def keep_evicting() -> None:
        while left := change.list_untouched(wanted):
            refusals[:] = filter(None, [await evict_pod(change.client, pod) for pod in left])
            await asyncio.sleep(RETRY_S)

    def is_done() -> bool:
        left = change.list_remaining(wanted)
        if len(left) == len(wanted) or any(map(meta.is_deleting, left)):
            return False
        return not left or (bool(refusals) and any(map(_is_unschedulable, change.application.pods())))

    evicting = background.spawn(keep_evicting(), "evictions")
    try:
        if not await change.wait(is_done):
            subject = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": node}}
            raise await change.explain_stuck(f"the drain of {node}", "".join(refusals[:1]).rstrip("."), [subject])
    finally:
        await background.cancel_and_wait(evicting)
        # An operator that sees the cordon may delete a pod before it can be evicted, which is also the drain's doing.
        change.note_hit(wanted, spared=change.list_untouched(wanted))


def _is_unschedulable(pod: JsonObject) -> bool:
    return (conditions.get(pod, "PodScheduled") or {}).get("reason") == "Unschedulable"


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    """Evict the components' pods from a node. For the target's other pods, only ask whether they could be evicted."""
    usable = placement.list_usable_nodes(bench.observer.nodes.list())
    names = [meta.name(each) for each in usable if not meta.spec(each).get("unschedulable")]
    domains = {name: {name} for name in names if evidence.subject in ("", name)}
    if await _find_blocked_pod(bench, evidence, domains):
        return
    if len(names) < 2:
        raise TooFewNodes("the cluster has only one node")
    groups = [each for each in bench.list_groups(bench.topology.components) if _is_evictable(each.pods[0])]
    if not (node := placement.choose_domain(domains, groups)):
        raise NotCovered(f"a drain of {evidence.subject or 'a node'} would move none of the pods that serve requests")
    evidence.subject = node
    evidence.lost_nodes = [node]
    pods = [pod for group in groups for pod in group.pods]
    target = Target(node, node, lambda pod: meta.uid(pod) in set(map(meta.uid, pods)))
    change = prepare_change(bench, target, next(pod for pod in pods if node_of(pod) == node))
    change.before = pods  # The drain evicts these, and never a dependency's.
    await run_change(bench, evidence, drain_pods, change)
    evidence.text = f"evicted {pluralize(len(evidence.hit), 'pod')}"


async def _find_blocked_pod(bench: Bench, evidence: Evidence, nodes: Collection[str]) -> bool:
    """Look for a pod whose eviction is rejected although all pods are ready, so that no drain could ever finish."""
    owners = bench.application.owners
    pdbs = [selectors.from_label_selector(meta.spec(each).get("selector")) for each in bench.observer.pdbs.list()]
    for pod in bench.application.pods():
        has_pdb = any(each.matches(meta.labels(pod)) for each in pdbs)
        # An operator may lift the block once it sees that the node is cordoned.
        if node_of(pod) not in nodes or not has_pdb or not _is_evictable(pod) or owners.find_custom_owner(pod):
            continue
        deadline_s = bench.now() + PDB_LAG_S
        while (refusal := await evict_pod(owners.client, pod, dry_run=True)) and bench.now() < deadline_s:
            await bench.sleep(RETRY_S)
        if refusal and not bench.application.list_problems():
            evidence.subject = node_of(pod)
            evidence.lost_nodes = [node_of(pod)]
            evidence.fault_s = evidence.healed_s = bench.now()
            evidence.stuck = f"the drain cannot evict {refusal.rstrip('.')}"
            return True
    return False


def _is_evictable(pod: JsonObject) -> bool:
    return meta.controller_of(pod) is not None and not is_exempt_from_drain(pod)


DRAIN: Final = Disturbance(
    Category.CHANGE,
    Scenario(
        "drain",
        "the node must be emptied, and no request may fail",
        Subject.PLACE,
        order=60,
        action=_run_scenario,
        allowers=changes.ALLOWERS,
        judges=changes.JUDGES,
    ),
    Kind("drain", "drain the node of", 10, 25, change=drain_pods, disturbs_nodes=True),
)
