"""Test that the supervisor's sockets follow the topology, and that a bind failure names the socket."""

from __future__ import annotations

import socket

import pytest

from argosy.deploy.spec.topology import LOOPBACK, Listener
from argosy.deploy.supervisor.listening_sockets import CannotListen, ListeningSockets
from tests.ports import free_ports


def test_sockets_are_kept_until_their_address_changes() -> None:
    first, second, other = free_ports(3)
    sockets = ListeningSockets()
    wanted = {"host": Listener("", LOOPBACK, first), "dns": Listener("", LOOPBACK, second)}
    sockets.open(wanted, {})
    before = sockets.of(wanted)
    assert not sockets.moved(wanted)
    moved = {**wanted, "dns": Listener("", LOOPBACK, other)}
    assert sockets.moved(moved) == {"dns"}
    sockets.close({"dns"})
    sockets.open(moved, {})
    after = sockets.of(wanted)
    assert after["host"] is before["host"] and after["dns"].getsockname() == (LOOPBACK, other)
    sockets.open({}, {})
    assert [sock.fileno() for sock in (*before.values(), *after.values())] == [-1] * 4, "all are closed"


def test_a_port_in_use_is_named() -> None:
    with socket.create_server((LOOPBACK, 0)) as server:
        port = server.getsockname()[1]
        with pytest.raises(CannotListen, match=f"cannot listen on {LOOPBACK}:{port}: Address already in use"):
            ListeningSockets().open({"host": Listener("", LOOPBACK, port)}, {})
