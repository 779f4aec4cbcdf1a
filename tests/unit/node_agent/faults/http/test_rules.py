"""Tests for which HTTP messages a fault selects by their headers."""

import pytest

from argosy._base.host import real_host
from argosy._kube.objects.chaos.hits import Hits
from argosy.node_agent.faults.hit_counters import HitFiles
from argosy.node_agent.faults.http.message import Request, Response
from argosy.node_agent.faults.http.rules import Rule, Rules
from argosy.node_agent.faults.injection import Injection, Subject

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


@pytest.mark.parametrize(("path", "is_seen"), [("/", True), ("/other", False)])
def test_a_request_that_chance_spares_is_seen_but_no_hit(tmp_path, path, is_seen):
    files = HitFiles(str(tmp_path))
    options = {"port": 80, "direction": "Ingress", "stage": "Request", "percent": 1e-9, "path": path}
    rules = Rules(real_host().rng)
    rules.update([Injection("f/a", {"httpAbort": options}, hits_path=files.path(Subject("f", "a")))])
    (traffic,) = rules.traffic()
    assert rules.select(traffic, Request(version="1.1", method="GET", target="/", headers=[])) == []
    assert files.collect({"f"}) == {"f": Hits(0, saw_traffic=is_seen)}
