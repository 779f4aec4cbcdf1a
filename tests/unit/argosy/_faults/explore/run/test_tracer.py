"""Test what the tracer learns about the operator from its requests."""

import asyncio
from unittest import mock

import pytest

from argosy._faults.explore.core.trace import Trace
from argosy._faults.explore.run.tracer import Tracer
from argosy.control_plane.apiserver.pipeline.faults.hooks import ConnectionDropped
from argosy.control_plane.apiserver.state.request import ObjectResult


def test_kopf_is_recognized_among_the_operators_other_clients() -> None:
    trace = Trace()
    tracer = Tracer(mock.AsyncMock(), trace, mock.Mock())
    for user_agent in ("OpenAPI-Generator", "kopf/1.37", "OpenAPI-Generator"):
        request = mock.Mock(user_agent=user_agent, resource=mock.Mock(plural="events", group=""))
        asyncio.run(tracer.handle_operator(request))
    assert trace.user_agent == "kopf/1.37"


def test_a_long_lock_is_not_among_the_leases_that_a_crash_deletes() -> None:
    pipeline = mock.AsyncMock()
    tracer = Tracer(pipeline, Trace(), mock.Mock())
    tracer.step = 1
    leases = mock.Mock(plural="leases", group="coordination.k8s.io")
    for name, term_s in (("leader", 15), ("node-1", 3600)):
        lease = {"metadata": {"name": name}, "spec": {"leaseDurationSeconds": term_s}}
        pipeline.handle.return_value = mock.Mock(ObjectResult, obj=lease)
        asyncio.run(tracer.handle_operator(mock.Mock(user_agent="", namespace="a", verb="update", resource=leases)))
    assert tracer.leases == {("a", "leader")}


@pytest.mark.parametrize(
    ("error", "codes"),
    [
        pytest.param(ConnectionDropped("fault"), [], id="cut off by a crash"),
        pytest.param(asyncio.CancelledError(), [], id="killed while the server handles it"),
        pytest.param(ConnectionResetError(), [], id="killed while it sends the body"),
        pytest.param(ConnectionDropped("fault", mock.Mock()), [500], id="lost response"),
        pytest.param(RuntimeError(), [500], id="internal error"),
    ],
)
def test_a_request_that_the_operators_death_ends_is_not_traced_as_failed(error, codes: list[int]) -> None:
    trace = Trace()
    pipeline = mock.AsyncMock()
    pipeline.handle.side_effect = error
    tracer = Tracer(pipeline, trace, mock.Mock())
    secrets = mock.Mock(plural="secrets", group="")
    request = mock.Mock(user_agent="", verb="create", resource=secrets, content_type="", body=b"{}")
    with pytest.raises(type(error)):
        asyncio.run(tracer.handle_operator(request))
    assert [call.code for call in trace.calls] == codes
    assert tracer.in_flight.total() == 0
