"""Many Python processes started at once: one loads their modules, and each begins as a fork of it.

A cluster's start is bound by a dozen processes that load much the same modules. The zygote, an early fork of the
supervisor (`head_start`), loads them once, in the order in which they are needed. What it forks is as `python -m
MODULE` would be: the supervisor's child, in a session of its own, with its own network namespace, log, sockets and
command line; only its memory is shared with the others as long as nobody writes to it. A node's PID 1 is forked, too,
and forks its agent and proxy in turn. No thread runs and no event loop was made where a fork begins.
"""

from __future__ import annotations

import functools
import gc
import importlib.util
import json
import os
import select
import signal
import socket
import sys
import threading
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import Final, NoReturn

from argosy.base import syscalls
from argosy.daemon import fork as forked
from argosy.daemon.loading import without_authorities
from argosy.deploy.linux import children, time_limits
from argosy.deploy.linux.children import Running, SpawnError
from argosy.deploy.nodes import boot

ANSWER_S: Final = 30.0
"""Loading a module may take seconds on a busy machine."""
QUIET_S: Final = 0.02
"""Orders come one by one; after so long a pause the next module is loaded ahead of its own."""
LARGEST: Final = 1 << 16
MOST_FDS: Final = 16
BOOT: Final = "argosy.deploy.nodes.boot"
IN_NODES: Final = ("argosy.node_agent", "argosy.node_agent.proxy", "argosy.node_agent.init")


class Zygote:
    """The supervisor's end. Its methods block, for one caller after the other."""

    def __init__(self, link: socket.socket, pid: int) -> None:
        """Of a child of this process that is in `run`, with the other end of `link`."""
        self._lock = threading.Lock()
        self._link, self._pid = link, pid

    def plan(self, log: str, modules: Sequence[str]) -> None:
        """Before the first fork: where it prints, and what it loads while nothing is asked of it.

        One that does not hear this refuses the first fork."""
        with suppress(OSError), open(log, "ab") as output:
            socket.send_fds(self._link, [json.dumps({"log": log, "ahead": modules}).encode()], [output.fileno()])

    def spawn(
        self, arguments: Sequence[str], *, namespace: str, log: str, sockets: Mapping[str, socket.socket]
    ) -> Running:
        """As `children.spawn`, of a `python -m MODULE FLAG…`. Raises SpawnError, from then on at once."""
        with ExitStack() as opened:
            try:
                output = opened.enter_context(open(log, "ab")).fileno()
                fds = [output, output]
                if namespace:
                    fds.append(opened.enter_context(open(namespace, "rb")).fileno())
                fds += [sock.fileno() for sock in sockets.values()]
            except OSError as error:
                raise SpawnError(f"{forked.module_of(arguments)}: {error}") from None
            return self._fork(arguments, [forked.module_of(arguments)], fds, list(sockets), bool(namespace))

    def boot(self, spec_file: str, log: int) -> str:
        """As `argosy.deploy.nodes.node.boot`. Raises SpawnError."""
        reader, writer = os.pipe()
        with open(reader, encoding="ascii") as answer:
            try:
                running = self._fork([sys.executable, "-m", BOOT, spec_file], IN_NODES, [writer, log], [], False)
            finally:
                os.close(writer)
            if not select.select([running.pidfd], [], [], time_limits.step_s(ANSWER_S))[0]:
                running.kill(signal.SIGKILL)
                select.select([running.pidfd], [], [])
            running.reap()
            return answer.read()

    def _fork(
        self, arguments: Sequence[str], loads: Sequence[str], fds: Sequence[int], names: Sequence[str], enters: bool
    ) -> Running:
        """`fds`: standard output, standard error, with `enters` a network namespace, and the sockets of `names`."""
        order = json.dumps({"arguments": arguments, "loads": loads, "enters": enters}).encode()
        with self._lock:
            try:
                self._link.settimeout(time_limits.step_s(ANSWER_S))
                socket.send_fds(self._link, [order], fds)
                answer = json.loads(self._link.recv(LARGEST))
                pid = int(answer["pid"])
                numbers = dict(zip(names, answer["sockets"], strict=True))
                return Running(pid, children.start_ticks(pid), syscalls.pidfd_open(pid), numbers)
            except (OSError, ValueError, KeyError) as error:
                self._end()
                raise SpawnError(f"{forked.module_of(arguments)}: no fork: {error!r}") from None

    def close(self) -> None:
        """What it forked lives on."""
        with self._lock:
            self._end()

    def _end(self) -> None:
        if self._link.fileno() >= 0:
            self._link.close()
            os.kill(self._pid, signal.SIGKILL)
            os.waitpid(self._pid, 0)


