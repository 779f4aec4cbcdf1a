"""Replaces one pod of each workload that uses a dependency, while that refuses connections."""

from collections.abc import Callable, Sequence
from typing import Final

from argosy._faults.engine.account import outages
from argosy._faults.engine.application.patience import measure_probe_s
from argosy._faults.engine.bench import FAULT_EXPIRY_S, Bench, NotCovered
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Dependency, Evidence, Outage
from argosy._faults.engine.holding import LEAST_OUTAGE_S, REFUSAL_S, REFUSE, choose_length_s, prepare_faults
from argosy._faults.engine.judges.readiness import judge_readiness_at_start
from argosy._faults.engine.judges.recovery import describe_recovery
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    dependency = evidence.dependency
    assert dependency is not None
    # The only pod of a backend stays, because it might take data with it that later scenarios need.
    backends = {each.workload for each in bench.topology.dependencies}
    replaceable = {*bench.topology.components, *(set(bench.topology.others) - backends)}
    groups = bench.list_groups(set(dependency.users) & replaceable)
    if not (groups := [each for each in groups if meta.controller_of(each.pods[0])]):
        raise NotCovered("no workload whose pods may be replaced connects to it")
    known = {meta.uid(pod) for each in groups for pod in each.pods}
    old = [each.pods[-1] for each in groups]
    workloads = [each.workload for each in groups]

    def list_new() -> list[JsonObject]:
        return [pod for pod in bench.observer.list_pods(workloads) if meta.uid(pod) not in known]

    await bench.read_facts(evidence)
    evidence.fault_s = bench.now()
    async with bench.inject(*prepare_faults(bench, dependency, REFUSE)):
        await bench.delete(old)
        if not await bench.wait(
            lambda: sum(map(_has_started, list_new())) >= len(old), bench.patience_s(old), "for the new pods to start"
        ):
            evidence.doubt = f"no new pod started: {bench.describe_trouble()}"
        evidence.hit = sorted(map(meta.name, list_new()))
        if not evidence.doubt and not await _wait_for_attempts(bench, evidence, dependency, list_new):
            evidence.gap = "the new pods did not try to connect to it"
        await bench.read_facts(evidence)
        evidence.healed_s = bench.now()
    evidence.text = f"started {', '.join(evidence.hit)} while it refused connections"
    if not evidence.doubt:
        evidence.has_recovered = await bench.recover(
            bench.now(), bench.settings.recovery_timeout_s + _measure_restart_s(old)
        )
    await bench.read_facts(evidence)


async def _wait_for_attempts(
    bench: Bench, evidence: Evidence, dependency: Dependency, list_new: Callable[[], list[JsonObject]]
) -> bool:
    """Let new pods find their dependency down, which a slow program does late. Return whether any may have."""
    deadline_s = bench.now() + bench.settings.recovery_timeout_s
    while bench.now() < deadline_s:
        await bench.sleep(1.0, "for the new pods to connect")
        found = (await bench.observer.read_facts(list_new())).values()
        is_unknown = any("connections" in each.lacking for each in found)
        if is_unknown or any(one.port in dependency.ports for each in found for one in each.failing_connections()):
            margin_s = LEAST_OUTAGE_S if is_unknown else 0.0
            await bench.sleep(margin_s + choose_length_s(bench, evidence, REFUSAL_S), "while the fault lasts")
            return True
        if all(conditions.is_true(pod, "Ready") for pod in list_new()):  # Requests will now make them try.
            deadline_s = min(deadline_s, bench.now() + LEAST_OUTAGE_S)
    return False


def _has_started(pod: JsonObject) -> bool:
    status = meta.status(pod)
    statuses = (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
    return any(each.get("containerID") for each in statuses)


def _measure_restart_s(pods: Sequence[JsonObject]) -> float:
    """Return how long Kubernetes may leave a container that did not start properly before it restarts it."""
    probes = [
        probe
        for pod in pods
        for container in meta.spec(pod)["containers"]
        if (probe := container.get("startupProbe") or container.get("livenessProbe"))
    ]
    return min(FAULT_EXPIRY_S / 3, max(map(measure_probe_s, probes), default=0.0))


COLD_START: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "start-without-dependency",
        "a pod that starts without it must serve once it is back",
        Subject.DEPENDENCY,
        order=90,
        action=_run_scenario,
        allowers=outages.LENIENT_ALLOWERS,
        judges=(describe_recovery, judge_readiness_at_start),
        outage=Outage("was down", starts_pods=True),
    ),
)
