"""Kills the containers of a pod with SIGKILL, as the OOM killer or a crash does."""

import asyncio
from collections.abc import Sequence
from typing import Final

from argosy._faults.engine.account import losses
from argosy._faults.engine.application.groups import list_statuses
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.disturbance import ANY, Disturbance, Kind, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence
from argosy._faults.engine.strike import ActiveFault, Strike
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import join_names

NOTICE_TIMEOUT_S: Final = 120.0


def _find_obstacle(bench: Bench, evidence: Evidence) -> str | None:
    if meta.spec(bench.list_pods(evidence.subject)[0]).get("restartPolicy") != "Always":
        return "its containers would not be restarted"
    return None


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    pod = bench.list_pods(evidence.subject)[0]
    evidence.text = f"killed {meta.name(pod)}"
    evidence.hit = [meta.name(pod)]
    evidence.fault_s = bench.now()
    await _kill(bench, evidence, pod, ())
    # Containers that depend on each other may come back together, but not after only one has died.
    names = _list_lasting_containers(pod)
    if len(names) == 1:
        return
    for name in names:
        if not evidence.has_recovered or not (current := bench.observer.refresh(pod)):
            break
        evidence.text = f"killed {meta.name(pod)}, and then each of its containers alone"
        await _kill(bench, evidence, current, [name])


async def _kill(bench: Bench, evidence: Evidence, pod: JsonObject, containers: Sequence[str]) -> None:
    """Kill some containers of a pod, or all, and wait for the recovery."""
    kill = bench.chaos.pod.kill_container
    await asyncio.to_thread(kill, meta.name(pod), namespace=evidence.namespace, containers=containers)
    bench.application.note_killed([pod])

    def is_noticed() -> bool:
        current = bench.observer.refresh(pod)
        return not current or not conditions.is_true(current, "Ready") or _list_runs(current) != _list_runs(pod)

    if not await bench.wait(is_noticed, NOTICE_TIMEOUT_S):
        evidence.doubt = f"Kubernetes did not notice the death of {meta.name(pod)}"
    evidence.healed_s = evidence.noticed_s = bench.now()
    evidence.has_recovered = await bench.recover(evidence.healed_s)


def _list_lasting_containers(pod: JsonObject) -> list[str]:
    sidecars = (each for each in meta.spec(pod).get("initContainers") or () if each.get("restartPolicy") == "Always")
    return [each["name"] for each in (*sidecars, *meta.spec(pod)["containers"])]


def _list_runs(pod: JsonObject) -> list[object]:
    return [each.get("containerID") for each in list_statuses(pod, with_init=True)]


def _strike(strike: Strike) -> ActiveFault:
    # Deleting the pods at once could run two copies on one volume, which is no fault of the application.
    strike.chaos.pod.kill_container(*strike.victims.names, namespace=strike.namespace)
    return ActiveFault(f"killed {join_names(strike.victims.names)}", killed=strike.victims.pods)


POD_KILL: Final = Disturbance(
    Category.LOSS,
    Scenario(
        "pod-kill",
        "the other replicas must keep serving, and errors must end",
        Subject.WORKLOAD,
        order=50,
        action=_run_scenario,
        allowers=losses.ALLOWERS,
        judges=losses.JUDGES,
        precondition=_find_obstacle,
        is_lasting=lambda topology, workload: topology.find_risk(workload) is not None,
    ),
    Kind("kill", "kill", 0, 12, _strike, is_default=True, later=ANY),
)