def _clear_attribute_cache() -> None:
    """Empty Python's attribute cache before a fork. A child that evicts its entries would copy many shared pages."""
    clear = (
        getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache
    )  # The first exists from Python 3.13.
    clear()


def serve(link: socket.socket, modules: Sequence[str]) -> list[str] | None:
    """Fork for each order. Returns in what was forked, with its command line; and None when nobody will ask again."""
    waiting, pause_s, prepared = deque(modules), 0.0, 0
    while True:
        while waiting and not select.select([link], [], [], pause_s)[0]:
            pause_s = 0.0
            _load(waiting.popleft())
        data, fds, _, _ = socket.recv_fds(link, LARGEST, MOST_FDS)
        if not data:
            return None
        order = json.loads(data)
        if "ahead" in order:
            waiting = deque([*waiting, *order["ahead"]])
            _belong_to(order["log"], fds[0])
            continue
        pause_s = QUIET_S
        for module in order["loads"]:
            # It is run as the main one, and must not be there already.
            sys.modules.pop(_load(module), None)
        gc.freeze()
        if len(sys.modules) != prepared:
            _clear_attribute_cache()
            prepared = len(sys.modules)
        sockets = fds[3:] if order["enters"] else fds[2:]
        pid = _fork_orphan()
        if pid == 0:
            link.close()
            os.setsid()
            os.dup2(fds[0], 1)
            os.dup2(fds[1], 2)
            if order["enters"]:
                syscalls.enter_network(fds[2])
            for fd in fds[: len(fds) - len(sockets)]:
                os.close(fd)
            arguments: list[str] = order["arguments"]
            return [*arguments, "--listen-fds", ",".join(map(str, sockets))] if sockets else arguments
        for fd in fds:
            os.close(fd)
        link.send(json.dumps({"pid": pid, "sockets": sockets}).encode())


def _belong_to(log: str, output: int) -> None:
    """By its log it is known as a process of its cluster, to whoever cleans up."""
    os.setsid()
    forked.show([sys.executable, "-m", __name__, "--log-file", log])
    for number in (1, 2):
        os.dup2(output, number)
    os.close(output)


@functools.cache
def _load(module: str) -> str:
    """A library, or what `python -m` runs by that name; gives the name of the module that this comes to."""
    with without_authorities():
        is_package = hasattr(importlib.import_module(module), "__path__")
        name = f"{module}.__main__" if is_package and importlib.util.find_spec(f"{module}.__main__") else module
        importlib.import_module(name)
    return name


def _fork_orphan() -> int:
    """The pid of a process whose parent is gone, so that it becomes the supervisor's child; 0 in that process."""
    reader, writer = os.pipe()
    between = os.fork()
    if between == 0:
        pid = os.fork()
        if pid == 0:
            os.close(reader)
            os.close(writer)
            return 0
        os.write(writer, str(pid).encode())
        os._exit(0)
    os.close(writer)
    with open(reader, "rb") as file:
        pid = int(file.read())
    os.waitpid(between, 0)
    return pid


def run(link: socket.socket, modules: Sequence[str]) -> NoReturn:
    """Be the zygote, beginning with `modules`; in what it forks, be that."""
    gc.disable()
    arguments = serve(link, modules)
    if arguments is not None and forked.module_of(arguments) == BOOT:
        arguments = boot.main(arguments[-1], execute=False)
    if arguments is not None:
        forked.become(arguments)
    forked.leave(None)
