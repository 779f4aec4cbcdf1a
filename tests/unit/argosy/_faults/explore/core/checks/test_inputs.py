"""Test the net effect of several steps of a scenario."""

from argosy._faults.explore.core.checks.inputs import hides_request, merge_steps
from argosy._faults.explore.core.trace import Edit
from tests.unit.argosy._faults.explore.core.traces import make, ref, trace_of

APP = ref("App", "web")
TRACE = trace_of(*([make("App", "web", spec=spec)] for spec in ({"a": 1}, {"b": 2}, {"a": 1})), [], [])
TRACE.edits = [
    Edit("create", 1, APP, {"spec": {"a": 1}}),
    Edit("update", 2, APP, {"spec": {"a": None, "b": 2}}),
    Edit("update", 3, APP, {"spec": {"a": 1, "b": None}}),
    Edit("delete", 4, APP, {}),
    Edit("create", 5, APP, {}),
]


def test_steps_merge_into_one_write_for_each_object() -> None:
    assert merge_steps(TRACE, 1, 2) == [Edit("create", 1, APP, {"spec": {"b": 2}})]
    assert merge_steps(TRACE, 1, 4) == []
    assert merge_steps(TRACE, 2, 4) == [TRACE.edits[3]]


def test_a_replaced_object_cannot_be_merged_because_its_uid_tells_the_operator() -> None:
    assert merge_steps(TRACE, 4, 5) is None


def test_a_change_that_is_undone_is_hidden() -> None:
    assert hides_request(TRACE, 2, 3) and not hides_request(TRACE, 2, 2)


def test_a_map_that_is_removed_and_set_again_loses_its_old_keys() -> None:
    trace = trace_of([make("App", "web", spec={"a": 1, "b": 2})], [], [])
    trace.edits = [Edit("update", 2, APP, {"spec": None}), Edit("update", 3, APP, {"spec": {"a": 1}})]
    assert merge_steps(trace, 2, 3) == [Edit("update", 2, APP, {"spec": {"a": 1, "b": None}})]
