"""The process that runs one command, keeps the end of its output, and ends its descendants.

It is a subreaper, so it stays the ancestor of a process that calls setsid or loses its parent, and that needs no
privileges. Its input is a socket to `running.py`, which sends one order and gets one report, each a line of JSON.
Further input asks it to end the command. So does the end of the input, which shows that its caller was killed.

It starts for each run of a command, so it is a script that imports little, and only from the standard library.
"""

import contextlib
import ctypes
import json
import os
import select
import signal
import subprocess
import time  # noqa: TID251

MAX_KEPT_BYTES = 256 << 10
TERMINATION_S = 10.0
"""How long a command may take to clean up after each signal, as Helm and `argosy upgrade` do after SIGINT."""
_ENDINGS = ((0, 0.2), (signal.SIGTERM, 2.0), (signal.SIGKILL, 5.0))
"""The signals for descendants, and the seconds to wait after each. The first only lets a `tee` finish by itself."""
_POLL_S = 0.05
_PR_SET_CHILD_SUBREAPER = 36
_CALLER = 0
_CLUSTER_MODULES = b"\0-m\0argosy.deploy."


class _Keeper:
    def __init__(self) -> None:
        self.pid = 0
        self._process: subprocess.Popen[bytes] | None = None
        """It is only held, because its finalizer would reap the command."""
        self.code: int | None = None
        self.output = bytearray()
        self.is_stopped = self.is_abandoned = False
        self.has_children = True
        self._output, self._command_output = os.pipe()
        self._signals, wakeup = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(wakeup, warn_on_full_buffer=False)
        for number in (signal.SIGCHLD, signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda *_: None)
        self._poll = select.poll()
        for each in (_CALLER, self._output, self._signals):
            self._poll.register(each, select.POLLIN)

    def start(self, words: list[bytes], environment: dict[bytes, bytes]) -> None:
        """Start the command. Raises OSError or ValueError."""
        ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        # This process keeps the pipe's other end open too, so the pipe never reports its end.
        # Not every build of Python has `setsid` in `posix_spawn`.
        self._process = subprocess.Popen(
            words,
            stdin=subprocess.DEVNULL,
            stdout=self._command_output,
            stderr=self._command_output,
            env=environment,
            start_new_session=True,
        )
        self.pid = self._process.pid

    def step(self, timeout_s: float | None) -> None:
        """Wait until something happens, and take note of it."""
        for descriptor, _ in self._poll.poll(None if timeout_s is None else max(0.0, timeout_s) * 1000):
            try:
                data = os.read(descriptor, 1 << 20)
            except ConnectionError:
                data = b""
            if descriptor == self._output:
                self.output += data
                del self.output[:-MAX_KEPT_BYTES]
            elif descriptor == _CALLER:
                self.is_stopped, self.is_abandoned = True, not data
                self._poll.unregister(_CALLER)
            elif set(data) != {signal.SIGCHLD}:
                self.is_stopped = True
        try:
            while (child := os.waitpid(-1, os.WNOHANG))[0]:
                if child[0] == self.pid:
                    self.code = os.waitstatus_to_exitcode(child[1])
        except ChildProcessError:
            self.has_children = False

    def end_command(self, signals: tuple[int, ...]) -> None:
        """Signal the command's process group, as a terminal would, until the command has exited."""
        for number in signals:
            deadline_s = time.monotonic() + TERMINATION_S
            if self.code is None:
                _kill(-self.pid, number)
            while self.code is None and time.monotonic() < deadline_s:
                self.step(deadline_s - time.monotonic())

    def list_descendants(self) -> set[int]:
        """Return the descendants that run, except the processes of a cluster that `argosy start` has started."""
        if not self.has_children:
            return set()
        children: dict[int, list[int]] = {}
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            if fields := _read(pid, "stat").rpartition(b")")[2].split():  # The name can contain anything.
                children.setdefault(int(fields[1]), []).append(pid)
        found, parents = set(), [os.getpid()]
        while parents:
            own = [each for each in children.pop(parents.pop(), ()) if _CLUSTER_MODULES not in _read(each, "cmdline")]
            found.update(own)
            parents += own
        return found

    def end_descendants(self) -> None:
        """End the descendants, also those that they start meanwhile."""
        for number, wait_s in _ENDINGS:
            deadline_s, signalled = time.monotonic() + wait_s, set[int]()
            while time.monotonic() < deadline_s:
                if not (left := self.list_descendants()):
                    return
                for pid in left - signalled:
                    _kill(pid, number)
                signalled |= left
                next_s = time.monotonic() + _POLL_S
                while self.has_children and time.monotonic() < next_s:
                    self.step(next_s - time.monotonic())


def _read(pid: int, name: str) -> bytes:
    try:
        with open(f"/proc/{pid}/{name}", "rb") as file:
            return file.read()
    except OSError:
        return b""


def _kill(pid: int, number: int) -> None:
    with contextlib.suppress(OSError):  # It has exited, or `sudo` has made it another user's.
        os.kill(pid, number)


def _report(**fields: object) -> None:
    data = json.dumps(fields).encode() + b"\n"
    with contextlib.suppress(OSError):  # The caller may be gone.
        while data:
            data = data[os.write(_CALLER, data) :]


def main() -> None:
    """Carry out the order on the first line of input."""
    line = rest = b""
    while not line.endswith(b"\n"):
        if not (data := os.read(_CALLER, 1 << 20)):
            return
        head, newline, rest = data.partition(b"\n")
        line += head + newline
    order, keeper = json.loads(line), _Keeper()
    keeper.is_stopped = bool(rest)  # The request to stop may arrive together with the order.
    # Words and variables are bytes, which travel as Latin-1.
    environment = {name.encode("latin-1"): value.encode("latin-1") for name, value in order["environment"].items()}
    try:
        keeper.start([each.encode("latin-1") for each in order["words"]], environment)
    except (OSError, ValueError) as error:
        _report(error=getattr(error, "strerror", None) or str(error))
        return
    while keeper.code is None and not keeper.is_stopped:
        keeper.step(None)
    if keeper.is_abandoned and order["descendants"] == "stay":
        # An `argosy up` that went on could create its cluster after that has been removed.
        keeper.end_command((signal.SIGKILL,))
    keeper.end_command((signal.SIGINT, signal.SIGTERM, signal.SIGKILL))
    is_serving = order["descendants"] == "serve" and not keeper.is_stopped and bool(keeper.list_descendants())
    if not is_serving and order["descendants"] != "stay":
        keeper.end_descendants()
    keeper.step(0.0)  # The command may have written more between the last read and its exit.
    _report(code=keeper.code, output=keeper.output.decode(errors="replace"), is_serving=is_serving)
    if is_serving:
        while keeper.has_children and not keeper.is_stopped:
            keeper.step(None)
        keeper.end_descendants()


if __name__ == "__main__":
    main()
