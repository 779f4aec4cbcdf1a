"""Tests which spec changes, restarts and writes of other actors the clean runs lead to."""

import pytest
from msgspec.structs import replace

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.inputs import aim, find_input, list_samples, merge_steps
from argosy._faults.explore.core.checks.planning import plan_checks, split_point
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.trace import Call, Edit, Effect, Ref, Trace
from tests.unit.argosy._faults.explore.core.traces import make, ref, ref_of, trace_of

APP = make("App", "web", spec={"size": 1})
WEB = ref_of(APP)
DELETING = {"deletionTimestamp": "2026-01-01T00:00:00Z"}
RUNNING = {"spec": {"restartPolicy": "Always"}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}


def child(kind: str, name: str, owner: dict = APP, **fields: object) -> dict:
    return make(kind, name, {"ownerReferences": [{"uid": owner["metadata"]["uid"], "controller": True}]}, **fields)


def with_metadata(obj: dict, metadata: dict) -> dict:
    return obj | {"metadata": obj["metadata"] | metadata}


def install(*children: dict, app: dict = APP, others: tuple = (), step: int = 1) -> Trace:
    """Return a run of five steps. In `step`, the scenario creates the App and the operator creates the children."""
    trace = trace_of(*([app, *children, *others] if number >= step else [] for number in range(1, 6)))
    trace.edits = [Edit("create", step, WEB, app)]
    trace.calls = [Call(step, "patch", WEB, "status", is_change=True)]
    trace.effects = [Effect("created", step, ref_of(obj)) for obj in children]
    return trace


def plan(trace: Trace, fault: str, *ignored: str) -> list[Point]:
    return [point for point in plan_checks(Baseline([trace], ignored), has_upgrade=True) if point.fault == fault]


def resize(step: int, size: int) -> Edit:
    return Edit("update", step, WEB, {"spec": {"size": size}})


def test_a_lone_resource_gets_spec_changes_and_a_restart() -> None:
    assert list(plan_checks(Baseline([install()]), has_upgrade=False)) == [
        *(aim("spec-change", 1, WEB, "spec/size", value) for value in ("", "2", "0")),
        aim("bad-value", 1, WEB, "spec/size", "-1"),
        aim("deletion", 1, WEB),
        Point("restart", 1),
    ]


def test_upgrades_follow_the_steps_in_which_the_operator_changes_something() -> None:
    trace = install()
    trace.calls += [Call(step, "patch", WEB, is_change=step != 2) for step in (0, 2, 5, 6, 7)]
    assert plan(trace, "upgrade") == [Point("upgrade", 1), Point("upgrade", 5)]


@pytest.mark.parametrize("step", [1, 3, 4])
def test_a_leader_loses_its_lease_before_its_first_work(step: int) -> None:
    trace = install(step=step)
    trace.calls.append(Call(5, "patch", WEB, is_change=True))
    trace.edits.append(Edit("delete", 5, WEB, {}))
    assert plan(trace, "lost-lease") == []
    trace.leader_leases = {"default/leader"}
    assert plan(trace, "lost-lease") == [Point("lost-lease", step - 1)]
    trace.steps[step].is_start = True
    assert plan(trace, "lost-lease") == []


def test_a_sample_is_complete_after_the_steps_that_only_create() -> None:
    secret = make("Secret", "key")
    trace = install(others=(secret,))
    trace.calls.append(Call(1, "get", ref_of(secret)))
    trace.edits += [*(Edit("create", step, ref_of(secret), secret) for step in (2, 3, 4)), resize(4, 2)]
    trace.edits.append(Edit("create", 5, WEB, APP))
    assert list(list_samples(Baseline([trace]))) == [(WEB, APP, 1, 3)]
    trace.steps[3].is_start = True
    assert list(list_samples(Baseline([trace]))) == [(WEB, APP, 1, 2)]
    assert list(list_samples(Baseline([trace, replace(trace, steps=trace.steps[:2])]))) == [(WEB, APP, 1, 1)]


def test_what_is_unused_too_early_or_gone_in_a_clean_run_is_no_sample() -> None:
    for traces in ([replace(install(), calls=[])], [install(step=0)], [install(), trace_of([])]):
        assert list(list_samples(Baseline(traces))) == []


