"""Replaces a dependency's pods, in two ways that its clients can tell apart.

In a restart, they see the end of their streams. In a move, the old pods vanish without a word, as in a failover.
"""

import asyncio
import contextlib
import functools
from collections.abc import Sequence
from typing import Final

from argosy._faults.engine.account import outages
from argosy._faults.engine.account.changes import allow_grace_kills
from argosy._faults.engine.application.groups import Group, addresses_of
from argosy._faults.engine.application.patience import measure_start_s
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.bench import Bench, NotCovered
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence, Outage
from argosy._faults.engine.holding import SILENCE, UNUSED, build_options, skip_unused
from argosy._faults.engine.learnt import Lesson
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.kinds.corrupt import list_files
from argosy.deploy.faults.pods.volume_files import find_volumes
from argosy.deploy.nodes import disks
from argosy.deploy.spec.layout import Layout

TEMPORARY_GRACE_S: Final = 10
"""A database may wait for its clients to disconnect, which they cannot while it is cut off."""


async def _restart(bench: Bench, evidence: Evidence) -> None:
    """Delete one pod after another, as a rollout or a drain does."""
    old = await _prepare(bench, evidence)
    for pod in old.pods:
        await bench.delete([pod])
        await _wait_for_end(bench, [pod])
        if not await _wait_for_return(bench, evidence, old):
            return
    evidence.text = f"restarted {', '.join(map(meta.name, old.pods))}"
    await _conclude(bench, evidence)


async def _move(bench: Bench, evidence: Evidence) -> None:
    old = await _prepare(bench, evidence)
    assert evidence.dependency is not None
    if meta.spec(old.pods[0]).get("hostNetwork"):
        raise NotCovered("it has its node's address")
    users = [each.workload for each in bench.list_groups(evidence.dependency.users)]
    options = build_options(bench, old.namespace, users)
    silence = functools.partial(
        bench.chaos.pod.inject, SILENCE, *map(meta.name, old.pods), select_once=True, **options
    )
    async with bench.inject(silence):
        await bench.delete(old.pods, TEMPORARY_GRACE_S if bench.settings.is_temporary else None)
        await _wait_for_end(bench, old.pods)
    if not await _wait_for_return(bench, evidence, old):
        return
    before, after = ({ip for pod in pods for ip in addresses_of(pod)} for pods in (old.pods, _list_ready(bench, old)))
    evidence.text = f"moved from {', '.join(sorted(before))} to {', '.join(sorted(after))}"
    if before == after:
        evidence.doubt = f"{old.workload} returned at the same address"
        return
    await _conclude(bench, evidence)


async def _prepare(bench: Bench, evidence: Evidence) -> Group:
    """Return the pods to replace. Raises NotCovered, above all if that could cost the user data."""
    dependency = evidence.dependency
    assert dependency is not None
    if not dependency.workload:
        raise NotCovered("it runs outside the cluster's pods")
    if (old := bench.observer.find_group(dependency.workload, dependency.namespace)) is None:
        raise NotCovered("it has no pods any more")
    loss = bench.topology.losses.get(dependency.name) or await find_unused_pvc(bench, old)
    if loss and (not bench.settings.is_temporary or dependency.workload.startswith("pod/")):
        remedy = "" if bench.settings.is_temporary else "; check the chart with -f"
        raise NotCovered(f"deleting its pod could lose data, because {loss}{remedy}")
    evidence.data_at_risk = loss
    evidence.hit = [meta.name(pod) for pod in bench.observer.list_pods(bench.topology.list_affected(dependency))]
    await bench.read_facts(evidence)
    evidence.fault_s = bench.now()
    return old


async def _wait_for_end(bench: Bench, pods: Sequence[JsonObject]) -> None:
    await bench.wait(
        lambda: not any(map(bench.observer.refresh, pods)), bench.patience_s(pods), "for its pods to stop"
    )


async def _wait_for_return(bench: Bench, evidence: Evidence, old: Group) -> bool:
    """Wait until the dependency has as many ready pods as before, and add a doubt if it does not get them."""
    timeout_s = (bench.patience_s(old.pods) + measure_start_s(old.pods)) * len(old.pods)
    is_back = await bench.wait(lambda: len(_list_ready(bench, old)) >= len(old.pods), timeout_s, "for its return")
    evidence.healed_s = bench.calm_s = bench.now()
    if not is_back:
        evidence.doubt = f"{old.workload} did not become ready again"
    return is_back


def _list_ready(bench: Bench, old: Group) -> list[JsonObject]:
    group = bench.observer.find_group(old.workload, old.namespace)
    return [pod for pod in (group.pods if group else ()) if conditions.is_true(pod, "Ready")]


async def _conclude(bench: Bench, evidence: Evidence) -> None:
    await bench.read_facts(evidence)
    evidence.has_recovered = await bench.recover(evidence.healed_s)
    is_used = any(each.dependency == evidence.subject for each in evidence.exchanges)
    if evidence.learnt.has(Lesson.UNNEEDED, evidence.subject) and not is_used:
        evidence.gap = UNUSED


async def find_unused_pvc(bench: Bench, group: Group) -> str | None:
    """Say which pod has written nothing to its PVCs, so that it keeps its data elsewhere, if there is one."""
    if not group.has_pvc:
        return None
    for pod in group.pods:
        with contextlib.suppress(FaultError, OSError):  # Only local volumes can be looked into.
            node, roots = await find_volumes(bench.application.owners.client, meta.name(pod), group.namespace)
            if not await asyncio.to_thread(
                list_files, disks.node_data_dir(Layout(bench.settings.cluster), node), roots
            ):
                return f"{meta.name(pod)} has written nothing to its PVC"
    return None


def _is_lasting(topology: Topology, name: str) -> bool:
    return bool(topology.losses.get(name))


RESTART: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "dependency-restarts",
        "no server may restart, and errors must end when it is back",
        Subject.DEPENDENCY,
        order=95,
        action=_restart,
        allowers=(*outages.ALLOWERS, allow_grace_kills),
        judges=outages.JUDGES,
        outage=Outage("was restarting", replaces_pods=True),
        precondition=skip_unused,
        is_lasting=_is_lasting,
    ),
)
MOVE: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "dependency-moves",
        "requests must stop failing and waiting once it is back at a new address",
        Subject.DEPENDENCY,
        order=100,
        action=_move,
        allowers=outages.LENIENT_ALLOWERS,
        judges=outages.JUDGES,
        outage=Outage("was being replaced", replaces_pods=True),
        precondition=skip_unused,
        is_lasting=_is_lasting,
    ),
)
