"""Tests where the checks draw the line between an operator's mistake and what it may do."""

import pytest
from msgspec.structs import replace

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks import clean_run
from argosy._faults.explore.core.checks.harm import find_harm
from argosy._faults.explore.core.checks.history import Expected, find_unapplied, is_refused, is_workable
from argosy._faults.explore.core.trace import Call, Edit, Effect
from tests.unit.argosy._faults.explore.core.traces import make, ref, ref_of, trace_of

APP = ref("App", "web")
REJECTED = Call(1, "patch", APP, code=422, message="wrong")


def pod(name: str, policy: str = "Always", **metadata: object) -> dict:
    return make("Pod", name, metadata, spec={"restartPolicy": policy})


def app(**fields: object) -> dict:
    return make("App", "web", **fields)


def expect(*objects: dict, calls: tuple = ()) -> Expected:
    return Expected(Baseline([trace_of(objects, calls=calls)]), 1)


def unapplied(old: list, wanted: list, actual: list) -> list[str]:
    trace = replace(trace_of(actual), edits=[Edit("create", 1, APP, {})])
    found = find_unapplied(dict(trace.steps[1].objects), trace, expect(*wanted), expect(*old))
    return [item.path or item.target.name for item in found]


@pytest.mark.parametrize(
    ("old", "wanted", "found"),
    [
        ([pod("a")], [pod("b")], []),
        ([pod("a")], [pod("b"), make("Service", "c"), make("ConfigMap", "d")], ["d", "c"]),
        ([pod("a"), pod("b")], [pod("a")], ["b"]),
        ([pod("a")], [pod("a"), pod("b")], ["b"]),
        ([pod("a", "Never")], [], []),
        ([], [pod("a", "OnFailure")], []),
        ([pod("a", labels={"v": "1"})], [pod("a", labels={"v": "2"})], []),
        ([make("Service", "a", {"labels": {"v": "1"}})], [make("Service", "a")], ["metadata.labels.v"]),
        ([make("Service", "a-v1")], [], ["a-v1"]),
        ([make("Service", "a", spec={"clusterIP": "None"})], [make("Service", "a")], []),
        ([make("PersistentVolumeClaim", "a", spec={"size": 1})], [make("PersistentVolumeClaim", "a")], []),
        ([app(spec={"defaulted": 1})], [app(), pod("a")], []),
        ([app()], [app(metadata={"finalizers": ["a"]})], ["metadata.finalizers[]"]),
        ([app(metadata={"finalizers": ["a"]})], [app()], []),
        ([app(status={"phase": "Failed"})], [app(status={"phase": "Pending"})], []),
        ([app(status={"members": ["a"], "extra": 1})], [app(status={"members": ["b"]})], []),
    ],
)
def test_what_an_update_leaves_unchanged_counts_unless_it_may_stay(old: list, wanted: list, found: list) -> None:
    assert unapplied(old, wanted, old) == found


def test_an_object_of_neither_spec_belongs_to_the_transition() -> None:
    assert unapplied([], [], [make("Service", "migration")]) == []


@pytest.mark.parametrize(
    ("owner", "found"), [("StatefulSet", ["c", "d"]), ("ReplicaSet", ["status.size", "c", "b", "d"])]
)
def test_a_stuck_stateful_set_excuses_only_pods_and_status(owner: str, found: list) -> None:
    unready = pod("a", ownerReferences=[{"kind": owner, "controller": True}])
    old = [app(status={"size": 1}), unready]
    wanted = [app(status={"size": 2}), unready, pod("b"), make("ConfigMap", "c"), make("Service", "d")]
    assert unapplied(old, wanted, old) == found


def test_only_new_trouble_makes_a_spec_unworkable() -> None:
    pending = app(status={"phase": "Pending"})
    ready = app(status={"phase": "Ready"})
    rejected = expect(ready, calls=(REJECTED,))
    assert is_workable(APP, expect(pending), expect(pending)) and is_workable(APP, expect(ready), expect(pending))
    assert is_workable(APP, rejected, rejected) and is_workable(APP, expect(ready), rejected)
    assert not is_workable(APP, rejected, expect(ready, calls=(replace(REJECTED, step=2),)))
    assert not is_workable(APP, expect(), expect(ready)) and not is_workable(APP, expect(app()), expect(ready))
    assert not is_refused({}, {"status": "immutable"})
    noisy = expect(app(), pod("more"))
    noisy.runs.traces[0].logged_errors = ["ERROR conflict"]
    assert is_workable(APP, noisy, expect(app(spec={"a": 1}))) and is_workable(APP, expect(app()), noisy)


