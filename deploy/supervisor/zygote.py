"""The zygote, which speeds up cluster startup by importing modules once and forking each Python process.

Startup is dominated by a dozen processes that import mostly the same modules. The zygote, an early fork of the
supervisor (`head_start`), imports them before any fork. Each fork behaves like `python -m MODULE`: it is the
supervisor's child, with its own session, network namespace, log, sockets and command line, and shares only
copy-on-write memory. A node's PID 1 is forked too, and in turn forks its kubelet and proxy. No thread or event loop
exists at the time of a fork.

The zygote exits after half a minute. Forks gradually copy the shared memory, because CPython writes reference counts.
They exit without module teardown, which would copy the rest. tests/unit/test_imports.py pins what each entry point
imports.

Other measures shorten the start too. Nodes boot while the API server starts, and their kubelets and proxies wait up
to 10 seconds for it, because an early request would put them into backoff. A new cluster's first objects are created
32 at a time, so that they share disk syncs. A new etcd's first member campaigns as soon as it reaches a majority.
Code that runs in nodes is byte-compiled once on the host, unless the installer has done that.
"""

import functools
import gc
import importlib.util
import json
import os
import signal
import socket
import ssl
import sys
import threading
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import Final, NoReturn

from argosy._base import syscalls
from argosy._base.dataclass_cache import cached_methods
from argosy._base.descriptors import wait_readable
from argosy._base.processes import read_start_ticks
from argosy._servers.daemon import fork as forked
from argosy._servers.daemon.fast_imports import hide_system_ca_certs
from argosy.deploy.linux import time_limits
from argosy.deploy.linux.children import RunningProcess, SpawnError
from argosy.deploy.nodes import boot

RESPONSE_TIMEOUT_S: Final = 30.0
"""The timeout for the zygote's response. Importing a module can take seconds on a busy machine."""
MAX_MESSAGE_BYTES: Final = 1 << 16
MAX_FDS: Final = 16
BOOT_MODULE: Final = "argosy.deploy.nodes.boot"
NODE_MODULES: Final = ("argosy.node_agent", "argosy.node_agent.proxy", "argosy.node_agent.init")
FORKED_EARLY: Final = frozenset(("argosy.etcd", "argosy.control_plane.apiserver"))
IMPORTED_ON_DEMAND: Final = ("encodings.idna", "argosy._sdk.pods", "argosy._sdk.process")
"""Modules that most forks would otherwise import for themselves, on first use."""


class Zygote:
    """The supervisor's client for the zygote, a helper process that imports modules once and forks the cluster's
    processes.

    Its methods block, and concurrent calls are serialized.
    """

    def __init__(self, link: socket.socket, pid: int) -> None:
        """Wrap the child process `pid`, which serves fork requests on the other end of the socket `link`."""
        self._lock = threading.Lock()
        self._link, self._pid = link, pid

    def preload_modules(self, log: str, modules: Sequence[str]) -> None:
        """Send the zygote its log file and the modules to preload. Call this before the first fork.

        Errors are ignored here, because the first fork then fails too.
        """
        with suppress(OSError), open(log, "ab") as output:
            socket.send_fds(self._link, [json.dumps({"log": log, "ahead": modules}).encode()], [output.fileno()])

    def spawn(
        self, arguments: Sequence[str], *, namespace: str, log: str, sockets: Mapping[str, socket.socket]
    ) -> RunningProcess:
        """Start the command `python -m MODULE FLAG…` as `children.spawn` does, but as a fork with its modules already
        imported.

        Raises SpawnError on failure. After one fork has failed, all later calls fail at once.
        """
        with ExitStack() as opened:
            try:
                output = opened.enter_context(open(log, "ab")).fileno()
                fds = [output, output]
                if namespace:
                    fds.append(opened.enter_context(open(namespace, "rb")).fileno())
                fds += [sock.fileno() for sock in sockets.values()]
            except OSError as error:
                raise SpawnError(f"{forked.module_from_command(arguments)}: {error}") from None
            return self._fork(arguments, [forked.module_from_command(arguments)], fds, list(sockets), bool(namespace))

    def boot_node(self, spec_file: str, log: int) -> str:
        """Boot a node from a fork, like `argosy.deploy.nodes.node.run_boot_script`. Raises SpawnError."""
        reader, writer = os.pipe()
        with open(reader, encoding="ascii") as answer:
            try:
                running = self._fork(
                    [sys.executable, "-m", BOOT_MODULE, spec_file], NODE_MODULES, [writer, log], [], False
                )
            finally:
                os.close(writer)
            if not wait_readable(running.pidfd, timeout_s=time_limits.step_timeout_s(RESPONSE_TIMEOUT_S)):
                running.send_signal(signal.SIGKILL)
                wait_readable(running.pidfd)
            running.reap()
            return answer.read()

    def _fork(
        self, arguments: Sequence[str], loads: Sequence[str], fds: Sequence[int], names: Sequence[str], enters: bool
    ) -> RunningProcess:
        """Ask the zygote process to import the modules in `loads` and fork a child that runs `arguments`.

        `fds` holds the child's stdout and stderr, then a network namespace to enter if `enters` is set, then one
        listening socket for each of `names`.
        """
        order = json.dumps({"arguments": arguments, "loads": loads, "enters": enters}).encode()
        with self._lock:
            try:
                self._link.settimeout(time_limits.step_timeout_s(RESPONSE_TIMEOUT_S))
                socket.send_fds(self._link, [order], fds)
                answer = json.loads(self._link.recv(MAX_MESSAGE_BYTES))
                pid = int(answer["pid"])
                numbers = dict(zip(names, answer["sockets"], strict=True))
                return RunningProcess(pid, read_start_ticks(pid), syscalls.pidfd_open(pid), numbers)
            except (OSError, ValueError, KeyError) as error:
                self._end()
                raise SpawnError(f"{forked.module_from_command(arguments)}: cannot fork: {error!r}") from None

    def close(self) -> None:
        """Stop the zygote, the helper process that forks the cluster's processes. Those that it already forked keep
        running.
        """
        with self._lock:
            self._end()

    def _end(self) -> None:
        if self._link.fileno() >= 0:
            self._link.close()
            os.kill(self._pid, signal.SIGKILL)
            os.waitpid(self._pid, 0)


