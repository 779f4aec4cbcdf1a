"""Runs a change as a scenario of a check, while endpoints are removed as late as in a real cluster."""

import functools
from typing import Final

from argosy._faults.engine.bench import FAULT_EXPIRY_S, Bench, measure_grace_s
from argosy._faults.engine.changes.change import Change
from argosy._faults.engine.changes.runner import ChangeAction, Outcome
from argosy._faults.engine.evidence import Evidence
from argosy._faults.engine.interrupt import Interrupted
from argosy._faults.engine.stopping_pods import reach_stopping_pods
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.targets.pods import Target

ENDPOINT_DELAY_S: Final = 2.0
ALL_PODS: Final = "!argosy.dev/no-such-label"
"""A selector that also matches the pods that the user's step adds."""
AFTERMATH_S: Final = ENDPOINT_DELAY_S + 1.5
"""How long after a change the requests go on, so that they reach its last new pod."""


def prepare_change(bench: Bench, target: Target, pod: JsonObject) -> Change:
    """Return a change to a target that begins with one of its pods."""
    timeout_s = bench.patience_s(bench.application.pods())
    change = Change(bench.application, target, pod, timeout_s, cluster=bench.settings.cluster)
    change.grace_s = measure_grace_s(bench.application.pods())
    change.is_stopped = bench.stop.is_set
    change.takes_back_unfinished = True
    change.suggests_commands = not bench.settings.is_temporary
    return change


async def run_change(bench: Bench, evidence: Evidence, action: ChangeAction, change: Change) -> Outcome:
    """Run a change, and add its times and its outcome to the evidence. Raises Interrupted or FaultError."""
    delay = functools.partial(
        bench.chaos.pod.endpoint_delay,
        ALL_PODS,
        delay_ms=ENDPOINT_DELAY_S * 1000,
        removals_only=True,  # Publishing a new pod late would give it the time that a readiness probe should.
        namespace=bench.settings.namespace,
        must_hit=False,
        for_s=4 * FAULT_EXPIRY_S,
    )
    title = f"{evidence.kind} {evidence.subject}".rstrip()  # That of a step has its command.
    change.on_wait = functools.partial(bench.progress.show, f"  waiting for {title} to finish")
    evidence.endpoint_delay_s = ENDPOINT_DELAY_S
    await bench.read_facts(evidence)
    async with bench.inject(delay), reach_stopping_pods(bench, ENDPOINT_DELAY_S):
        evidence.fault_s = bench.now()
        outcome = await bench.changes.run(action, change)
        if bench.stop.is_set():
            raise Interrupted
        evidence.healed_s = bench.calm_s = bench.now()
        evidence.hit = change.hit
        evidence.doubt = outcome.problem
        if outcome.finding:
            evidence.stuck, evidence.diagnosis = str(outcome.finding), outcome.finding.explanation
        await bench.sleep(AFTERMATH_S)
    return outcome
