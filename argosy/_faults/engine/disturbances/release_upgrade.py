"""Upgrades the released version under traffic, lets both versions serve together for a while, and rolls back."""

import asyncio
import contextlib
import functools
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._base.tasks import background
from argosy._diagnosis.traffic.scene import group, shorten
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account import changes
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.causes import versions
from argosy._faults.engine.causes.events import explain_changed_secrets
from argosy._faults.engine.changes.change import Change
from argosy._faults.engine.changes.runner import ChangeRunner
from argosy._faults.engine.costs import measure_costs
from argosy._faults.engine.deployer import HOLD_S, Deployer
from argosy._faults.engine.disturbance import Disturbance, Phase, Scenario, Subject
from argosy._faults.engine.disturbances.chart_upgrade import list_changed_secrets, read_secrets, restart_stateless
from argosy._faults.engine.disturbances.rollout import ROLLOUT
from argosy._faults.engine.disturbances.step import run_step
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, Symptom
from argosy._faults.engine.judges.costs import Cost, compare_costs
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.new_lines import watch_logs
from argosy._faults.engine.under_traffic import prepare_change, run_change
from argosy._kube.objects import meta

POLL_S: Final = 1.0
ROLLBACK_RECOVERY_S: Final = 12.0
MAX_REMEASUREMENTS: Final = 3
REREAD_KEYS: Final = 10
"""How many of the latest keys are read again in each poll, so that each version gets some of the other's."""


@dataclass(frozen=True)
class ChangeFacts:
    """What an upgrade or a rollback has shown beside its harm."""

    rejection: str = ""
    """Why the tool that deploys has failed."""
    secrets: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The keys that got other values, by the Secret's name."""
    costs_before: Mapping[str, Cost] = field(default_factory=dict)
    costs_after: Mapping[str, Cost] = field(default_factory=dict)
    untested: Mapping[str, str] = field(default_factory=dict)
    """Why `helm test` has failed before the upgrade, by release."""


async def _end_holds(bench: Bench, holds: Mapping[str, int], since_s: float) -> None:
    """Let each rollout go on at its own pace once its first new pod has served beside the old ones."""
    waiting, client = dict(holds), bench.application.owners.client
    while True:
        await asyncio.sleep(POLL_S)
        for ledger in bench.traffic.ledgers:
            ledger.look_again(bench.now(), REREAD_KEYS)
        new = [each for each in bench.observer.timelines.build(since_s) if (each.created_s or 0.0) >= since_s - 1.0]
        for workload in {each.workload for each in new if each.was_ready(bench.now() - HOLD_S)} & waiting.keys():
            kind, _, name = workload.partition("/")
            patch = {"spec": {"minReadySeconds": waiting.pop(workload) or None}}
            await client.resource("apps", "v1", f"{kind}s").patch(name, patch, namespace=bench.settings.namespace)


@contextlib.asynccontextmanager
async def _mix_versions(bench: Bench, holds: Mapping[str, int]) -> AsyncIterator[None]:
    ending = background.spawn(_end_holds(bench, holds, bench.now()), "end of the holds")
    for ledger in bench.traffic.ledgers:
        ledger.is_strict = True
    try:
        yield
    finally:
        await background.cancel_and_wait(ending)
        for ledger in bench.traffic.ledgers:
            ledger.is_strict = False


async def _deploy(bench: Bench, evidence: Evidence, deployer: Deployer, *, is_back: bool) -> None:
    """Change the version under traffic, and wait until the pods have settled."""
    await deployer.prepare(is_back=is_back)
    change = prepare_change(bench, bench.application.targets[0], bench.application.pods()[0])
    change.timeout_s += bench.settings.recovery_timeout_s + HOLD_S  # A migration shows no progress in the pods.
    what, secrets = "the rollback" if is_back else "the upgrade", await read_secrets(change)

    async def act(change: Change, _runner: ChangeRunner) -> None:
        async with change.journal.others.expect_changes(), _mix_versions(bench, {} if is_back else deployer.holds):
            await run_step(change, what, functools.partial(deployer.deploy, is_back=is_back), is_trusted=True)
            if len(change.list_untouched(change.before)) == len(change.before):
                await restart_stateless(bench)

    await bench.lingering.enter_async_context(watch_logs(bench, evidence))
    outcome = await run_change(bench, evidence, act, change)
    spared = set(map(meta.uid, change.list_untouched(change.before)))
    evidence.hit = [meta.name(each) for each in change.before if meta.uid(each) not in spared]
    evidence.text = f"replaced {pluralize(len(evidence.hit), 'pod')}"
    rejection = " ".join((outcome.problem or "").removeprefix("it failed: ").split()) if outcome.has_failed else ""
    evidence.own = ChangeFacts(rejection, list_changed_secrets(secrets, await read_secrets(change)))
    if rejection:
        evidence.stuck, evidence.doubt = f"{what} failed", None
    elif evidence.stuck:
        evidence.stuck = evidence.stuck.replace("the rollout after the step", what)


