"""The injector's handling of the stand-in's requests."""

import signal
import socket
from pathlib import Path
from unittest.mock import Mock

import msgspec

from argosy._base.host import RealClock
from argosy.node_agent.faults.injection import Request, Response
from argosy.node_agent.faults.injector import STAND_IN, InjectorServer
from argosy.node_agent.faults.workers import Workers


def test_stand_in_reads_without_a_check_and_yields_to_the_kubelet(tmp_path: Path) -> None:
    applied = []
    workers = Workers(tmp_path)
    workers.fork(STAND_IN, signal.pause)
    server = InjectorServer(RealClock(), Mock(apply=applied.append, response=Response), tmp_path, "")

    def send(request: Request) -> list:
        applied.clear()
        ours, theirs = socket.socketpair()
        with ours, theirs:
            ours.sendall(msgspec.json.encode(request) + b"\n")
            server._respond(theirs)
        return applied

    try:
        assert send(Request(None, is_from_kubelet=False)) == []
        assert send(Request([], is_from_kubelet=False)) == [[]]
        assert send(Request([])) == [[]] and not workers.pid(STAND_IN)
        assert send(Request([], is_from_kubelet=False)) == []
    finally:
        workers.stop(STAND_IN)