def test_an_input_includes_the_later_edits_until_its_deletion() -> None:
    trace = install()
    trace.edits += [Edit("create", 1, ref("App", name), {}) for name in "az"]
    trace.edits += [resize(2, 7), Edit("other", 3, WEB, {}), Edit("delete", 4, WEB, {}), resize(5, 8)]
    found = [find_input(trace, aim("update", step, WEB)) for step in range(6)]
    assert [edit and edit.content["spec"]["size"] for edit in found] == [None, 1, 7, 7, None, None]


def test_steps_do_not_merge_across_a_start_a_subresource_or_an_unknown_object() -> None:
    trace = install()
    trace.steps[3].is_start = True
    spans = [(first, last) for first in range(7) for last in range(7) if merge_steps(trace, first, last) is not None]
    assert spans == [(1, 1), (1, 2), (2, 2), (4, 4), (4, 5), (5, 5)]
    assert merge_steps(replace(trace, edits=[Edit("other", 2, WEB, {})]), 2, 2) is None
    assert merge_steps(replace(trace, edits=[resize(1, 2)]), 1, 1) is None


def test_merged_updates_keep_their_removals() -> None:
    specs = [{"a": None, "b": {"c": 1}, "d": 1}, {"b": None, "d": {"e": 2}}]
    trace = replace(install(), edits=[Edit("update", 2, WEB, {"spec": spec}) for spec in specs])
    assert merge_steps(trace, 2, 2) == [Edit("update", 2, WEB, {"spec": {"a": None, "b": None, "d": {"e": 2}}})]


def test_the_scenarios_spec_updates_are_checked_and_split_into_fields() -> None:
    trace = install()
    trace.edits += [resize(2, 2), Edit("update", 3, WEB, {"metadata": {"labels": {"a": "b"}}}), resize(4, 3)]
    trace.edits += [Edit("update", 5, WEB, {"spec": {"paused": True}}), resize(6, 4)]
    assert plan(trace, "update") == [aim("update", 2, WEB), aim("update", 4, WEB)]
    assert split_point(trace, aim("update", 2, WEB)) == [aim("spec-change", 1, WEB, "spec/size", "2")]
    assert split_point(trace, aim("update", 4, WEB)) == [aim("spec-change", 3, WEB, "spec/size", "3")]
    assert split_point(trace, aim("update", 1, WEB)) == []


def test_finished_work_is_not_changed() -> None:
    trace = install(app=APP | {"status": {"phase": "Completed"}})
    trace.edits.append(resize(2, 2))
    assert plan(trace, "update") == plan(trace, "spec-change") == []


def test_changes_follow_the_schema_of_the_samples_own_kind_and_version() -> None:
    def version(name: str, value: int) -> dict:
        spec = {"required": ["size"], "properties": {"size": {"enum": [1, value]}}}
        return {"name": name, "schema": {"openAPIV3Schema": {"properties": {"spec": spec}}}}

    versions = {
        "a.io": [version("v1", 5)],
        "z.io": [version("v1", 6)],
        WEB.resource: [version("v2", 7), version("v1", 8)],
    }
    crds = tuple(make("CustomResourceDefinition", name, spec={"versions": versions[name]}) for name in versions)
    assert [point.value for point in plan(install(others=crds), "spec-change")] == ["8"]


def test_each_field_is_changed_on_one_sample_and_their_number_is_limited() -> None:
    large = make("App", "large", spec={"size": 1} | {f"x{number}": 1 for number in range(50)})
    trace = install(others=(large,))
    trace.edits.append(Edit("create", 1, ref_of(large), large))
    assert [point.name for point in plan(trace, "spec-change")] == ["web"] * 3 + ["large"] * 80
    assert [point.name for point in plan(trace, "bad-value")] == ["web"] + ["large"] * 12
    assert {point.name for point in plan(trace, "spec-change") if point.field == "spec/size"} == {"web"}


