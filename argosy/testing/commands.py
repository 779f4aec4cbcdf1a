"""Programs that a test runs: to their end, or beside it."""

from __future__ import annotations

import bisect
import contextlib
import os
import shlex
import signal
import subprocess
import tempfile
import threading
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import Final, Self

from argosy.host import RealClock
from argosy.testing.failures import CommandFailed, is_verdict

COMMAND_TIMEOUT_S: Final = 120.0
BRIEF: Final = {"GOGC": "400"}
"""Of commands in Go that end in a moment: collecting garbage is a seventh of what kubectl does."""
GRACE_S: Final = 10.0
LAST_LINES: Final = 15
LAST_BYTES: Final = 8 << 10
TIMING_S: Final = 0.05
TIMED_PIECES: Final = 10_000
TIMED_BYTES: Final = 1 << 20
__tracebackhide__ = is_verdict


def run(
    arguments: Sequence[str],
    *,
    stdin: str | None = None,
    environment: dict[str, str] | None = None,
    timeout_s: float = COMMAND_TIMEOUT_S,
    check: bool = True,
    typed: Sequence[str] = (),
) -> subprocess.CompletedProcess[str]:
    """Run a command to its end. Raises CommandFailed when it fails (with `check`) or takes too long, which calls it
    `typed` where a person would have typed less."""
    shown = " ".join(typed or arguments)
    try:
        done = subprocess.run(
            list(arguments),
            input=stdin if stdin is not None else "",
            env={**os.environ, **(environment or {})},
            capture_output=True,
            text=True,
            errors="replace",
            timeout=timeout_s,
            check=False,
        )
    except subprocess.TimeoutExpired as error:
        printed = b"".join(part or b"" for part in (error.stdout, error.stderr)).decode(errors="replace")
        raise CommandFailed(f"{shown}: not done after {timeout_s:g} s\n{printed}") from None
    if check and done.returncode != 0:
        raise CommandFailed(f"{shown}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
    return done


class Spawned:
    """A program that runs beside a test, with all that it starts. Its output goes to a file: a pipe that nobody
    reads would stop it."""

    def __init__(self, command: Sequence[str], environment: dict[str, str]) -> None:
        """Raises CommandFailed."""
        self.command = shlex.join(os.path.basename(word) if os.path.isabs(word) else word for word in command)
        self._output = tempfile.TemporaryFile("a+b")  # noqa: SIM115 - until `discard`
        self.is_stopped = self._had_ended = False
        try:
            self.process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=self._output,
                stderr=subprocess.STDOUT,
                env={**os.environ, "PYTHONUNBUFFERED": "1", **environment},
                process_group=0,
            )
        except OSError as error:
            self._output.close()
            raise CommandFailed(f"{command[0]}: {error.strerror}") from None
        self._sizes = deque([(RealClock.now(), 0)], maxlen=TIMED_PIECES)
        """When its output was seen to have grown, and to what."""
        self._has_ended = threading.Event()
        self._timing = threading.Thread(target=self._time, daemon=True)
        self._timing.start()

    def _time(self) -> None:
        is_last = False
        while not is_last:
            is_last = self._has_ended.wait(TIMING_S)
            if (size := os.fstat(self._output.fileno()).st_size) > self._sizes[-1][1]:
                self._sizes.append((RealClock.now(), size))

    def timed_lines(self) -> list[tuple[float, str]]:
        """The end of what it has printed, each line with about when, in Unix seconds."""
        sizes = [*self._sizes, (RealClock.now(), os.fstat(self._output.fileno()).st_size)]
        at, found = max(0, sizes[-1][1] - TIMED_BYTES), []
        for line in os.pread(self._output.fileno(), sizes[-1][1] - at, at).splitlines(keepends=True):
            at += len(line)
            t, _ = sizes[bisect.bisect_left(sizes, at, key=lambda item: item[1])]
            found.append((t, line.decode(errors="replace").rstrip("\r\n")))
        return found

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def output(self) -> str:
        """What it has printed so far."""
        return self._last(os.fstat(self._output.fileno()).st_size)

    def _last(self, most_bytes: int) -> str:
        size = os.fstat(self._output.fileno()).st_size
        return os.pread(self._output.fileno(), most_bytes, max(0, size - most_bytes)).decode(errors="replace")

    def save_output(self, file: Path) -> None:
        """Write what the program has printed to a private file, without credentials."""
        from argosy.recording import log_files, private_files

        output = f"/proc/self/fd/{self._output.fileno()}"
        with open(output, "rb") as source, open(file, "wb", opener=private_files.opener) as target:
            log_files.copy_redacted(source, target)

    def stop(self) -> None:
        """SIGTERM, and SIGKILL to what is left after ten seconds."""
        if self.is_stopped:
            return
        self._had_ended, self.is_stopped = self.process.poll() is not None, True
        for number in (signal.SIGTERM, signal.SIGKILL):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, number)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(GRACE_S)
        self._has_ended.set()
        self._timing.join()

    def discard(self) -> None:
        """Stop it, and drop its output."""
        self.stop()
        self._output.close()

    def summary(self) -> str:
        """Whether it ended by itself, and its last lines."""
        from argosy.why.explanation import plain

        code = self.process.poll()
        if code is None:
            state = "runs"
        elif self.is_stopped and not self._had_ended:
            state = "ran until it was stopped"
        else:
            state = f"ended with exit code {code}" if code >= 0 else f"was ended by signal {-code}"
        lines = self._last(LAST_BYTES).splitlines()[-LAST_LINES:]
        head = f"`{self.command}` {state}; {'its last lines:' if lines else 'it printed nothing.'}"
        return "\n    ".join((head, *map(plain, lines)))
