"""Lets the test tools remove their clusters and servers when they are terminated."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence


@contextlib.contextmanager
def interrupt_on_termination(*other_signals: signal.Signals) -> Iterator[None]:
    """Raise KeyboardInterrupt on SIGTERM or SIGHUP, which would end the process without running `finally` blocks.

    Only the first signal counts. `timeout` and a closing terminal can send a second, which would abort the cleanup.
    """
    numbers = [signal.SIGTERM, *other_signals]
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # nohup ignores it.
        numbers.append(signal.SIGHUP)

    def interrupt_once(*_: object) -> None:
        for number in numbers:
            signal.signal(number, signal.SIG_IGN)
        raise KeyboardInterrupt

    with contextlib.ExitStack() as handlers:
        for number in numbers:
            handlers.callback(signal.signal, number, signal.signal(number, interrupt_once))
        yield


def interrupt_group(leader: subprocess.Popen) -> None:
    """Send SIGINT to a process group, as Ctrl-C does, unless its leader has exited."""
    if leader.returncode is None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(leader.pid, signal.SIGINT)


def run_interruptibly(command: Sequence[str], environment: Mapping[str, str]) -> int:
    """Run a command and return its exit code. On a stop signal, let it clean up and then raise KeyboardInterrupt.

    The command has its own session, so that it gets one SIGINT whether this process, its group or both were
    signalled. A second one would abort its cleanup.
    """
    with interrupt_on_termination(signal.SIGINT):
        process = subprocess.Popen(command, env=environment, start_new_session=True)
        try:
            return process.wait()
        except KeyboardInterrupt:
            interrupt_group(process)
            print(f"Waiting for the cleanup. To abort it: kill -KILL -- -{process.pid}", file=sys.stderr)
            process.wait()
            raise
