"""Test what the tracer learns about the operator from its requests."""

import asyncio
from unittest import mock

from argosy.explore.core.trace import Trace
from argosy.explore.run.tracer import Tracer


def test_kopf_is_recognized_among_the_operators_other_clients() -> None:
    trace = Trace()
    tracer = Tracer(mock.AsyncMock(), trace, mock.Mock())
    for user_agent in ("OpenAPI-Generator", "kopf/1.37", "OpenAPI-Generator"):
        request = mock.Mock(user_agent=user_agent, resource=mock.Mock(plural="events", group=""))
        asyncio.run(tracer.handle_operator(request))
    assert trace.user_agent == "kopf/1.37"
