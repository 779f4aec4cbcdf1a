"""Tests what a client and a server receive through a session, byte for byte, over loopback connections."""

import asyncio
import contextlib
import socket
import threading

import pytest

from argosy._base.host import SeededRng
from argosy.node_agent.faults.http.message import Request
from argosy.node_agent.faults.http.rules import Rules, Traffic
from argosy.node_agent.faults.http.session import Session
from argosy.node_agent.faults.injection import Injection

TRAFFIC = Traffic("Ingress", 80)
GET = b"GET /a/b?x=1&y=%20 HTTP/1.1\r\nHost: web\r\n\r\n"
HEAD = GET.replace(b"GET", b"HEAD")
POST = b"POST / HTTP/1.1\r\nHost: web\r\n"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"
UNAVAILABLE = b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n"
TIMEOUT_S = 20


def rules_for(**effects):
    match = {"port": 80, "direction": "Ingress", "stage": "Request", "percent": 100}
    rules = Rules(SeededRng(1))
    rules.update([Injection("fault", {name: match | options for name, options in effects.items()})])
    return rules


def expect(receiver, data):
    """Assert that `data` arrives next, or the end of the stream if it is empty."""
    receiver.settimeout(TIMEOUT_S)
    received = receiver.recv(len(data) or 1)
    while len(received) < len(data) and (more := receiver.recv(len(data) - len(received))):
        received += more
    assert received == data


def relay(sender, receiver, data, changed=None):
    sender.sendall(data)
    expect(receiver, data if changed is None else changed)


class Wire:
    """A session that runs in a thread, with the client's and the server's sockets."""

    def __init__(self, stack, rules):
        self._stack = stack
        self.rules = rules
        self.loop = stack.enter_context(contextlib.closing(asyncio.new_event_loop()))
        self._listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self._listener.settimeout(TIMEOUT_S)
        client = socket.create_connection(self._listener.getsockname())
        session = Session(rules, TRAFFIC, self._listener.accept()[0], self._dial)
        thread = threading.Thread(target=self.loop.run_until_complete, args=[session.run()], daemon=True)
        thread.start()
        stack.callback(thread.join, TIMEOUT_S)
        self.client = stack.enter_context(client)
        self.server = self.accept()

    async def _dial(self):
        return socket.create_connection(self._listener.getsockname())

    def accept(self):
        return self._stack.enter_context(self._listener.accept()[0])

    def up(self, data, changed=None):
        relay(self.client, self.server, data, changed)

    def down(self, data, changed=None):
        relay(self.server, self.client, data, changed)


@pytest.fixture
def connect():
    with contextlib.ExitStack() as stack:
        yield lambda **effects: Wire(stack, rules_for(**effects))


