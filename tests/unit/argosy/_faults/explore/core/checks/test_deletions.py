"""Test which samples are deleted singly, and what may remain of them."""

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.deletions import find_remains, plan_deletions
from argosy._faults.explore.core.checks.history import Expected
from argosy._faults.explore.core.checks.inputs import aim, list_samples
from argosy._faults.explore.core.overview import Kind
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.report import Report
from argosy._faults.explore.core.trace import Call, Edit, Effect, Ref, Trace
from tests.unit.argosy._faults.explore.core.traces import make, ref_of, trace_of

WEB = make("App", "web", spec={"key": "color"})
API = make("App", "api", spec={"key": "size"})


def install(samples: list[dict], *children: dict) -> Trace:
    effects = [Effect("created", 1, ref_of(child)) for child in children]
    trace = trace_of([*samples, *children], calls=[Call(0, "watch", ref_of(WEB))], effects=effects)
    trace.edits = [Edit("create", 1, ref_of(obj), obj) for obj in samples]
    return trace


def table(**data: str) -> dict:
    return make("ConfigMap", "table", data=data)


@pytest.mark.parametrize(
    ("fields", "names"),
    [
        ({}, ["db", "web"]),
        ({"spec": {"serverRef": {"name": "web"}}}, ["db"]),
        ({"spec": {"deletionPolicy": "Retain"}}, ["web"]),
        ({"status": {"phase": "Completed"}}, ["web"]),
    ],
)
def test_a_sample_is_deleted_unless_it_is_needed_or_meant_to_leave_something(fields: dict, names: list) -> None:
    trace = install([WEB, make("App", "db", **fields)])
    assert [point.name for point in plan_deletions(trace, list(list_samples(Baseline([trace]))))] == names


@pytest.mark.parametrize(
    ("before", "after", "without", "found"),
    [
        (table(color="red", size="9"), None, table(size="9"), "still has data.color of App default/web"),
        (table(color="red", size="9"), table(size="9"), table(size="9"), ""),
        (table(hosts="api\nweb"), None, table(hosts="api"), "still has data.hosts"),
        (table(hosts="api web"), table(hosts="api #web"), table(hosts="api"), ""),
        (table(next="3"), None, table(next="2"), ""),
        (make("Service", "front"), None, None, "Service default/front is left behind after App default/web"),
        (make("Service", "front"), None, make("Service", "front"), ""),
        (make("PersistentVolumeClaim", "web"), None, None, ""),
    ],
)
def test_only_what_stems_from_the_deleted_sample_remains(before, after, without, found: str) -> None:
    trace = install([WEB, API], before)
    usual = Baseline([trace])
    reference = Baseline([install([API], *filter(None, [without]))], usual=usual)
    objects = {ref_of(obj): obj for obj in (API, after or before)}
    problems = list(find_remains(objects, trace, trace.edits[0], Expected(usual, 1), Expected(reference, -1)))
    assert [found in problem.detail for problem in problems] == [True] * bool(found)


def test_a_child_remains_although_the_garbage_collector_has_updated_its_owners() -> None:
    leader = make("Pod", "leader")
    owners = [{"name": obj["metadata"]["name"], "uid": obj["metadata"]["uid"]} for obj in (leader, WEB)]
    before, after = (make("Pod", "helper", {"ownerReferences": owners[:count]}) for count in (2, 1))
    trace = install([WEB, leader], before)
    usual = Baseline([trace])
    reference = Expected(Baseline([install([leader])], usual=usual), -1)
    objects = {ref_of(obj): obj for obj in (leader, after)}
    (problem,) = find_remains(objects, trace, trace.edits[0], Expected(usual, 1), reference)
    assert problem.target == ref_of(after)


def test_a_single_deletion_shows_which_kind_fails_to_clean_up() -> None:
    refs = ref_of(WEB), Ref("Db", "dbs.example.com", "default", "db")
    web, db = (aim("deletion", 1, ref) for ref in refs)
    results = {web: "passed", db: "failed", Point("leftover", 2): "failed"}
    kinds = [Kind(ref.kind, ref.resource, True, True) for ref in refs]
    assert [row.cleans_up for row in Report(points=list(results), results=results, kinds=kinds).overview] == [
        True,
        False,
    ]


def test_a_deletion_alone_does_not_show_that_the_selected_faults_were_tested() -> None:
    point = aim("deletion", 1, ref_of(WEB))
    assert Report(points=[point], results={point: "passed"}).verdict == "inconclusive"
    assert Report(points=[point], results={point: "passed"}, is_replay=True).verdict == "passed"
