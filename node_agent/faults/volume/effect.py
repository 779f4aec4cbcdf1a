"""Keeps one worker running for each pod with volume faults, and replaces a worker that has died or hangs."""

from __future__ import annotations

import functools
import os
import re
import socket
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import msgspec

from argosy.base.errors import describe_error
from argosy.base.processes import read_start_ticks
from argosy.files.open_files import open_descriptor, proc_fd_path
from argosy.host import Host
from argosy.node_agent.faults.effect import Outcome
from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.volume import calls, processes, ptrace
from argosy.node_agent.faults.volume.rules import Container
from argosy.node_agent.faults.volume.worker import MAX_MESSAGE_BYTES, Worker, deadline_of
from argosy.node_agent.faults.workers import Workers

RESPONSE_TIMEOUT_S: Final = 5.0
"""How long a worker may hang, and its pod with it, before it is replaced."""
STOP_GRACE_S: Final = 2.0


class VolumeFaults:
    """The effect behind `ioDelay`, `ioError` and `diskFull`. A worker's key is the PID of its pod's shim."""

    def __init__(
        self,
        host: Host,
        directory: Path,
        find_container: Callable[[int, int], Container | None] = processes.find_container,
    ) -> None:
        self._host = host
        self._directory = directory
        self._find_container = find_container
        self._workers = Workers(directory)
        self._previous_ids: set[str] | None = None
        """The injections of the previous call, which are unknown if another injector made it."""

    def apply(self, injections: list[Injection]) -> dict[str, Outcome]:
        """Make exactly these injections active, and return the outcomes of those that have one, by ID."""
        by_shim = defaultdict(list)
        for each in injections:
            by_shim[each.shim_pid].append(each)
        for key in set(self._workers.keys()) - set(map(str, by_shim)):
            self._stop(key, STOP_GRACE_S)
        outcomes: dict[str, Outcome] = {}
        for shim_pid, wanted in by_shim.items():
            outcomes |= self._apply_to_pod(shim_pid, wanted)
        self._previous_ids = {each.id for each in injections}
        return {key: outcome for key, outcome in outcomes.items() if any(outcome)}

    def _apply_to_pod(self, shim_pid: int, injections: list[Injection]) -> dict[str, Outcome]:
        key = str(shim_pid)
        lapse = ""
        if key in set(self._workers.keys()):
            try:
                return self._request(key, injections)
            except OSError as error:
                lapse = f"its tracer process {'hung' if isinstance(error, TimeoutError) else 'died'}"
            self._stop(key)
        if obstacle := _find_obstacle(shim_pid):
            return {each.id: Outcome(obstacle) for each in injections}
        if not read_start_ticks(shim_pid) or max(map(deadline_of, injections)) <= self._host.clock.monotonic():
            return {}  # The worker has ended with its pod or its faults.
        try:
            self._start(shim_pid, injections)
            outcomes = self._request(key, injections)
        except OSError as error:
            self._stop(key)
            return {each.id: Outcome(f"cannot start the tracer: {describe_error(error)}") for each in injections}
        lapsed = outcomes.keys() if self._previous_ids is None else outcomes.keys() & self._previous_ids
        return outcomes | {each: outcomes[each]._replace(lapse=lapse) for each in lapsed}

    def _start(self, shim_pid: int, injections: list[Injection]) -> None:
        find_container = functools.partial(self._find_container, shim_pid)
        with self._open_socket(str(shim_pid)) as (listener, address):
            with suppress(FileNotFoundError):
                os.unlink(address)
            listener.bind(address)
            listener.listen()
            listener.setblocking(False)
            worker = Worker(self._host, listener, shim_pid, find_container)
            self._workers.fork(str(shim_pid), lambda: worker.run(injections), descriptors=[listener.fileno()])

    def _stop(self, key: str, grace_s: float = 0.0) -> None:
        self._workers.stop(key, grace_s)
        (self._directory / f"{key}.sock").unlink(missing_ok=True)

    def _request(self, key: str, injections: list[Injection]) -> dict[str, Outcome]:
        with self._open_socket(key) as (connection, address):
            connection.settimeout(RESPONSE_TIMEOUT_S)
            connection.connect(address)
            connection.send(msgspec.json.encode(injections))
            if not (response := connection.recv(MAX_MESSAGE_BYTES)):
                raise ConnectionResetError("it exited without a response")
        return msgspec.json.decode(response, type=dict[str, Outcome])

    @contextmanager
    def _open_socket(self, key: str) -> Iterator[tuple[socket.socket, str]]:
        """Yield a new socket and a worker's address, which is short enough whatever the directory's path."""
        with (
            open_descriptor(str(self._directory), os.O_PATH) as directory,
            socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as opened,
        ):
            yield opened, f"{proc_fd_path(directory)}/{key}.sock"


def _find_obstacle(shim_pid: int) -> str:
    """Return what this node or pod lacks for volume faults, with the remedy, or "" if nothing is missing."""
    release = os.uname().release
    if not shim_pid:
        return "volume faults need a pod that containerd runs with crun or runc; use such a node and RuntimeClass"
    if ptrace.MACHINE not in ptrace.AUDIT_ARCH_BY_MACHINE:
        return f"volume faults are not supported on {ptrace.MACHINE}; run the pod on an x86_64 or aarch64 node"
    if tuple(map(int, re.findall(r"\d+", release)[:2])) < ptrace.MIN_KERNEL:
        return f"volume faults need Linux 5.3 or newer, but this node runs {release}; upgrade its kernel"
    try:
        calls.load_names()
    except OSError:
        return f"volume faults need {calls.LIBSECCOMP}; install the package libseccomp2 or libseccomp on the node"
    return ""