def test_unmatched_messages_stream_unchanged_and_a_later_match_is_still_found(connect):
    wire = connect(httpAbort={"path": "/bad"})
    wire.up(HEAD)
    wire.down(OK[:-2])
    wire.up(POST + b"eXpect:100-continue\r\nTransfer-Encoding: chunked\r\n\r\n")
    wire.down(CONTINUE)
    wire.up(b"2;ext=1\r\nab\r\n")
    wire.down(CHUNKED)
    for _ in range(100):
        wire.down(b"8000\r\n" + bytes(0x8000) + b"\r\n")
    wire.down(b"0\r\nSum: 1\r\n\r\n")
    wire.up(b"0\r\n\r\n")
    wire.up(b"GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
    wire.down(OK)
    wire.up(GET + b"\r\n" + GET.replace(b"/a/b", b"http://web/bad"), GET)
    wire.down(OK)
    expect(wire.client, b"")
    expect(wire.server, b"")
    assert wire.rules.warnings() == {}


def test_a_half_closed_client_gets_a_response_that_ends_with_the_connection(connect):
    wire = connect()
    wire.up(GET)
    wire.client.shutdown(socket.SHUT_WR)
    expect(wire.server, b"")
    wire.down(b"HTTP/1.0 200 OK\r\n\r\nbody")
    wire.server.close()
    expect(wire.client, b"")


def test_a_server_can_reject_an_upload_and_close(connect):
    wire = connect()
    wire.up(POST + b"Content-Length: 9\r\n\r\n123", POST)
    wire.server.sendall(UNAVAILABLE)
    wire.server.close()
    expect(wire.client, UNAVAILABLE)
    expect(wire.client, b"")


@pytest.mark.parametrize(("protocol", "warns"), [(b"websocket", False), (b"h2c", True)])
def test_an_upgraded_connection_is_relayed(connect, protocol, warns):
    wire = connect(httpAbort={"path": "/bad"})
    wire.up(GET[:-2] + b"Upgrade: %s\r\n\r\n" % protocol)
    wire.down(b"HTTP/1.1 101 Switching\r\nUpgrade: %s\r\n\r\n\x81" % protocol)
    wire.up(b"\x00\x01")
    wire.down(b"\x02")
    assert bool(wire.rules.warnings()) == warns


@pytest.mark.parametrize(
    ("send", "data", "named"),
    [
        (Wire.up, b"\x16\x03\x01", "TLS"),
        (Wire.up, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "HTTP/2"),
        (Wire.up, b"PING\r\n", "other than HTTP/1"),
        (Wire.up, b"GET / HTTP/1.1\r\n\r\n", "Missing mandatory Host"),
        (Wire.down, b"220 ready\r\n", "other than HTTP/1"),
    ],
)
def test_another_protocol_passes_with_a_warning(connect, send, data, named):
    wire = connect(httpAbort={})
    send(wire, data)
    wire.down(b"\x01")
    wire.up(b"\x02")
    assert named in wire.rules.warnings()["fault"]


def test_an_aborted_response_has_reached_the_server_and_is_not_delayed(connect):
    wire = connect(httpDelay={"stage": "Response", "latency": "1h"}, httpAbort={"stage": "Response", "code": 200})
    wire.up(GET)
    wire.down(OK, b"")


def test_a_delayed_request_does_not_occupy_the_server_and_is_released_by_healing(connect):
    wire = connect(httpDelay={"latency": "1h"}, httpReplace={"status": 503})
    wire.up(GET, b"")
    wire.loop.call_soon_threadsafe(wire.rules.update, [])
    expect(wire.accept(), GET)


def test_a_status_at_the_request_stage_spares_the_server_and_keeps_the_connection(connect):
    wire = connect(httpReplace={"status": 503, "method": "POST"})
    wire.up(POST + b"Content-Length: 2\r\n\r\nab" + GET, b"")
    expect(wire.client, UNAVAILABLE)
    expect(wire.accept(), GET)


@pytest.mark.parametrize(
    ("options", "asked", "sent", "received"),
    [
        ({"status": 404}, GET, OK, OK.replace(b"200 OK", b"404 Not Found")),
        ({"status": 404, "code": 500}, GET, OK, OK),
        ({"status": 404, "responseHeaders": {"a": "b"}}, GET, OK, OK),
        ({"status": 204}, GET, OK, b"HTTP/1.1 204 No Content\r\n\r\n"),
        ({"status": 503}, GET, b"HTTP/1.1 304 Not Modified\r\n\r\n", UNAVAILABLE),
        ({"status": 503}, GET, b"HTTP/1.1 101 Switching\r\n\r\n", UNAVAILABLE),
        ({"bodyBase64": "b2s="}, GET, CHUNKED, OK),
        ({"body": "ok"}, HEAD, CHUNKED, OK[:-2]),
    ],
)
def test_a_replaced_response_is_framed_correctly(connect, options, asked, sent, received):
    wire = connect(httpReplace={"stage": "Response", **options})
    wire.up(asked)
    wire.down(sent, received)
    wire.client.shutdown(socket.SHUT_WR)
    expect(wire.client, b"")


def test_a_request_is_replaced_and_then_patched(connect):
    pair = [{"name": "x", "value": "3"}]
    wire = connect(
        httpPatch={"queries": pair, "headers": pair, "body": '{"a":null,"b":2}'},
        httpReplace={"newPath": "/c", "newMethod": "PUT", "queries": {"x": "2"}, "headers": {"host": "db"}},
    )
    relay(wire.client, wire.client, GET[:-2] + b"Expect: 100-continue\r\nContent-Length: 13\r\n\r\n", CONTINUE)
    headers = b"PUT /c?y=%20&x=2&x=3 HTTP/1.1\r\nhost: db\r\nContent-Length: 13\r\nx: 3\r\n\r\n"
    wire.up(b'{"a":1,"c":3}', headers + b'{"c":3,"b":2}')
    wire.down(OK)


def test_patching_a_body_that_is_not_json_aborts_with_a_warning(connect):
    wire = connect(httpPatch={"stage": "Response", "body": "{}"})
    wire.up(GET)
    wire.down(OK, b"")
    assert "not uncompressed JSON" in wire.rules.warnings()["fault"]


@pytest.mark.parametrize(
    ("options", "percent"),
    [
        ({"path": "/*[?]", "method": "GET", "requestHeaders": {"x-user": "Bo"}}, 100),
        ({"path": "/a"}, 0),
        ({"requestHeaders": {"X-User": "bo"}}, 0),
        ({"direction": "Egress"}, 0),
        ({"port": 81}, 0),
        ({"direction": "Both", "percent": 30}, 30),
    ],
)
def test_requests_are_selected(options, percent):
    rules = rules_for(httpAbort=options)
    request = Request(version="1.1", method="GET", target="/a/b[1]?c", headers=[(b"X-User", b"Bo")])
    assert sum(len(rules.select(TRAFFIC, request)) for _ in range(1000)) / 10 == pytest.approx(percent, rel=0.15)
