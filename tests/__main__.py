"""`python -m tests`: every test, in four sessions of pytest side by side, and the static checks beside them.

The end-to-end tests mostly wait for a cluster. They are two sessions that take equally long
(tests/e2e/conftest.py). Everything else finds room beside them, at a lower priority, as what is waited for shall not
wait for processors, and in two sessions, to use both when the clusters are gone. A line says of which session it is.

Hundreds of real processes on a machine that is busy throughout meet stalls that no deadline in a test foresees. So
the few that failed are run once more at the end, alone, and named as unsteady if they pass then: each is a bug to be
found, in a test or in Argosy. Exits with 1 when one fails again, or when more failed than chance explains.
"""

from __future__ import annotations

import json
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.e2e import clients
from tests.root import ROOT

CORE = (
    *(f"tests/unit/control_plane/{name}" for name in ("apiserver", "autoscaler", "controllers")),
    "tests/unit/etcd",
)
SESSIONS = {
    "e2e": ("tests/e2e", "-m", "not apart"),
    "apart": ("tests/e2e", "-m", "apart"),
    "core": (*CORE, "tests/conformance"),
    "rest": ("tests/unit", *(f"--ignore={folder}" for folder in CORE), "tests/sim", "tests/page"),
}
PATIENT = ("core", "rest")
"""Sessions that find room beside the others."""
LESSER = ("nice", "-n", "5")
CHECKS = ("make", "--no-print-directory", "lint", "types", "imports")
# pytest remembers here what failed.
CACHE = ROOT / ".pytest_cache"
MOST_TRIED_AGAIN = 3
TESTS_FAILED = 1


class Running:
    """A process whose lines are printed with its name."""

    def __init__(self, name: str, command: Sequence[str], output: threading.Lock) -> None:
        self.name = name
        self._output = output
        self._start(command)

    def _start(self, command: Sequence[str]) -> None:
        self.process = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
        )
        self._copying = threading.Thread(target=self._copy, daemon=True)
        self._copying.start()

    def _copy(self) -> None:
        """Each line as soon as it is whole."""
        assert self.process.stdout is not None
        for line in self.process.stdout:
            self.say(line)

    def say(self, line: str) -> None:
        with self._output:
            print(f"{self.name:>5} | {line.rstrip()}", flush=True)

    def wait(self) -> int:
        """Until it has ended and all is printed; its exit code."""
        code = self.process.wait()
        self._copying.join()
        return code


class Session(Running):
    """One pytest with its own memory of what failed."""

    def __init__(self, name: str, arguments: Sequence[str], cache: Path, output: threading.Lock) -> None:
        self._cache = cache / name
        self._command = (sys.executable, "-m", "pytest", *arguments, "-o", f"cache_dir={self._cache}")
        shutil.rmtree(self._cache, ignore_errors=True)
        super().__init__(name, (*(LESSER if name in PATIENT else ()), *self._command), output)

    def failed(self) -> list[str]:
        """The tests that failed last, as pytest names them."""
        try:
            return list(json.loads((self._cache / "v/cache/lastfailed").read_bytes()))
        except FileNotFoundError:
            return []

    def try_again(self) -> int:
        """Only what failed, now that nothing else runs; the exit code."""
        unsteady = self.failed()
        self._start((*self._command, "--last-failed"))
        code = self.wait()
        if code == 0:
            for test in unsteady:
                self.say(f"UNSTEADY {test}: failed beside others, passed alone")
        return code


def main(
    sessions: Mapping[str, Sequence[str]] = SESSIONS, cache: Path = CACHE, checks: Sequence[str] = CHECKS
) -> int:
    # A script's background process ignores it, and would hand that on to the sessions, which it is to stop.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    output = threading.Lock()
    checking = [Running("check", (*LESSER, *checks), output)] if checks else []
    running = [Session(name, arguments, cache, output) for name, arguments in sessions.items()]
    stopped = False

    def stop(*_: object) -> None:
        """They clean up and end, as they do when the terminal tells all of us to stop."""
        nonlocal stopped
        stopped = True
        for session in [*checking, *running]:
            session.process.send_signal(signal.SIGINT)

    signal.signal(signal.SIGTERM, stop)
    while True:
        try:
            codes: dict[Running, int] = {session: session.wait() for session in [*checking, *running]}
        except KeyboardInterrupt:
            stopped = True
            continue
        break
    if not stopped and sum(len(session.failed()) for session in running) <= MOST_TRIED_AGAIN:
        codes.update({session: session.try_again() for session in running if codes[session] == TESTS_FAILED})
    for session in running:
        # Named again where whoever looks at the end of a long log sees them.
        for test in session.failed() if codes[session] else ():
            session.say(f"FAILED {test}")
    for session, code in codes.items():
        session.say("passed" if code == 0 else f"failed, exit code {code}")
    return 1 if any(codes.values()) else 0


if __name__ == "__main__":
    # Download before the sessions start, so that a failure is reported once and at the beginning.
    clients.debian()
    sys.exit(main())
