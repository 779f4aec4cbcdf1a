"""Test the traffic probe's keys, gRPC calls, WebSockets and streams against real servers on the loopback address."""

import asyncio
import threading
from collections import deque

import pytest
from aiohttp import web
from google.protobuf import descriptor_pb2, text_format

from argosy._diagnosis.traffic.samples import Outcome, ProbeSample
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe_request import HEALTH_METHOD
from argosy.deploy.faults.pods.protocols import streams
from argosy.deploy.faults.pods.protocols.grpc_messages import Codec
from tests.support.protocol_servers import CATALOG, WRAPPERS, probe, serve_grpc, serve_http


@pytest.mark.parametrize(
    ("call", "outcome"),
    [
        ("""/shop.Catalog/Get -d '{"name": "tea-{key}"}' --contains tea-{key}""", Outcome.OK),
        ("""/shop.Catalog/Get -d '{"name": "tea"}' --contains rice""", Outcome.UNEXPECTED),
        ("""/shop.Catalog/Get -d '{"name": "coffee"}'""", Outcome.CLIENT_ERROR),
        (HEALTH_METHOD, Outcome.OK),
        (f"{HEALTH_METHOD} --contains SERVING", Outcome.OK),
        (f"""{HEALTH_METHOD} -d '{{"service": "shop"}}'""", Outcome.SERVER_ERROR),
    ],
)
def test_a_call_is_made_on_new_and_kept_channels(call: str, outcome: Outcome) -> None:
    with serve_grpc(reflects=True) as port:
        samples = probe(f"GRPC pod/web{call}", port, lambda found: found[-1].reused)
    assert {(each.reused, each.outcome) for each in samples} == {(False, outcome), (True, outcome)}


def test_without_reflection_only_an_empty_request_needs_no_descriptors() -> None:
    descriptors = (descriptor_pb2.FileDescriptorSet(file=[WRAPPERS, CATALOG]).SerializeToString(),)
    call = """GRPC pod/web/shop.Catalog/Get -d '{"name": "tea"}'"""
    with serve_grpc(reflects=False) as port:
        assert not probe("GRPC pod/web/shop.Catalog/Get -d {}", port, bool)[0].error
        assert not probe(call, port, bool, descriptors)[0].error
        with pytest.raises(FaultError, match="pass its file as --proto"):
            probe(call, port, bool)
        with pytest.raises(FaultError, match=r"not the JSON of shop\.Query, whose fields are: name"):
            probe(call.replace("name", "nam"), port, bool, descriptors)
        with pytest.raises(FaultError, match="only unary calls"):
            probe(call.replace("Get", "Watch"), port, bool, descriptors)
    assert probe("GRPC pod/web/shop.Catalog/Get", port, bool)[0].outcome is Outcome.REFUSED


def test_each_request_has_a_new_key_unless_keys_are_given() -> None:
    seen = set()

    async def note(request: web.BaseRequest) -> web.Response:
        seen.add((request.path, await request.text(), request.content_type))
        return web.Response()

    with serve_http(note) as port:
        keys = {each.key for each in probe("PUT pod/web/{key} -d {key}", port, lambda found: len(found) > 3)}
        assert len(keys) > 3
        assert seen == {(f"/{key}", key, "application/x-www-form-urlencoded") for key in keys}
        given = probe("pod/web/{key}", port, lambda found: len(found) == 2, keys=deque("78"), max_in_flight=1)
    assert [each.key for each in given] == ["7", "8"]


