"""Test which samples and placeholders the trial runs keep."""

import asyncio
from collections.abc import Callable

import pytest

from argosy._faults.explore.core.findings import Failure
from argosy._faults.explore.core.trace import Call, Effect, Ref, Step, Trace
from argosy._faults.explore.run.job import Outcome
from argosy._faults.explore.selection import MAX_ADDED_PODS, MAX_TRIAL_RUNS, Selection
from argosy._faults.explore.settings import Action, Settings, identify

Operator = Callable[[set[str], Outcome], None]


def build(kind: str) -> dict:
    return {"kind": kind, "metadata": {"namespace": "default", "name": f"my-{kind.lower()}"}}


def refer(kind: str) -> Ref:
    return Ref(kind, f"{kind.lower()}s", "default", f"my-{kind.lower()}")


def list_kinds(actions: list[Action]) -> list[str]:
    return [obj["kind"] for action in actions for _, obj in action.objects]


def choose(operator: Operator, own: str, tentative: str = "", named: str = "") -> tuple[Settings, str, int]:
    """Return the chosen settings, the notes and the number of runs. `operator` is told which kinds exist."""
    samples = [("", build(kind)) for kind in f"{own} {tentative}".split()]
    settings = Settings(
        actions=[Action("apply", "the samples", samples)],
        creating_steps=1,
        setup=[Action("create", "placeholders", [("", build(kind)) for kind in named.split()])],
        tentative=[identify(build(kind)) for kind in tentative.split()],
        placeholders=[(identify(build(kind)), identify(samples[0][1])) for kind in named.split()],
    )
    notes: list[str] = []
    runs = []

    async def run(tried: Settings) -> Outcome:
        kinds = set(list_kinds([*tried.setup, *tried.actions]))
        calls = [Call(0, "watch", refer(kind)) for kind in kinds - {"Foreign"}]
        runs.append(Outcome(trace=Trace([Step("start"), Step("apply")], calls)))
        operator(kinds, runs[-1])
        return runs[-1]

    return asyncio.run(Selection(settings, run, notes.append).choose()), " ".join(notes), len(runs)


def test_only_working_samples_of_kinds_that_users_create_are_added() -> None:
    def operator(kinds: set[str], outcome: Outcome) -> None:
        outcome.trace.effects.append(Effect("created", 1, refer("Member")))
        outcome.trace.logged_problems += [(1, "ERROR the repository's own sample fails")]
        outcome.trace.logged_problems += [(1, "ERROR my-backup lacks a bucket")] * ("Backup" in kinds)
        outcome.trace.logged_problems += [(1, "ERROR something anonymous")] * ("Rule" in kinds)

    settings, notes, _ = choose(operator, "App", "Member Backup User Rule Foreign")
    assert list_kinds(settings.actions) == ["App", "User"]
    for reason in ("itself creates", "lacks a bucket", "something anonymous", "never reads"):
        assert reason in notes


def test_a_sample_that_crashes_the_operator_is_set_aside_even_if_it_is_the_projects_own() -> None:
    def operator(kinds: set[str], outcome: Outcome) -> None:
        outcome.failure = Failure("exit", 1, detail="the operator exits with code 2") if "Db" in kinds else None
        outcome.trace.logged_problems += [(1, "panic: nil map")] * ("User" in kinds)

    settings, _, _ = choose(operator, "App Db", "User Rule")
    assert list_kinds(settings.actions) == ["App", "Rule"]
    assert [obj["kind"] for obj in settings.crashing] == ["Db", "User"]


@pytest.mark.parametrize(("error", "spec", "steps"), [("not found", "plain", 2), ("nil map", "cloud", 3)])
def test_a_sample_that_lacks_something_is_replaced_but_not_one_with_a_bug(error: str, spec: str, steps: int) -> None:
    cloud, changed, remote, plain = (
        build("App") | {"spec": name} for name in ("cloud", "changed", "remote", "plain")
    )
    actions = [Action("apply", "", [("", obj)]) for obj in (cloud, changed, cloud)]
    settings = Settings(actions=actions, creating_steps=1, alternatives=[("a.yaml", remote), ("b.yaml", plain)])

    async def run(tried: Settings) -> Outcome:
        app = tried.actions[0].objects[0][1]
        errors = [f"ERROR my-app: {error}"] * (app != plain)
        return Outcome(
            trace=Trace([Step("start"), Step("apply", objects=[(refer("App"), app)])], lasting_errors=errors)
        )

    chosen = asyncio.run(Selection(settings, run, print).choose()).actions
    assert (len(chosen), chosen[0].objects[0][1]["spec"], chosen[-1].objects[0][1]["spec"]) == (steps, spec, spec)


def test_the_trial_runs_are_limited() -> None:
    def operator(kinds: set[str], outcome: Outcome) -> None:
        outcome.trace.logged_problems += [(1, "ERROR something anonymous")] * (len(kinds) > 1)

    settings, notes, runs = choose(operator, "App", " ".join(f"Kind{number}" for number in range(20)))
    assert (list_kinds(settings.actions), runs, notes.count("is left out")) == (["App"], MAX_TRIAL_RUNS, 20)


def test_what_the_operator_creates_gets_no_placeholder() -> None:
    def operator(kinds: set[str], outcome: Outcome) -> None:
        if "ConfigMap" not in kinds:
            outcome.trace.logged_errors.append('ERROR ConfigMap "my-configmap" not found')
        elif "Secret" not in kinds:
            outcome.trace.effects.append(Effect("created", 1, refer("Secret")))

    assert list_kinds(choose(operator, "App", named="Secret ConfigMap")[0].setup) == ["ConfigMap"]


def test_a_placeholder_whose_content_is_rejected_is_withdrawn() -> None:
    def operator(kinds: set[str], outcome: Outcome) -> None:
        outcome.trace.logged_problems += [(1, "ERROR cannot parse the certificate")] * ("Secret" in kinds)

    settings, notes, _ = choose(operator, "App", named="Secret")
    assert list_kinds(settings.setup) == []
    assert "--setup" in notes


def test_the_samples_with_the_most_pods_are_left_out() -> None:
    def operator(kinds: set[str], outcome: Outcome) -> None:
        objects = outcome.trace.steps[-1].objects
        for kind in kinds:
            objects.append((refer(kind), {"metadata": {"uid": kind}}))
            for number in range({"App": 20, "Large": MAX_ADDED_PODS, "Small": 1}[kind]):
                pod = {"metadata": {"uid": f"{kind}{number}", "ownerReferences": [{"uid": kind}]}}
                objects.append((Ref("Pod", "pods", "default", f"{kind}{number}"), pod))

    assert list_kinds(choose(operator, "App", "Large Small")[0].actions) == ["App", "Small"]