async def _upgrade(bench: Bench, evidence: Evidence) -> None:
    deployer = bench.settings.deployer
    assert deployer is not None
    tested = await deployer.test()
    passing = [release for release, problem in tested.items() if not problem]
    before = await measure_costs(bench)
    await _deploy(bench, evidence, deployer, is_back=False)
    evidence.own = replace(evidence.own, untested={name: text for name, text in tested.items() if text})
    evidence.has_recovered = bool(evidence.stuck) or await bench.recover(bench.calm_s)
    if evidence.has_recovered and not evidence.stuck:
        after = await measure_costs(bench)
        # New pods fill their caches at first, so only a cost that stays counts.
        so_far = replace(evidence, targets=bench.topology.targets, dependencies=bench.topology.dependencies)
        for _ in range(MAX_REMEASUREMENTS):
            if not any(compare_costs(so_far, before, after)):
                break
            again = await measure_costs(bench)
            after = {name: each.lower_to(again.get(name, each)) for name, each in after.items()}
        evidence.failed_tests = {name: text for name, text in (await deployer.test(passing)).items() if text}
        evidence.own = replace(evidence.own, costs_before=before, costs_after=after)


async def _roll_back(bench: Bench, evidence: Evidence) -> None:
    assert bench.settings.deployer is not None
    await _deploy(bench, evidence, bench.settings.deployer, is_back=True)
    # Any lost request makes it a risk, so a long wait would add nothing.
    evidence.has_recovered = bool(evidence.stuck) or await bench.recover(bench.calm_s, ROLLBACK_RECOVERY_S)


def _judge_mixing(evidence: Evidence) -> Judgement[Failure]:
    """Say for how long each workload had ready pods of both versions."""
    covered = []
    for workload, pods in group(evidence.pods, lambda each: each.workload).items():
        old = [each.deleted_s for each in pods if each.deleted_s and each.name in evidence.hit]
        new = (each for each in pods if (each.created_s or 0.0) >= evidence.fault_s)
        ready_s = min((at_s for each in new for at_s, is_ready in each.ready if is_ready), default=evidence.ended_s)
        if old and max(old) - ready_s >= HOLD_S / 2:
            covered.append(f"both versions of {shorten(workload)} ran together for {max(old) - ready_s:.0f} s")
    return Judgement(covered=covered)


def _judge_costs(evidence: Evidence) -> Judgement[Failure]:
    facts = evidence.read_own(ChangeFacts)
    return Judgement(risks=list(compare_costs(evidence, facts.costs_before, facts.costs_after)))


def _judge_removals(evidence: Evidence) -> Judgement[Failure]:
    """Warn of what was removed without failing a request. Open connections outlive their Service."""
    is_harmless = bool(evidence.hit) and not any(each.has_failed for each in evidence.list_sent())
    removed = *versions.explain_removed_services(evidence), *versions.explain_dropped_volumes(evidence)
    return Judgement(risks=removed if is_harmless else ())


def _judge_tests(evidence: Evidence) -> Judgement[Failure]:
    untested = evidence.read_own(ChangeFacts).untested.items()
    return Judgement(
        notes=[f"helm test {name} did not count, as it failed before: {text}" for name, text in untested]
    )


def _explain(evidence: Evidence, failure: Failure, usual: list[Cause]) -> list[Cause]:
    facts = evidence.read_own(ChangeFacts)
    if facts.rejection and failure.symptom is Symptom.STUCK:
        advice = "Kubernetes cannot change some fields, such as a selector, and a hook that fails ends an upgrade."
        server = min(
            (one for each in evidence.serving.values() for one in each), default=min(evidence.targets, default="")
        )
        return [Cause("upgrade-is-rejected", server, facts.rejection, advice), *usual]
    own = [*explain_changed_secrets(evidence, facts.secrets), *versions.explain_removed_services(evidence)]
    dropped = list(versions.explain_dropped_volumes(evidence))
    if failure.writes:
        return dropped or list(versions.explain_lost_between(evidence, failure)) or usual
    own += dropped if failure.is_lasting else ()
    # What else the pods have shown follows from these.
    return (own or usual) if failure.requests or evidence.stuck else usual


_SHARED: Final = Scenario(
    "rollback",
    "the released version must work again",
    Subject.RELEASE,
    order=0,
    action=_roll_back,
    allowers=changes.ALLOWERS,
    judges=changes.JUDGES,
    facts=ChangeFacts,
    explain=_explain,
    makes_version=True,
    trial_with=ROLLOUT,
)
RELEASE_UPGRADE: Final = Disturbance(
    Category.STEP,
    replace(
        _SHARED,
        name="upgrade-from-released",
        shown_as="upgrade",
        goal="no request may fail while the released version is upgraded to the new one",
        action=_upgrade,
        judges=(*changes.JUDGES, _judge_mixing, _judge_costs, _judge_removals, _judge_tests),
        then=(Phase(Disturbance(Category.STEP, replace(_SHARED, risk="rollback-fails"))),),
    ),
)
