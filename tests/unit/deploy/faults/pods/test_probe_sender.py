"""Test the traffic probe's requests against a server on the loopback address: reuse, retries and timeouts."""

import socketserver
import threading
import time
from collections.abc import Callable
from urllib.parse import urlsplit

import pytest

from argosy._diagnosis.traffic.samples import ProbeSample
from argosy.deploy.faults.pods.probe_pods import PodDirectory
from argosy.deploy.faults.pods.probe_request import parse_request
from argosy.deploy.faults.pods.probe_route import Route
from argosy.deploy.faults.pods.probe_sender import Sender, Settings
from argosy.deploy.spec.layout import Layout

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
Respond = Callable[[int], bytes]
"""Returns the response to a connection's request with this number. One that is not `OK` closes the connection."""


def probe(
    text: str,
    respond: Respond,
    is_done: Callable[[list], object],
    timeout_s: float = 30.0,
    interval_s: float = 0.005,
    on_state=lambda _: None,
    on_request=lambda _: None,
    url: str = "http://web/",
    keeps_open: bool = False,
) -> list[ProbeSample]:
    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            number = 0
            while request := self.request.recv(4096):
                on_request(request)
                self.request.sendall(response := respond(number := number + 1))
                if response != OK and not keeps_open:
                    return

    samples, stopping = [], threading.Event()

    def add(sample: ProbeSample) -> None:
        samples.append(sample)
        if is_done(samples):
            stopping.set()

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads, server.handle_error = True, lambda *_: None
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        route = Route(urlsplit(url), *server.server_address, pod="n/web")
        settings = Settings("id", interval_s, timeout_s, "both", True)
        Sender(Layout("none"), parse_request(text), route, PodDirectory(route), settings).run(stopping, add, on_state)
        server.shutdown()
    return samples


@pytest.mark.parametrize(
    ("text", "second", "error"),
    [
        ("GET pod/web", b"", ""),
        ("POST pod/web -H Idempotency-Key:1", b"", ""),
        ("POST pod/web", b"", "EOF"),
        ("PUT pod/web", b"", "EOF"),
        ("GET pod/web", b"HTTP/1.1 200 OK\r\n", "unexpected EOF"),
    ],
)
def test_only_a_replayable_request_without_any_response_is_retried(text: str, second: bytes, error: str) -> None:
    samples = probe(text, lambda number: OK if number == 1 else second, lambda found: found[-1].reused)
    assert {(each.reused, each.error) for each in samples} == {(False, ""), (True, error)}


def test_request_on_a_new_connection_is_never_retried() -> None:
    seen = []
    samples = probe("pod/web", lambda number: seen.append(number) or b"", lambda found: len(found) > 2)
    assert {each.error for each in samples} == {"EOF"} and len(seen) == len(samples)


def test_requests_go_on_while_one_hangs() -> None:
    first, released = threading.Lock(), threading.Event()

    def respond(_: int) -> bytes:
        if first.acquire(blocking=False):
            released.wait()
        return OK

    samples = probe("pod/web", respond, lambda found: len(found) == 5 and not released.set())
    assert len(samples) > 5 and not any(each.error for each in samples)


def test_time_without_a_cpu_is_reported_and_counts_toward_no_timeout() -> None:
    received, resumed = threading.Event(), threading.Event()

    def starve(_: object) -> None:
        if received.is_set() and not resumed.is_set():
            time.sleep(1.2)
            resumed.set()

    def respond(_: int) -> bytes:
        received.set()
        resumed.wait()
        return OK

    (sample,) = probe("pod/web", respond, bool, timeout_s=1.0, interval_s=60, on_state=starve)
    assert not sample.error and sample.starved_s >= 1.0


def test_connection_with_bytes_after_a_response_is_not_reused() -> None:
    stray = b"HTTP/1.1 204 No Content\r\nContent-Length: 4\r\n\r\nnull"
    samples = probe("pod/web", lambda _: stray, lambda found: len(found) > 20, keeps_open=True)
    assert {(each.reused, each.error) for each in samples} == {(False, "")}


def test_user_and_password_of_a_url_become_the_authorization_header() -> None:
    received = []
    probe("pod/web", lambda _: OK, bool, url="http://me:a%40b@web/", on_request=received.append)
    assert b"\r\nHost: web\r\n" in received[0] and b"\r\nAuthorization: Basic bWU6YUBi\r\n" in received[0]


@pytest.mark.parametrize(("text", "error"), [("green", ""), ("black", "HTTP 200 without the text of --contains")])
def test_required_text_may_span_chunks(text: str, error: str) -> None:
    response = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\ngre\r\n6\r\nen tea\r\n0\r\n\r\n"
    assert probe(f"pod/web --contains tea --contains {text}", lambda _: response, bool)[0].error == error


@pytest.mark.parametrize(("text", "outcome"), [("tea", "ok"), ("ee", "repeated"), ("aa", "ok"), ("x", "unexpected")])
def test_once_counts_a_text_across_chunks_without_overlaps(text: str, outcome: str) -> None:
    response = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nteaae\r\n5\r\neeeaz\r\n0\r\n\r\n"
    assert probe(f"pod/web --once {text}", lambda _: response, bool)[0].outcome == outcome


def test_sample_has_the_media_type_and_the_redirects_target_without_its_query() -> None:
    response = b"HTTP/1.1 302 Found\r\nContent-Type: Text/HTML; charset=utf-8\r\nLocation: login?token=1\r\n\r\n"
    sample = probe("pod/web", lambda _: response, bool, url="http://me:secret@web/shop/")[0]
    assert (sample.content_type, sample.location) == ("text/html", "http://web/shop/login")
