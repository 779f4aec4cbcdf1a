"""Starts and tracks processes that outlive their parent, for the supervisor.

Each runs in its own session and is watched through a pidfd. A later supervisor finds it by its PID and start time.
"""

import contextlib
import json
import os
import signal
import socket
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from argosy._base import syscalls
from argosy._base.errors import UserError
from argosy._base.files.log_rotation import open_process_log
from argosy._base.processes import is_still_running, read_start_ticks, read_stat
from argosy._base.well_known import SAFE_PATH_ENV
from argosy.deploy.linux.polling import wait_until

_PR_SET_CHILD_SUBREAPER: Final = 36


SETTINGS_ENV: Final = ("ARGOSY_DEFER_WRITES", "ARGOSY_STALL_MS")
"""The variables that pass from `argosy up` to every component."""
LOW_OVERHEAD_ENV: Final = {
    "MALLOC_ARENA_MAX": "2",
    "OPENBLAS_NUM_THREADS": "1",
    # Children are started by vfork and exec. gRPC's fork handlers would only log noise at each.
    "GRPC_ENABLE_FORK_SUPPORT": "0",
    # aiohttp spends 0.2 s reading the system's CA bundle at import. CAs are still found on demand, by hash, in
    # /etc/ssl/certs.
    "SSL_CERT_FILE": os.devnull,
    **SAFE_PATH_ENV,
}
"""Environment variables that reduce every Python process's memory, threads, startup time and log noise."""


REAP_TIMEOUT_S: Final = 3.0


class SpawnError(UserError):
    """A process could not be started; the message says which and why."""


def inherit_environment(names: Sequence[str]) -> dict[str, str]:
    """Return those of the named environment variables that are set, to pass to a child."""
    return {name: os.environ[name] for name in names if name in os.environ}


def child_environment() -> dict[str, str]:
    """Return the environment of a cluster's processes on the host."""
    return {**inherit_environment(("PATH", "HOME", "LANG", "PYTHONPATH", *SETTINGS_ENV)), **LOW_OVERHEAD_ENV}


def kill_session(leader: subprocess.Popen[bytes]) -> None:
    """Kill a session leader and its process group, and reap the leader."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(leader.pid, signal.SIGKILL)
    leader.wait()


def become_subreaper() -> None:
    """Make orphaned descendants children of this process, so that it can reap them."""
    syscalls.libc.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def reap_orphans(pids: Iterable[int]) -> None:
    """Wait briefly until these killed processes are gone, and reap any that have been reparented to this process."""
    left = set(pids)

    def gone() -> bool:
        for pid in list(left):
            with contextlib.suppress(ChildProcessError):
                os.waitpid(pid, os.WNOHANG)
            if not os.path.exists(f"/proc/{pid}"):
                left.remove(pid)
        return not left

    wait_until(gone, REAP_TIMEOUT_S)


def is_stopped(pid: int) -> bool:
    """Return whether a signal such as SIGSTOP has stopped a process."""
    return read_stat(pid).state == "T"


def read_recorded_children(path: str, only: str | None = None) -> dict[str, int]:
    """Return the PID of each process in a supervisor's list of children that is still running, by name.

    With `only`, no other process is looked at.
    """
    try:
        with open(path, encoding="utf-8") as file:
            read = json.load(file)
        wanted = ((name, item) for name, item in read.items() if only in (None, name))
        return {name: int(item["pid"]) for name, item in wanted if is_still_running(item["pid"], item["ticks"])}
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        return {}


def read_recorded_pids(path: str) -> set[int]:
    """Return the processes in a supervisor's list of children that are still running."""
    return set(read_recorded_children(path).values())


def read_parent_pid(pid: int) -> int:
    """Return a process's parent PID, or 0 if it is not running."""
    return read_stat(pid).parent_pid


