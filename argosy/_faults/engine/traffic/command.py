"""The command of `--traffic`, such as a load test. It runs again and again, and each run is one sample."""

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy._base.errors import describe_error
from argosy._base.host import real_host
from argosy._diagnosis.traffic.samples import Outcome, Via
from argosy._faults.engine.changes.command_keeper import TERMINATION_S
from argosy._faults.engine.changes.commands import UserCommand, parse_command
from argosy._faults.engine.changes.running import Failure
from argosy._faults.engine.evidence import Request
from argosy._faults.engine.traffic.interface import Flow, Load, Pace, Traffic
from argosy._faults.engine.traffic.ledger import Ledger
from argosy._faults.engine.traffic.network.commands import CommandHost, Run, limit_run_s
from argosy.deploy.faults.fault import FaultError

FLAG: Final = "--traffic"


def parse(source: str | UserCommand) -> Traffic:
    """Return the traffic for a command line. Raises FaultError."""
    return Command(parse_command(source, FLAG))


@dataclass(frozen=True)
class Command:
    """A command that is judged by its exit code."""

    command: UserCommand
    load: Load = field(default=Load.SINGLE, init=False)

    def __str__(self) -> str:
        return self.command.text

    def start(self, pace: Pace, name: str, on_sample: Callable[[Request], None]) -> Flow:
        """Begin to run it. This does not wait for the first run, which may be long."""
        words = self.command.words
        host = CommandHost(pace.cluster, pace.namespace, words, {}, is_repeated=True, cuts_off=pace.cuts_off)
        return Runs(host, name, on_sample)


class Runs:
    """The runs of a command as a `Flow`."""

    def __init__(self, host: CommandHost, name: str, on_sample: Callable[[Request], None]) -> None:
        self._host, self._name, self._on_sample = host, name, on_sample
        self.services: tuple[str, ...] = ()
        self.in_flight: tuple[float, ...] = (real_host().clock.now(),)
        self.ledgers: Sequence[Ledger] = ()
        self.slack_s = limit_run_s(None) + 3 * TERMINATION_S
        self.is_infallible = False
        """Whether it has passed while it was cut off from the application."""
        self._has_passed = False
        self._thread = threading.Thread(target=self._read, name="argosy-traffic", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """End the present run, and start no other."""
        self._host.stop()
        self._thread.join()

    def _read(self) -> None:
        try:
            for run in self._host.read_runs():
                self._note(run)
        except FaultError as error:
            now_s = real_host().clock.now()
            self._note(Run(now_s, now_s, Failure("could not run", describe_error(error))))
        self.in_flight = ()

    def _note(self, run: Run) -> None:
        self.services = run.services
        self.is_infallible |= run.is_infallible
        if run.ended_s is None:
            self.in_flight = (run.begun_s,)
            return
        length_s, failure = run.ended_s - run.begun_s, run.failure
        outcome, ending, output = Outcome.OK, "", ""
        if failure:
            outcome = Outcome.TIMED_OUT if failure.has_timed_out else Outcome.UNEXPECTED
            ending, output = failure.ending, failure.output
        self._on_sample(
            Request(
                self._name,
                run.begun_s,
                length_s,
                ending,
                outcome=outcome,
                via=Via.SERVICE,
                is_command=True,
                output=output,
            )
        )
        # This follows the sample, because whoever stops waiting then looks for it.
        if not self._has_passed:
            self._has_passed = failure is None
            self.slack_s = _allow_s(length_s, outcome)
        self.in_flight = ()


def _allow_s(length_s: float, outcome: Outcome) -> float:
    """Return how long to wait for a later run of a command that had not passed before this run."""
    if outcome is Outcome.TIMED_OUT:
        return 0.0  # A command that never ends is not waited for twice.
    # The run that a fault has hit may go on until its limit, and the next one must then pass.
    return 2 * length_s + (limit_run_s(length_s) if outcome is Outcome.OK else 0.0)
