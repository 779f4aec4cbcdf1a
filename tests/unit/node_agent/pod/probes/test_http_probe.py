"""Tests for the requests that HTTP probes send and the responses that count as success."""

import asyncio

from argosy.node_agent.pod.hooks import build_headers
from argosy.node_agent.pod.probes.http_probe import probe_http
from argosy.node_agent.pod.probes.probe import ProbeOutcome, ProbeResult
from argosy.wire.http import MemoryHttpClient, Request, Response, StreamHttpClient
from tests.scene import real_time, scene
from tests.unit.node_agent.pod.probe_cases import SUBJECT, probe_against_response


def test_http_outcomes() -> None:
    answers: dict[str, Response] = {
        "/ok": Response(200, {}, b"fine"),
        "/odd": Response(399, {}, b""),
        "/bad": Response(500, {}, b"broken"),
        "/there": Response(302, {"location": "/ok"}, b""),
        "/away": Response(302, {"location": "http://example.com/"}, b"moved"),
        "/loop": Response(302, {"location": "/loop"}, b""),
    }
    asked: list[Request] = []

    async def handler(request: Request) -> Response:
        asked.append(request)
        return answers["/" + request.url.rsplit("/", 1)[1]]

    async def main() -> dict[str, tuple[ProbeOutcome, str]]:
        http = MemoryHttpClient()
        http.serve("127.0.0.1:8080", handler)
        found = {}
        for path in answers:
            headers = [{"name": "X-Test", "value": "1"}]
            action = {"path": path, "port": "web", "httpHeaders": headers}
            result = await probe_http(http, action, SUBJECT, 1.0)
            found[path] = (result.outcome, result.message)
        http.remove_handler("127.0.0.1:8080")
        refused = await probe_http(http, {"path": "/ok", "port": 8080}, SUBJECT, 1.0)
        found["refused"] = (refused.outcome, refused.message)
        return found

    found = asyncio.run(main())
    assert found["/ok"] == (ProbeOutcome.SUCCESS, "fine")
    assert found["/odd"][0] is ProbeOutcome.SUCCESS
    assert found["/bad"] == (ProbeOutcome.FAILURE, "HTTP probe failed with statuscode: 500")
    assert found["/there"] == (ProbeOutcome.SUCCESS, "fine")
    assert found["/away"][0] is ProbeOutcome.WARNING
    assert found["/loop"][0] is ProbeOutcome.FAILURE
    assert found["refused"] == (
        ProbeOutcome.FAILURE,
        'Get "http://127.0.0.1:8080/ok": dial tcp 127.0.0.1:8080: connect: connection refused',
    )
    assert asked[0].headers["user-agent"] == "kube-probe/1.36" and asked[0].headers["x-test"] == "1"


@scene(real_time)
async def test_http_probe_over_a_real_connection() -> None:
    async def use(port: int) -> ProbeResult:
        return await probe_http(StreamHttpClient(), {"path": "/x", "port": port}, SUBJECT, 2.0)

    good = await probe_against_response(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok", use)
    assert (good.outcome, good.message) == (ProbeOutcome.SUCCESS, "ok")

    async def hasty(port: int) -> ProbeResult:
        return await probe_http(StreamHttpClient(), {"path": "/x", "port": port}, SUBJECT, 0.2)

    silent = await probe_against_response(b"", hasty)
    assert silent.outcome is ProbeOutcome.FAILURE
    assert "no response within 0.2 s" in silent.message


def test_a_header_replaces_the_default_one_in_any_letter_case() -> None:
    for name in ("accept", "Accept", "ACCEPT"):
        found = build_headers({"httpHeaders": [{"name": name, "value": "text/html"}]}, "agent")
        assert found == {"user-agent": "agent", "accept": "text/html"}
