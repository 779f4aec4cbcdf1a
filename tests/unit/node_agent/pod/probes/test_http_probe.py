"""Tests for the requests that HTTP probes send and the responses that count as success."""

import asyncio

from argosy.node_agent.pod.hooks import headers_of
from argosy.node_agent.pod.probes.http_probe import probe_http
from argosy.node_agent.pod.probes.probe import Outcome, Result
from argosy.wire.http import MemoryHttp, Request, Response, StreamHttp
from tests.scene import real_time, scene
from tests.unit.node_agent.pod.probe_cases import SUBJECT, serving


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

    async def main() -> dict[str, tuple[Outcome, str]]:
        http = MemoryHttp()
        http.serve("127.0.0.1:8080", handler)
        found = {}
        for path in answers:
            headers = [{"name": "X-Test", "value": "1"}]
            action = {"path": path, "port": "web", "httpHeaders": headers}
            result = await probe_http(http, action, SUBJECT, 1.0)
            found[path] = (result.outcome, result.message)
        http.stop("127.0.0.1:8080")
        refused = await probe_http(http, {"path": "/ok", "port": 8080}, SUBJECT, 1.0)
        found["refused"] = (refused.outcome, refused.message)
        return found

    found = asyncio.run(main())
    assert found["/ok"] == (Outcome.SUCCESS, "fine")
    assert found["/odd"][0] is Outcome.SUCCESS
    assert found["/bad"] == (Outcome.FAILURE, "HTTP probe failed with statuscode: 500")
    assert found["/there"] == (Outcome.SUCCESS, "fine")
    assert found["/away"][0] is Outcome.WARNING
    assert found["/loop"][0] is Outcome.FAILURE
    assert found["refused"] == (
        Outcome.FAILURE,
        'Get "http://127.0.0.1:8080/ok": dial tcp 127.0.0.1:8080: connect: connection refused',
    )
    assert asked[0].headers["user-agent"] == "kube-probe/1.36" and asked[0].headers["x-test"] == "1"


@scene(real_time)
async def test_http_probe_over_a_real_connection() -> None:
    async def use(port: int) -> Result:
        return await probe_http(StreamHttp(), {"path": "/x", "port": port}, SUBJECT, 2.0)

    good = await serving(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok", use)
    assert (good.outcome, good.message) == (Outcome.SUCCESS, "ok")

    async def hasty(port: int) -> Result:
        return await probe_http(StreamHttp(), {"path": "/x", "port": port}, SUBJECT, 0.2)

    silent = await serving(b"", hasty)
    assert silent.outcome is Outcome.FAILURE
    assert "no response within 0.2 s" in silent.message


def test_a_header_replaces_the_default_one_in_any_letter_case() -> None:
    for name in ("accept", "Accept", "ACCEPT"):
        found = headers_of({"httpHeaders": [{"name": name, "value": "text/html"}]}, "agent")
        assert found == {"user-agent": "agent", "accept": "text/html"}