def test_an_upgrade_may_replace_its_own_objects_but_no_input_volume_or_service() -> None:
    kinds = ("App", "ConfigMap", "PersistentVolumeClaim", "Service", "ServiceAccount")
    leaving = make("Namespace", "old", {"deletionTimestamp": "now"})
    trace = replace(trace_of([leaving, *(make(kind, "web") for kind in kinds)]), edits=[Edit("create", 1, APP, {})])

    def harmed(after: list[dict], *ignored: str) -> list[str]:
        found = find_harm(
            dict(trace.steps[1].objects), {ref_of(obj): obj for obj in after}, Baseline([trace], ignored), trace
        )
        return [problem.detail.replace(" default/web", "") for problem in found]

    replaced = [make(kind, "web") for kind in kinds]
    assert harmed([]) == ["App is deleted", "PersistentVolumeClaim is deleted"]
    assert harmed(replaced, "App", "PersistentVolumeClaim") == ["Service is deleted and created again"]
    trace.steps[0].objects = trace.steps[1].objects
    assert harmed(replaced) == ["PersistentVolumeClaim is deleted and created again"]


def test_only_permanent_errors_are_rejections_until_the_same_request_succeeds() -> None:
    calls = [replace(REJECTED, code=code) for code in range(400, 505)]
    assert [call.code for call in clean_run.list_rejections(calls)] == [400, 403, 405, 413, 415, 422]
    assert clean_run.list_rejections([REJECTED, Call(1, "patch", APP)]) == []
    others = [Call(1, "create", APP), Call(1, "update", APP), Call(1, "patch", APP, "status", is_change=True)]
    assert clean_run.list_rejections([REJECTED, *others, Call(1, "patch", APP, code=400)]) == [REJECTED]


@pytest.mark.parametrize(
    ("call", "phase", "count"),
    [
        (REJECTED, "Ready", 1),
        (REJECTED, "Invalid", 0),
        (replace(REJECTED, verb="get"), "Ready", 0),
        (replace(REJECTED, code=403), "Ready", 0),
        (replace(REJECTED, code=403, step=2), "Ready", 1),
        (replace(REJECTED, code=400), "Ready", 1),
        (replace(REJECTED, verb="create"), "Ready", 0),
        (replace(REJECTED, verb="create", code=403, step=0), "Ready", 1),
        (replace(REJECTED, verb="create", subresource="scale"), "Ready", 1),
    ],
)
def test_a_rejected_write_counts_unless_it_is_reported_or_later_permitted(call: Call, phase: str, count: int) -> None:
    trace = trace_of(calls=[call, Call(2, "patch", APP)])
    found = clean_run.find_rejections(trace, [call], {APP: app(status={"phase": phase})})
    detail = f"the operator's request to {call.verb} App default/web is rejected with {call.code}: wrong"
    assert [problem.detail for problem in found] == [detail] * count


def test_a_write_loop_takes_eight_changes_in_one_step() -> None:
    calls = [Call(step, "patch", APP, is_change=True) for step in [1] * 7 + [2] * 7 + [3] * 8]
    trace = trace_of(*[[app(status={"phase": "Failed"})]] * 3, calls=[Call(1, "get", APP), *calls])
    points = clean_run.plan_clean_points(Baseline([replace(trace, is_polling=True)]), has_assertions=True)
    assert [(point.fault, point.step) for point in points] == [("write-loop", 3)]


@pytest.mark.parametrize(
    ("names", "end"),
    [
        ("ab", "b (it has not started)."),
        ("abc", "c (it has not started)."),
        ("abcdefgh", "c (it has not started) and 5 more."),
    ],
)
def test_a_doubt_names_a_few_of_the_operators_unready_pods(names: str, end: str) -> None:
    trace = trace_of([pod(name) for name in (*names, "setup", "users")])
    trace.steps[0].objects = [(ref("Pod", "setup"), pod("setup"))]
    trace.edits = [Edit("create", 1, ref("Pod", "users"), {})]
    (doubt,) = clean_run.find_clean_doubts(Baseline([trace]))
    assert doubt.reason.endswith(end)
    assert clean_run.find_clean_doubts(Baseline([trace], ["Pod"])) == []


