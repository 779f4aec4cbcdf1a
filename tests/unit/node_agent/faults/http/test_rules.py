"""Tests for which HTTP messages a fault selects by their headers."""

import pytest

from argosy.node_agent.faults.http.message import Request, Response
from argosy.node_agent.faults.http.rules import Rule

USER, TEAM = (b"X-User", b"Bo"), (b"X-Team", b"red")
WANTED = {"x-user": "Bo", "x-team": "red"}


@pytest.mark.parametrize(
    ("headers", "is_selected"),
    [([TEAM, USER], True), ([USER], False), ([TEAM], False), ([USER, (b"X-Team", b"blue")], False), ([], False)],
)
def test_a_message_must_have_all_the_listed_headers(headers, is_selected):
    request = Request(version="1.1", method="GET", target="/", headers=headers)
    assert Rule("httpAbort", {"stage": "Request", "requestHeaders": WANTED}).matches(request, None) is is_selected
    response = Response(version="1.1", status=200, headers=headers)
    on_response = Rule("httpAbort", {"stage": "Response", "responseHeaders": WANTED})
    assert on_response.matches(request, response) is is_selected
