"""Test that a check which had nothing to examine is not counted as passed."""

import asyncio
import socket
from unittest import mock

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.checks.inputs import aim
from argosy._faults.explore.core.findings import Failure
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.trace import Edit
from argosy._faults.explore.run.checks import actors, spec
from argosy._faults.explore.run.checks.branch import Branch, NotApplicable
from argosy._faults.explore.run.world import RunFailed
from argosy._kube.objects.errors import ApiError
from tests.unit.argosy._faults.explore.core.traces import make, ref_of, trace_of

APP = make("App", "web", spec={"size": 1})


def build_branch(point: Point) -> Branch:
    """Return a run whose cluster holds `APP`, and in which no write has any effect."""
    trace = trace_of([APP], [APP])
    trace.edits.append(Edit("create", 1, ref_of(APP), APP))
    world = mock.Mock(trace=trace, api=mock.AsyncMock())
    world.activity.elapsed_s = 0
    world.objects.snapshot.return_value = [(ref_of(APP), APP)]
    job = mock.Mock(settings=mock.Mock(ignored=[], patience_s=1))
    return Branch(world, job, point, Baseline([trace]), mock.AsyncMock(), mock.Mock())


def test_an_update_is_untested_if_its_spec_does_not_work_on_a_new_object(monkeypatch) -> None:
    branch = build_branch(aim("update", 2, ref_of(APP)))
    references = [[trace_of([APP])], [trace_of([APP | {"status": {"phase": "Failed"}}])]]
    monkeypatch.setattr(spec, "read_traces", mock.AsyncMock(side_effect=references))
    asyncio.run(spec.check_update(branch))
    with pytest.raises(NotApplicable):
        asyncio.run(spec.check_update(branch))


@pytest.mark.parametrize(("was_self_contained", "expected"), [(True, NotApplicable), (False, RunFailed)])
def test_a_change_is_untested_if_it_needs_a_server_that_does_not_run(was_self_contained, expected) -> None:
    async def retry_silently(_find_failure) -> None:
        with socket.socket() as server, socket.socket() as client:
            server.bind(("127.0.0.1", 0))
            assert client.connect_ex(server.getsockname())
        raise RunFailed(Failure("differs", 1))

    branch = build_branch(aim("spec-change", 1, ref_of(APP), "spec/size", "2"))
    branch.job.reference_file = ""
    branch.world.list_logged_errors.return_value = []
    branch.was_self_contained = was_self_contained
    branch.require = retry_silently
    with pytest.raises(expected):
        asyncio.run(spec.check_change(branch))


def test_a_rejection_passes_only_for_a_bad_value() -> None:
    def try_rejected(fault: str) -> None:
        branch = build_branch(aim(fault, 1, ref_of(APP), "spec/size", "-1"))
        branch.world.api.patch.side_effect = ApiError({"code": 422, "message": "the size cannot change"})
        asyncio.run(spec.check_change(branch))

    try_rejected("bad-value")
    with pytest.raises(NotApplicable):
        try_rejected("spec-change")


@pytest.mark.parametrize(
    ("check", "point"),
    [
        (actors.delete_child, aim("child-deleted", 1, ref_of(APP))),
        (actors.add_labels, Point("foreign-label", 1)),
        (actors.delete_namespace, Point("namespace-deleted", 0, 1, namespace="default")),
    ],
)
def test_an_actor_that_meets_none_of_the_operators_work_tests_nothing(check, point: Point) -> None:
    with pytest.raises(NotApplicable):
        asyncio.run(check(build_branch(point)))