def test_work_is_attributed_to_its_own_step() -> None:
    calls = [Call(0, "get", APP), Call(1, "patch", APP, is_change=True)]
    trace = trace_of(calls=calls, effects=[Effect("deleted", 1, ref("Pod", "a")), Effect("rolled out", 1, APP)])
    assert [clean_run.describe_work(trace, step) for step in range(3)] == ["", "updates App; deletes Pod", ""]


def test_every_rejection_is_judged_whatever_was_excused_before_it() -> None:
    denial = replace(REJECTED, code=403, message='User "op" cannot do that')
    calls = [
        replace(denial, verb="list", target=ref("Namespace", "")),
        replace(REJECTED, verb="create", target=ref("Service", "web")),
        denial,
        replace(denial, verb="list", target=ref("Pod", "")),
        replace(denial, target=ref("Namespace", "a")),
        replace(REJECTED, verb="create", target=ref("Service", "absent")),
    ]
    later = [Call(2, "patch", APP, code=399), Call(2, "list", ref("Pod", ""), code=400)]
    trace = replace(trace_of(calls=later), user_agent="kopf/1")
    found = clean_run.find_rejections(trace, calls, {ref("Service", "web"): {"status": {"phase": "Failed"}}})
    assert [f"{each.fault} {each.target.kind}" for each in found] == [
        "denied Pod",
        "denied Namespace",
        "rejected Service",
    ]


def test_an_error_status_counts_only_in_a_custom_resource_that_the_operator_changed() -> None:
    objects = {
        ref(kind, name): {"status": {"phase": "Failed"}} for kind, name in [("App", "a"), ("App", "b"), ("Pod", "b")]
    }
    calls = [Call(1, "patch", target, is_change=target.name == "b") for target in objects]
    assert [each.target for each in clean_run.find_problems(trace_of(calls=calls), 1, objects)] == [ref("App", "b")]


@pytest.mark.parametrize(
    ("fault", "verb", "is_probe"), [("denied", "list", True), ("denied", "patch", False), ("rejected", "list", False)]
)
def test_after_the_start_only_a_denied_read_is_a_probe(fault: str, verb: str, is_probe: bool) -> None:
    assert clean_run.are_probes([clean_run.Problem(fault, APP, "", verb)], trace_of([]).steps[1], []) == is_probe


def test_doubts_come_from_the_last_clean_run_and_only_three_are_listed() -> None:
    apps = [make("App", name, status={"phase": "Failed", "message": "not found"}) for name in "abcd"]
    blocked = trace_of(apps, calls=[Call(1, "patch", ref_of(obj), is_change=True) for obj in apps])
    fine = trace_of([])
    for traces, doubts, count in [([fine, fine, blocked], 3, 0), ([blocked, fine, fine], 0, 4)]:
        baseline = Baseline(traces)
        assert (len(clean_run.find_clean_doubts(baseline)), len(clean_run.list_blocked(baseline))) == (doubts, count)


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_terminating_input_is_harmed_like_a_deleted_one(is_deleted: bool) -> None:
    old = [make("Service", "web"), app()]
    trace = replace(trace_of(old), edits=[Edit("create", 1, APP, {})])
    leaving = {"deletionTimestamp": "now"} if is_deleted else {}
    new = {ref_of(obj): obj | {"metadata": obj["metadata"] | leaving} for obj in old}
    found = find_harm(dict(trace.steps[1].objects), new, Baseline([trace]), trace)
    assert [problem.detail for problem in found] == ["App default/web is deleted"] * is_deleted


def test_an_unready_pod_of_a_stateful_set_blocks_its_rollout_but_a_ready_one_does_not() -> None:
    ready = pod("a", ownerReferences=[{"kind": "StatefulSet", "controller": True}])
    ready["status"] = {"conditions": [{"type": "Ready", "status": "True"}]}
    assert unapplied([ready], [ready, pod("b")], [ready]) == ["b"]


@pytest.mark.parametrize(
    ("old", "wanted", "found"),
    [
        ({"spec": {"template": {"metadata": {"previous": 1}}}}, {}, []),
        ({"spec": {"template": {"metadata": {"current": 1}}}}, {}, ["spec.template.metadata.current"]),
        ({"data": {"previous": 1}}, {}, []),
    ],
)
def test_only_untyped_fields_may_record_the_past(old: dict, wanted: dict, found: list) -> None:
    assert (
        unapplied([make("Service", "a", **old)], [make("Service", "a", **wanted)], [make("Service", "a", **old)])
        == found
    )
