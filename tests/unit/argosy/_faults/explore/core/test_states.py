"""Tests which steps, objects and fields are compared when the clean runs disagree."""

import pytest
from msgspec.structs import replace

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.names import StableNames
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.states import flatten
from argosy._faults.explore.core.trace import Call, Effect, Step, Trace
from tests.unit.argosy._faults.explore.core.traces import make, ref, trace_of

POD = ref("Pod", "web")


def compare(baseline: Baseline, trace: Trace) -> list[str]:
    return [item.path or item.aspect for item in baseline.compare(1, trace.steps[1].objects, trace)]


def configured(**data: object) -> Trace:
    return trace_of([make("ConfigMap", "web", data=data)])


def test_runs_that_diverge_are_compared_until_then_and_at_their_end() -> None:
    short = trace_of([], [], [make("Pod", "web")])
    long = trace_of([], [], [], [make("Pod", "web")])
    assert Baseline([short, long]).shared_steps == 4
    long.steps[2].target = POD
    baseline = Baseline([short, long])
    assert [baseline.match_step(index, step, short) for index, step in enumerate(short.steps)] == [0, 1, None, None]
    assert [baseline.match_step(1, Step(action), short, is_last=True) for action in ("add", "wait")] == [-1, -1]
    assert [baseline.exists_after(index, POD) for index in (1, 3)] == [False, True]
    assert baseline.list_unstable_objects() == []


def test_a_count_before_the_end_may_be_anything_that_the_clean_runs_span() -> None:
    def pods(count: int) -> Trace:
        return trace_of(
            [make("Pod", f"web-{number}", {"generateName": "web-"}, spec={"a": 1}) for number in range(count)], []
        )

    baseline = Baseline([pods(1), pods(3)])
    assert [compare(baseline, pods(count)) for count in range(5)] == [["count"], [], [], [], ["count"]]


def test_an_object_that_only_the_failed_run_wrote_is_compared_with_its_untouched_state() -> None:
    clean = [replace(configured(a=1, random=number), written=set()) for number in range(2)]
    assert compare(Baseline(clean), configured(a=2, random=7)) == ["data.a"]
    assert Baseline(clean).has_new_objects(configured())
    assert not any(map(Baseline([configured()]).has_new_objects, [configured(), clean[0]]))


def test_random_keys_optional_fields_and_heartbeats_are_not_compared() -> None:
    assert compare(Baseline([configured(a=1, x=1), configured(a=1, y=1)]), configured(a=2, z=1)) == ["data.a"]
    assert compare(Baseline([configured(a=1, x=1), configured(a=1)]), configured(a=1, z=1)) == ["data.z"]
    assert compare(Baseline([replace(configured(a=1, b=1), restless={("configmaps", "data.a")})]), configured()) == [
        "data.b"
    ]


def test_values_that_may_be_equal_by_chance_are_no_copies() -> None:
    for values in (["a", "b"], ["password-1", "password-1", "password-2"]):
        assert compare(Baseline([configured(a=value, b=value) for value in values]), configured(a="x", b="y")) == []


@pytest.mark.parametrize(
    ("verb", "subresource", "found"),
    [("patch", "status", ["status.phase"]), ("get", "status", []), ("patch", "", []), ("create", "token", [])],
)
def test_a_built_in_status_counts_only_if_the_operator_writes_it(verb: str, subresource: str, found: list) -> None:
    clean = trace_of([make("Pod", "web", status={"phase": "Running"})], calls=[Call(1, verb, POD, subresource)])
    assert compare(Baseline([clean]), trace_of([make("Pod", "web")])) == found


def test_an_unfinished_run_gets_no_credit_for_the_effects_of_later_steps() -> None:
    clean = trace_of([], [], [], effects=[Effect("rolled out", step, POD) for step in (2, 3)])
    early = trace_of([], effects=[Effect("rolled out", 1, POD)])
    (found,) = Baseline([clean]).find_extra_effects(early, None)
    assert str(found) == "the operator replaced the pods of Pod default/web once but never in a clean run"
    assert Baseline([clean]).find_extra_effects(early, Point("lag", 1)) == []
    assert Baseline([clean], ["Pod"]).find_extra_effects(early, None) == []
    assert Baseline([clean]).find_extra_effects(replace(early, steps=clean.steps), None) == []


def test_a_varied_scenario_needs_two_runs_to_trust_a_new_name() -> None:
    usual = StableNames([trace_of([make("Pod", "web")])])
    trace = trace_of([make("Pod", "web-metrics")])
    assert [StableNames([trace] * runs, usual).of_name("web-metrics", trace) for runs in (1, 2)] == [
        "web-*",
        "web-metrics",
    ]


def test_list_items_are_keyed_by_name_or_position_and_secrets_are_decoded() -> None:
    obj = make("Secret", "a", data={"a": "w6k=", "b": None}, spec={"args": ["", 1], "env": [{"name": "A"}]})
    assert dict(flatten(obj)) == {
        "data.a": '"é"',
        "data.b": '""',
        "spec.args[0]": '""',
        "spec.args[1]": "1",
        "spec.env[A].name": '"A"',
    }