def serve_fork_requests(link: socket.socket, modules: Sequence[str]) -> list[str] | None:
    """Fork a child for each request on the socket `link`, after importing `modules`.

    Like `fork`, this returns in several processes: each child gets the command line that it must run, and the parent
    gets None once the socket closes.
    """
    waiting, prepared = deque(modules), 0
    while True:
        while waiting and not wait_readable(link, timeout_s=0):
            _load(waiting.popleft())
        data, fds, _, _ = socket.recv_fds(link, MAX_MESSAGE_BYTES, MAX_FDS)
        if not data:
            return None
        order = json.loads(data)
        if "ahead" in order:
            waiting = deque([*waiting, *order["ahead"]])
            _redirect_output(order["log"], fds[0])
            continue
        # A module that is imported after a fork dirties pages that the earlier forks share. But etcd and the API
        # server take long to start, so they do not wait for the modules of the processes that wait for them.
        while waiting and (waiting[0] in order["loads"] or not set(order["loads"]) <= FORKED_EARLY):
            _load(waiting.popleft())
        for module in order["loads"]:
            # The module will run as __main__, so it must not be in sys.modules already.
            sys.modules.pop(_load(module), None)
        gc.freeze()
        if len(sys.modules) > prepared:
            sys._clear_internal_caches()  # A child that evicts Python's attribute cache would copy many shared pages.
            prepared = len(sys.modules)
        sockets = fds[3:] if order["enters"] else fds[2:]
        pid = _fork_orphan()
        if pid == 0:
            link.close()
            os.setsid()
            os.dup2(fds[0], 1)
            os.dup2(fds[1], 2)
            if order["enters"]:
                syscalls.enter_network_namespace(fds[2])
            for fd in fds[: len(fds) - len(sockets)]:
                os.close(fd)
            arguments: list[str] = order["arguments"]
            return [*arguments, "--listen-fds", ",".join(map(str, sockets))] if sockets else arguments
        for fd in fds:
            os.close(fd)
        link.send(json.dumps({"pid": pid, "sockets": sockets}).encode())


def _redirect_output(log: str, output: int) -> None:
    """Send this process's stdout and stderr to the descriptor `output`, and put the path `log` in its visible command
    line.

    Cluster cleanup finds the process by that path.
    """
    os.setsid()
    forked.set_proc_cmdline([sys.executable, "-m", __name__, "--log-file", log])
    for number in (1, 2):
        os.dup2(output, number)
    os.close(output)


@functools.cache
def _load(module: str) -> str:
    """Import a module, or the package's `__main__` if it has one, and return the imported name."""
    with hide_system_ca_certs(), cached_methods():
        is_package = hasattr(importlib.import_module(module), "__path__")
        name = f"{module}.__main__" if is_package and importlib.util.find_spec(f"{module}.__main__") else module
        importlib.import_module(name)
    return name


def _fork_orphan() -> int:
    """Fork twice and let the intermediate process exit, so that the new process is reparented to the supervisor.

    Like `os.fork`, return the new PID in the caller and 0 in the new process.
    """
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
    """Run the zygote's main loop, which imports `modules` and forks on request. Each forked child runs its requested
    program.
    """
    gc.disable()
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # OpenSSL builds its tables of algorithms now, and the forks share them.
    arguments = serve_fork_requests(link, [*IMPORTED_ON_DEMAND, *modules])
    if arguments is not None and forked.module_from_command(arguments) == BOOT_MODULE:
        arguments = boot.main(arguments[-1], execute=False)
    if arguments is not None:
        forked.run_as_main(arguments)
    forked.exit_without_teardown(None)
