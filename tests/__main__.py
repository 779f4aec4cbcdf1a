"""`python -m tests` runs every test in four parallel pytest sessions, together with the static checks.

The end-to-end tests mostly wait for clusters and are split into two equally long sessions (tests/e2e/conftest.py).
The other tests run at a lower priority so that the clusters do not wait for CPU, and in two sessions so that they use
both cores once the clusters are gone. Each output line is prefixed with its session.

Any failure fails the run, and no test is rerun. Each session writes its CPU time per test file to
.pytest_cache/SESSION/cpu-times.txt, and each failure to failures.txt beside it.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.cpu_time import CpuClock
from tests.e2e import clients
from tests.root import ROOT
from tests.targets import SESSIONS
from tests.termination import interrupt_group, interrupt_on_termination

LOW_PRIORITY_SESSIONS = ("core", "rest")
"""The sessions that run at a lower CPU priority."""
NICE_COMMAND = ("nice", "-n", "5")
CHECKS = ("make", "--no-print-directory", "lint", "types", "imports")
MAX_ERROR_LINES = 10
# pytest remembers here what failed.
CACHE = ROOT / ".pytest_cache"


class LabeledProcess:
    """A process whose lines are printed with its name."""

    def __init__(self, name: str, command: Sequence[str], output: threading.Lock) -> None:
        self.name = name
        self._output = output
        self.process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            # SIGHUP or SIGTERM to the runner's group would end pytest without its cleanup. A session of its own
            # would also prevent that, but Linux's autogroups make `nice` ineffective between sessions.
            process_group=0,
        )
        self._copying = threading.Thread(target=self._copy, daemon=True)
        self._copying.start()

    def _copy(self) -> None:
        """Print each line of the process's output as soon as it is complete."""
        assert self.process.stdout is not None
        for line in self.process.stdout:
            with contextlib.suppress(OSError):  # If our output is closed, a full pipe must not block the process.
                self.print_line(line)

    def print_line(self, line: str) -> None:
        with self._output:
            print(f"{self.name:>5} | {line.rstrip()}", flush=True)

    def wait(self) -> int:
        """Wait for the process to exit and its output to be printed, and return its exit code."""
        code = self.process.wait()
        self._copying.join()
        return code


class PytestSession(LabeledProcess):
    """A pytest process with its own cache of failed tests."""

    def __init__(self, name: str, arguments: Sequence[str], cache: Path, output: threading.Lock) -> None:
        self._cache = cache / name
        reports = ("-o", f"cache_dir={self._cache}", f"--cpu-times={self._cache / 'cpu-times.txt'}")
        command = (sys.executable, "-m", "pytest", *arguments, *reports, f"--failures={self._cache / 'failures.txt'}")
        shutil.rmtree(self._cache, ignore_errors=True)
        super().__init__(name, (*(NICE_COMMAND if name in LOW_PRIORITY_SESSIONS else ()), *command), output)

    def wait(self) -> int:
        """Like `LabeledProcess.wait`, but a session fails if a test ends its process, even with the code 0."""
        if (code := super().wait()) == 0 and not (self._cache / "cpu-times.txt").exists():
            self.print_line("pytest exited before it had finished")
            return 1
        return code

    def failed_tests(self) -> list[str]:
        """Return the node IDs of the tests that failed in the last run."""
        try:
            return list(json.loads((self._cache / "v/cache/lastfailed").read_bytes()))
        except FileNotFoundError:
            return []

    def last_errors(self) -> list[str]:
        """Return the last error lines of the tracebacks, which pytest starts with an E."""
        try:
            lines = (self._cache / "failures.txt").read_text(errors="replace").splitlines()
        except FileNotFoundError:
            return []
        return [line for line in lines if line.startswith("E  ")][-MAX_ERROR_LINES:]


@interrupt_on_termination()
def wait_for_all(processes: Sequence[LabeledProcess]) -> dict[LabeledProcess, int]:
    """Return each process's exit code. On a stop signal, interrupt them and wait for their cleanup."""
    while True:
        try:
            return {process: process.wait() for process in processes}
        except KeyboardInterrupt:
            for labeled in processes:
                interrupt_group(labeled.process)


def main(
    sessions: Mapping[str, Sequence[str]] = SESSIONS, cache: Path = CACHE, checks: Sequence[str] = CHECKS
) -> int:
    # A script's background process ignores SIGINT. The sessions would inherit that and could not be stopped.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # Hundreds of processes import the same modules, and only the first should have to compile them.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    cpu = CpuClock()
    began_s = time.monotonic()
    output = threading.Lock()
    checking = [LabeledProcess("check", (*NICE_COMMAND, *checks), output)] if checks else []
    running = [PytestSession(name, arguments, cache, output) for name, arguments in sessions.items()]
    codes = wait_for_all([*checking, *running])
    for session in running:
        # Repeat the failures at the end, where they are easy to find in a long log.
        if codes[session]:
            for line in session.last_errors():
                session.print_line(line)
            for test in session.failed_tests():
                session.print_line(f"FAILED {test}")
    for session, code in codes.items():
        session.print_line("passed" if code == 0 else f"failed, exit code {code}")
    if os.geteuid() != 0:
        print("The tests that need root were left out; each session lists them above. `sudo make test` runs all.")
    print(f"wall time {time.monotonic() - began_s:.0f} s, CPU time {cpu.read_s():.0f} s{cpu.caveat}")
    return 1 if any(codes.values()) else 0


if __name__ == "__main__":
    # Download before the sessions start, so that a failure is reported once and at the beginning.
    if os.geteuid() == 0:
        clients.debian_kubectl()
    sys.exit(main())
