"""Test that a finding's text shows its cause."""

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.clean_run import describe_repeated_errors
from argosy._faults.explore.core.findings import Difference, Failure
from argosy._faults.explore.core.states import mask_varying
from argosy._faults.explore.core.trace import Call, Edit, Effect
from tests.unit.argosy._faults.explore.core.traces import make, ref, trace_of

CHILD = ref("ConfigMap", "web")


def test_a_missing_subtree_is_one_line() -> None:
    failure = Failure(
        "differs", 1, [Difference("field", CHILD, f"status.pod.{name}", "1", "unset") for name in "abcd"]
    )
    (line,) = failure.list_differences()
    assert line.endswith("and 3 more fields under status.pod are missing")
    assert len(failure.symptoms) == 4


def test_restoring_a_deleted_child_is_not_the_bug() -> None:
    app = make("App", "web")
    child = make("ConfigMap", "web", {"ownerReferences": [{"uid": app["metadata"]["uid"]}]})
    trace = trace_of([app, child], [app], [], effects=[Effect("created", 1, CHILD)])
    trace.edits = [Edit("delete", 2, CHILD, child)]
    assert [Baseline([trace]).list_abandoned_children(step) for step in (1, 2, -1)] == [[], [CHILD], []]
    found = [Difference("created", CHILD, "", "1", "2"), Difference("count", CHILD, "", "0", "1")]
    failure = Failure("differs", 2, found, abandoned=[CHILD])
    assert failure.list_differences() == [
        "the deleted ConfigMap default/web is restored, which the operator fails to do without a fault"
    ]
    assert failure.symptoms == Failure("differs", 2, found).symptoms


def test_a_write_that_keeps_failing_is_named() -> None:
    calls = [Call(1, "create", CHILD, code=409)] * 2
    assert "create ConfigMap default/web gets a 409 2 times" in describe_repeated_errors(calls)[0]
    assert describe_repeated_errors([*calls, Call(1, "create", CHILD)]) == []


def test_a_container_id_is_not_compared() -> None:
    assert mask_varying(f"containerd://{'a1' * 32}") == mask_varying(f"containerd://{'b2' * 32}")
