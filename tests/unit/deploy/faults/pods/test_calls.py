"""Test that packets are counted as the right calls, from built segments and from a real capture."""

import contextlib
import os
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy.deploy.faults.pods.call_capture import NodeCapture
from argosy.deploy.faults.pods.calls import Call, CallReader
from argosy.deploy.linux import netns

KEY = "1234567890"
CLIENT, SERVER = bytes([10, 0, 0, 1]), bytes([10, 96, 0, 1])


def segment(sequence: int, content: bytes = b"", *, is_reply: bool = False) -> bytes:
    ends, ports = (SERVER + CLIENT, (80, 40000)) if is_reply else (CLIENT + SERVER, (40000, 80))
    tcp = struct.pack(">HHI4xBB6x", *ports, sequence % 2**32, 5 << 4, 0x18 if content else 0x02)
    return b"\x45" + bytes(8) + b"\x06" + bytes(2) + ends + tcp + content


def post(target: str = "/mail", headers: str = "", body: str = "") -> bytes:
    return f"POST {target} HTTP/1.1\r\nHOST:  mail:80\r\n{headers}\r\n{body}".encode()


def read(*messages: bytes, start: int = 0, every_s: float = 0.01) -> list[Call]:
    reader = CallReader()
    for number, content in enumerate((b"", *messages)):
        for _ in range(2):
            reader.add_from_client(segment(start + number, content), 100 + number * every_s)
    reader.add_from_client(segment(start + 1, messages[0]), 200.0)
    return reader.take_changes()


@pytest.mark.parametrize("start", [0, 2**32 - 2])
def test_a_connection_and_its_first_request_are_one_call_however_often_they_are_seen(start: int) -> None:
    calls = read(b"GET / HTTP/1.1\r\n\r\n", post(), f'{{"order": {KEY}}}'.encode(), start=start)
    assert [(each.method, each.host, each.keys) for each in calls] == [("GET", "", ()), ("POST", "mail:80", (KEY,))]


def test_the_messages_of_another_protocol_count_only_on_a_connection_that_is_kept() -> None:
    assert len(read(b"hello", b"password", b"query")) == 1
    assert len(read(b"query", b"query", b"query", every_s=2.0)) == 4


@pytest.mark.parametrize(
    ("first", "second", "is_same"),
    [
        ('"at": "2027-01-10T11:00:01.25Z"', '"at": "2027-01-10T11:02:07.5Z"', True),
        ('"id": "0f8fad5b-d9cb-469f-a165-70867728950e"', '"id": "7c9e6679-7425-40de-944b-e07fc1f90ae7"', True),
        ('"at": 1799000000.25', '"at": 1799000003.5', True),
        ('"event": "paid"', '"event": "sent"', False),
        ('"percent": 50', '"percent": 90', False),
    ],
)
def test_calls_that_differ_only_in_times_and_ids_are_the_same_work(first: str, second: str, is_same: bool) -> None:
    one, other = read(*(post(f"/mail/{KEY}", body=each) for each in (first, second)))
    assert (one.checksum == other.checksum) is is_same


@pytest.mark.parametrize(
    "form",
    [
        {"headers": "x-idempotency-key: %s\r\n"},
        {"body": '{"idempotencyKey": "%s"}'},
        {"target": "/?idempotency_key=%s"},
    ],
)
def test_an_idempotency_key_is_found_wherever_it_stands(form: dict[str, str]) -> None:
    messages = (post(**{name: text % value for name, text in form.items()}) for value in "aab")
    first, same, other, without = (each.idempotency for each in read(*messages, post()))
    assert first == same != other != without == 0


@given(st.lists(st.binary(max_size=80), max_size=5))
def test_malformed_packets_raise_only_what_the_capture_ignores(packets: list[bytes]) -> None:
    reader = CallReader()
    for each in packets:
        with contextlib.suppress(IndexError, ValueError, struct.error):
            reader.add_from_client(segment(1)[: len(each) // 2] + each, 0.0)
            reader.add_from_server(each)
    assert len(reader.take_changes()) <= len(packets)


@pytest.mark.root
@pytest.mark.parametrize("address", ["127.0.0.1", "::1"])
def test_a_capture_reports_the_calls_to_its_ports_with_their_statuses(address: str) -> None:
    def exchange(port: int) -> None:
        with (
            socket.create_server(
                (address, port), family=socket.AF_INET6 if ":" in address else socket.AF_INET
            ) as server,
            socket.create_connection((address, port)) as client,
            server.accept()[0] as served,
        ):
            client.sendall(post(f"/mail/{KEY}"))
            served.recv(1000)
            served.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
            client.recv(1000)
            served.sendall(b"HTTP/1.1 503 Busy\r\n\r\n")
            client.recv(1000)

    def observe() -> list[Call]:
        os.unshare(os.CLONE_NEWNET)
        netns.run_command(["ip", "link", "set", "lo", "up"])
        with contextlib.closing(NodeCapture("node", [80])) as capture:
            exchange(81)
            exchange(80)
            capture.watch([82])
            exchange(82)
            return capture.read().calls

    with ThreadPoolExecutor(1) as thread:
        calls = thread.submit(observe).result()
    assert [(each.port, each.keys, each.status) for each in calls] == [(80, (KEY,), 503), (82, (KEY,), 503)]