@pytest.mark.parametrize("method", ["WS", "STREAM"])
@pytest.mark.parametrize("is_closed", [True, False])
def test_a_stream_may_be_closed_but_not_fall_silent(
    method: str, is_closed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(streams, "LEARNING_S", 0.05)
    monkeypatch.setattr(streams, "are_steady", lambda *_: True)
    has_held = threading.Event()
    opened = []

    async def feed(request: web.BaseRequest) -> web.StreamResponse:
        response = web.WebSocketResponse() if method == "WS" else web.StreamResponse()
        await response.prepare(request)
        reading = asyncio.ensure_future(response.receive() if method == "WS" else asyncio.Event().wait())
        opened.append(is_late := has_held.is_set())
        try:
            while is_late or not has_held.is_set():
                await (response.send_bytes if method == "WS" else response.write)(b"tick")
                await asyncio.sleep(0.01)
            if not is_closed:
                await reading
        finally:
            reading.cancel()
        return response

    def is_done(found: list[ProbeSample]) -> bool:
        if found[-1].reused:
            has_held.set()
        return opened.count(True) > 2 * streams.KEPT_CONNECTIONS or (opened.count(True) and len(found) > 100)

    with serve_http(feed) as port:
        timeout_s = 30.0 if is_closed else 0.5
        samples = probe(
            f"{method} pod/web/ --contains tick",
            port,
            is_done
            if is_closed
            else lambda found: is_done(found) and any(each.reused and each.error for each in found),
            timeout_s=timeout_s,
        )
    assert {each.outcome for each in samples} == ({Outcome.OK} if is_closed else {Outcome.OK, Outcome.TIMED_OUT})


def test_a_response_that_is_no_websocket_fails() -> None:
    async def respond(request: web.BaseRequest) -> web.Response:
        return web.Response(status=int(request.path[1:]))

    with serve_http(respond) as port:
        assert probe("WS pod/web/200", port, bool)[0].outcome is Outcome.UNEXPECTED
        assert probe("STREAM pod/web/503", port, bool)[0].outcome is Outcome.SERVER_ERROR


@pytest.mark.parametrize(
    ("times_s", "is_steady"),
    [([0.1, 2.0, 4.0], True), ([0.1, 0.2, 0.3], False), ([1.1, 1.2, 1.3], False), ([3.0], False)],
)
def test_a_greeting_or_a_flurry_promises_no_further_messages(times_s: list[float], is_steady: bool) -> None:
    assert streams.are_steady(times_s, 10.0) is is_steady


@pytest.mark.parametrize(
    ("greeting", "code", "error"),
    [("", 1008, "closed with code 1008 at once"), ("hi", 1011, "closed with code 1011 at once"), ("hi", 1000, "")],
)
def test_a_websocket_that_closes_at_once_must_have_served(greeting: str, code: int, error: str) -> None:
    async def close(request: web.BaseRequest) -> web.StreamResponse:
        await (response := web.WebSocketResponse()).prepare(request)
        if greeting:
            await response.send_str(greeting)
        await response.close(code=code)
        return response

    with serve_http(close) as port:
        sample = probe("WS pod/web/", port, bool, connections="new")[0]
    assert (sample.error, sample.status, sample.close_code) == (error, 101, code)


@pytest.mark.parametrize(
    ("media_type", "body", "outcome"),
    [
        ("text/event-stream", "data: 1", Outcome.OK),
        ("text/event-stream", "", Outcome.UNEXPECTED),
        ("text/html", "<h1>Sorry</h1>", Outcome.UNEXPECTED),
    ],
)
def test_a_stream_that_ends_at_once_must_have_served(media_type: str, body: str, outcome: Outcome) -> None:
    async def respond(_: web.BaseRequest) -> web.Response:
        return web.Response(text=body, content_type=media_type)

    with serve_http(respond) as port:
        sample = probe("STREAM pod/web/", port, bool, connections="new")[0]
    assert (sample.outcome, sample.status, sample.content_type) == (outcome, 200, media_type)


def test_a_silent_stream_works_until_it_begins_to_end_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(streams, "STAY_S", 0.2)
    is_broken = threading.Event()

    async def respond(request: web.BaseRequest) -> web.StreamResponse:
        if is_broken.is_set():
            return web.Response(text="sorry")
        await web.StreamResponse().prepare(request)
        return await asyncio.Future()

    def is_done(found: list[ProbeSample]) -> bool:
        if len(found) >= streams.MIN_STAYED:
            is_broken.set()
        return bool(found[-1].error) or len(found) > 500

    with serve_http(respond) as port:
        samples = probe("STREAM pod/web/", port, is_done, connections="new")
    assert not any(each.error for each in samples[: streams.MIN_STAYED])
    assert "HTTP 200 text/plain ended at once" in {each.error for each in samples}


def test_extra_requests_are_sent_beside_the_steady_ones() -> None:
    async def respond(request: web.BaseRequest) -> web.Response:
        return web.Response(text=request.path)

    with serve_http(respond) as port:
        extra = deque([""] * 3)
        samples = probe("pod/web/{key}", port, bool, interval_s=3600.0, extra_keys=extra)
    assert len({each.checksum for each in samples}) == 4


AS_FROM_NODE = """
file { name: "shop.proto" package: "shop" syntax: "proto3"
  message_type { name: "Item"
    field { name: "price" number: 1 type: TYPE_MESSAGE type_name: "common.Money" }
    field { name: "extra" number: 2 type: TYPE_MESSAGE type_name: "google.protobuf.Value" } }
  service { name: "Catalog" method { name: "Put" input_type: "Item" output_type: "Item" } } }
file { name: "google_protobuf.proto" package: "google.protobuf" syntax: "proto3"
  message_type { name: "Value" field { name: "stringValue" number: 3 type: TYPE_STRING } } }
file { name: "common.proto" package: "common" syntax: "proto3"
  message_type { name: "Money" field { name: "units" number: 1 type: TYPE_INT32 } } }
"""


def test_descriptors_need_not_list_their_imports_but_must_have_them() -> None:
    files, codec = text_format.Parse(AS_FROM_NODE, descriptor_pb2.FileDescriptorSet()), Codec("/shop.Catalog/Put")
    codec.learn([files.SerializeToString()])
    body = b'{"price": {"units": 3}, "extra": "tea"}'
    assert codec.to_json(codec.encode(body)) == body
    del files.file[2]
    with pytest.raises(FaultError, match=r"incomplete: .*common\.Money"):
        codec.learn([files.SerializeToString()])