def test_only_replaceable_children_of_a_custom_resource_are_deleted() -> None:
    service = child("Service", "web")
    spared = [child("Job", "once"), child("PersistentVolumeClaim", "data"), make("Secret", "unowned")]
    spared += [child("Secret", "indirect", service), with_metadata(child("Secret", "leaving"), DELETING)]
    trace = install(
        service, *spared, *(child("ConfigMap", name) for name in "dcba"), others=(child("Secret", "users"),)
    )
    assert [point.name for point in plan(trace, "child-deleted")] == ["a", "b", "c", "web"]
    assert plan(trace, "child-deleted", "ConfigMap") == [aim("child-deleted", 1, ref_of(service))]
    assert plan(trace, "foreign-label") == [Point("foreign-label", 1)]
    trace.effects = [Effect("created", 3, ref_of(service)), Effect("rolled out", 1, ref("Secret", "users"))]
    assert plan(trace, "child-deleted") == [aim("child-deleted", 3, ref_of(service))]


@pytest.mark.parametrize(
    ("app", "count"),
    [
        (APP | {"spec": {"paused": False, "metrics": True}}, 1),
        (APP | {"spec": None}, 1),
        (APP | {"spec": {"paused": True}}, 0),
        (APP | {"status": {"phase": "Done"}}, 0),
        (APP | {"status": {"phase": "Failed"}}, 0),
        (with_metadata(APP, DELETING), 0),
    ],
)
def test_only_a_maintained_resource_must_repair_its_children(app: dict, count: int) -> None:
    assert len(plan(install(child("Service", "web"), app=app), "child-deleted")) == count


@pytest.mark.parametrize(
    ("kind", "fields", "edited"),
    [
        ("ConfigMap", {"data": {"b": "1", "a": "2"}}, ["data/a"]),
        ("ConfigMap", {"data": {"a": "1"}, "immutable": True}, []),
        ("ConfigMap", {}, []),
        ("Secret", {"data": {"a": "YQ=="}, "type": "kubernetes.io/tls"}, []),
        ("Service", {"spec": {"selector": {"app": "web"}}}, ["spec/selector/app"]),
        ("Service", {"spec": {}}, []),
        ("Monitor", {"spec": {"selector": {"app": "web"}}}, []),
        ("Widget", {"spec": {"selector": {"app": "web"}}, "data": {"a": "1"}}, []),
    ],
)
def test_a_child_is_edited_where_only_the_operator_should_write(kind: str, fields: dict, edited: list) -> None:
    assert [point.field for point in plan(install(child(kind, "web", **fields)), "child-edited")] == edited


def test_one_ready_pod_of_each_managed_workload_fails() -> None:
    workloads = [child("Deployment", name) for name in "wxyz"]
    replica_set = child("ReplicaSet", "w", workloads[0])
    pods = [child("Pod", "w-2", replica_set, **RUNNING), child("Pod", "w-1", replica_set, **RUNNING)]
    pods += [child("Pod", owner["metadata"]["name"], owner, **RUNNING) for owner in workloads[1:]]
    pods += [make("Pod", "foreign", **RUNNING), child("Pod", "unready", replica_set, spec=RUNNING["spec"])]
    trace = install(*workloads, others=(replica_set, *pods))
    assert [point.name for point in plan(trace, "pod-failed")] == ["w-1", "x", "y"]


def test_deletions_are_disturbed_only_behind_a_finalizer() -> None:
    trace = install(app=with_metadata(APP, {"finalizers": ["example.com/a"]}), step=4)
    everywhere = Ref("App", WEB.resource, "", "")
    trace.calls += [Call(0, "watch", ref("App", "")), Call(0, "list", everywhere)]
    assert plan(trace, "foreign-finalizer") == [aim("foreign-finalizer", 4, WEB)]
    assert plan(trace, "namespace-deleted") == []
    trace.calls.append(Call(0, "watch", everywhere))
    assert plan(trace, "namespace-deleted") == [replace(aim("namespace-deleted", 3, WEB), until=4)]


def test_an_update_that_finishes_the_work_is_still_checked() -> None:
    trace = install()
    trace.edits.append(resize(2, 2))
    trace.steps[2].objects = [(WEB, APP | {"status": {"phase": "Completed"}})]
    assert plan(trace, "update") == [aim("update", 2, WEB)]
