"""Runs `helm upgrade` with unchanged inputs, and then rolls out the workloads.

A template that calls `randAlphaNum` or `genCA` gives a Secret new values with each upgrade. That harms only the next
pod to start, so it may go unnoticed until long after the release.
"""

import functools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from argosy._diagnosis.why.rules.phrases import format_list, pluralize
from argosy._faults.engine.account import changes
from argosy._faults.engine.bench import Bench, NotCovered
from argosy._faults.engine.causes.events import explain_changed_secrets
from argosy._faults.engine.changes.change import Change
from argosy._faults.engine.changes.runner import ChangeRunner, StepFailed
from argosy._faults.engine.changes.running import run_command
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.disturbances.rollout import ROLLOUT, prepare_rollout, restart_pods
from argosy._faults.engine.disturbances.step import wait_for_step
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.under_traffic import prepare_change, run_change
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_RELEASE_TYPE: Final = "helm.sh/release.v1"


@dataclass(frozen=True)
class UpgradeFacts:
    """What an upgrade has changed although its inputs were the same."""

    secrets: Mapping[str, Sequence[str]]
    """The keys that got other values, by the Secret's name."""


def list_changed_secrets(before: dict[str, JsonObject], after: dict[str, JsonObject]) -> dict[str, list[str]]:
    """Return the keys whose values differ, by the name of each Secret that exists at both times."""
    changed = {
        name: sorted(
            key for key in before[name].keys() | after[name].keys() if before[name].get(key) != after[name].get(key)
        )
        for name in sorted(before.keys() & after.keys())
    }
    return {name: keys for name, keys in changed.items() if keys}


async def read_secrets(change: Change) -> dict[str, JsonObject]:
    listed = await change.client.secrets.list(namespace=change.owners.namespace)
    return {meta.name(each): each.get("data") or {} for each in listed.items if each.get("type") != _RELEASE_TYPE}


async def restart_stateless(bench: Bench) -> None:
    """Replace the pods that have nothing to lose, so that they start with what an upgrade has changed."""
    for workload in bench.topology.stateless:
        try:
            rollout = await prepare_rollout(bench, workload)
        except NotCovered:  # The scenario `rollout` says why.
            continue
        await restart_pods(rollout)


async def _upgrade(bench: Bench, evidence: Evidence, change: Change, runner: ChangeRunner) -> None:
    before = await read_secrets(change)
    try:
        async with change.journal.others.expect_changes():
            for words in bench.settings.upgrades:
                call = functools.partial(runner.run_outside, functools.partial(run_command, words))
                if problem := await wait_for_step(change, call, 2 * change.timeout_s):
                    raise StepFailed(f"helm upgrade: {problem}")
        evidence.own = UpgradeFacts(list_changed_secrets(before, await read_secrets(change)))
        if not await bench.wait_for_rollouts():
            raise await change.explain_stuck("the rollout after the upgrade")
        await restart_stateless(bench)
    finally:
        change.note_hit(change.before, spared=change.list_untouched(change.before))


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    change = prepare_change(bench, bench.application.targets[0], bench.application.pods()[0])
    evidence.own = UpgradeFacts({})  # Helm may fail before it changes anything.
    await run_change(bench, evidence, functools.partial(_upgrade, bench, evidence), change)
    secrets = ", ".join(f"secret/{name}" for name in _read_changed(evidence)) or "no Secret"
    evidence.text = f"changed {secrets}, and replaced {pluralize(len(evidence.hit), 'pod')}"


def _read_changed(evidence: Evidence) -> Mapping[str, Sequence[str]]:
    return evidence.read_own(UpgradeFacts).secrets


def _note_secrets(evidence: Evidence) -> Judgement[Failure]:
    """Mention the Secrets that have changed, which may harm what the check has not restarted."""
    changed = (f"secret/{name} a new {format_list(keys)}" for name, keys in _read_changed(evidence).items())
    return Judgement(notes=[f"helm upgrade with unchanged inputs gives {each}" for each in changed])


def _explain(evidence: Evidence, _failure: Failure, usual: list[Cause]) -> list[Cause]:
    """Prefer a changed Secret if the application did not recover, because the other causes then follow from it."""
    own = list(explain_changed_secrets(evidence, _read_changed(evidence)))
    return (own or usual) if evidence.stuck or evidence.trouble else (usual or own)


CHART_UPGRADE: Final = Disturbance(
    Category.CHANGE,
    Scenario(
        "upgrade",
        "no request may fail in a Helm upgrade with unchanged inputs, or in the next rollout",
        Subject.APPLICATION,
        order=0,
        action=_run_scenario,
        allowers=changes.ALLOWERS,
        judges=(*changes.JUDGES, _note_secrets),
        precondition=lambda bench, _evidence: None if bench.settings.upgrades else "it needs a chart, passed with -f",
        facts=UpgradeFacts,
        explain=_explain,
        is_lasting=lambda _topology, _subject: True,
        precedes_versions=True,
        trial_with=ROLLOUT,
        has_changed_objects=_read_changed,
    ),
)