def shares_namespace(pid: int, kind: str) -> bool:
    """Return whether a process is in this process's namespace of a kind such as `user`. False if that is unknown."""
    try:
        return os.path.samefile(f"/proc/{pid}/ns/{kind}", f"/proc/self/ns/{kind}")
    except OSError:
        # A kernel without this kind of namespace has no such files.
        return not os.path.exists(f"/proc/self/ns/{kind}")


def read_command_line(pid: int) -> list[str]:
    """Return a process's arguments, or `[""]` if it is not running."""
    try:
        with open(f"/proc/{pid}/cmdline", "rb") as file:
            return file.read().decode(errors="replace").split("\0")
    except OSError:
        return [""]


@dataclass(frozen=True)
class RunningProcess:
    """A running process: its pidfd becomes readable when it ends."""

    pid: int
    start_ticks: int
    pidfd: int
    listen_fds: Mapping[str, int]
    """The descriptor numbers, in that process, of the listening sockets that it was given."""
    popen: subprocess.Popen[bytes] | None = None
    is_adopted: bool = False

    def send_signal(self, number: signal.Signals) -> None:
        """Send a signal, unless the process has exited."""
        with contextlib.suppress(ProcessLookupError):
            syscalls.pidfd_send_signal(self.pidfd, number)

    def reap(self) -> str:
        """Reap the process after it has exited, close its pidfd, and return how it ended.

        The result is text such as `code 1` or `signal SIGKILL`. It is `unknown` if the process was not a child of
        this one.
        """
        os.close(self.pidfd)
        status: int | None = None
        if self.popen is not None:
            status = self.popen.wait()
        else:
            with contextlib.suppress(ChildProcessError):
                _, raw = os.waitpid(self.pid, os.WNOHANG)
                status = os.waitstatus_to_exitcode(raw)
        if status is None:
            return "unknown"
        return f"signal {signal.Signals(-status).name}" if status < 0 else f"code {status}"


def spawn(
    arguments: Sequence[str],
    *,
    namespace: str,
    log: str,
    sockets: Mapping[str, socket.socket],
    environment: Mapping[str, str],
) -> RunningProcess:
    """Start a process in a network namespace, its output appended to `log`. Raises SpawnError."""
    fds = {name: sock.fileno() for name, sock in sockets.items()}
    line = list(arguments)
    if fds:
        line += ["--listen-fds", ",".join(str(fd) for fd in fds.values())]
    if namespace:
        line = ["nsenter", f"--net={namespace}", "--", *line]
    try:
        with open_process_log(log) as output:
            popen = subprocess.Popen(
                line,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                pass_fds=tuple(fds.values()),
                start_new_session=True,
                env=dict(environment),
                cwd="/",
            )
        return RunningProcess(popen.pid, read_start_ticks(popen.pid), syscalls.pidfd_open(popen.pid), fds, popen)
    except OSError as error:
        raise SpawnError(f"{arguments[0]}: {error}") from None


def adopt_process(
    pid: int, *, ticks: int | None = None, fds: Mapping[str, int] | None = None
) -> RunningProcess | None:
    """Open a pidfd for a process that was started elsewhere, and return a handle for watching it.

    Return None if the process has exited, or if `ticks` is set and differs from its start time, which means that the
    PID was reused. `fds` holds the descriptor numbers of the process's listening sockets by name.
    """
    try:
        pidfd = syscalls.pidfd_open(pid)
    except OSError:
        return None
    found = read_start_ticks(pid)
    if found == 0 or ticks not in (None, found):
        os.close(pidfd)
        return None
    return RunningProcess(pid, found, pidfd, fds or {}, None, is_adopted=True)


def duplicate_socket(running: RunningProcess, name: str) -> socket.socket:
    """Copy the listening socket called `name` out of another running process with pidfd_getfd(2). Raises OSError."""
    sock = socket.socket(fileno=syscalls.pidfd_getfd(running.pidfd, running.listen_fds[name]))
    if sock.type == socket.SOCK_STREAM and not sock.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
        sock.close()
        raise OSError("no longer a listening socket")
    return sock
