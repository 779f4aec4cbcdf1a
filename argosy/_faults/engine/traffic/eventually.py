"""A request with `{key}`, together with the requests of `--eventually`, which must come to succeed for each key."""

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import Final

from argosy._base.host import real_host
from argosy._diagnosis.traffic.samples import Outcome
from argosy._faults.engine.evidence import Request, has_found
from argosy._faults.engine.traffic import probed
from argosy._faults.engine.traffic.interface import Flow, Load, Pace, Traffic, Written
from argosy._faults.engine.traffic.ledger import MAX_ASKED, Ledger
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe_request import KEY, STREAM, WEBSOCKET, take_option

FLAG: Final = "--eventually"
READ_RATE: Final = 100.0
READS_IN_FLIGHT: Final = 3
"""So few that an audit cannot overload the application."""
UNWRITTEN_KEY: Final = "2100000000"
"""It is above all keys that a probe makes."""


def parse(written: Written) -> Traffic | None:
    """Return the traffic for `REQUEST --eventually REQUEST`. Raises FaultError."""
    text, following = take_option(written.text, FLAG)
    if not following:
        return None
    write, *reads = (probed.parse(replace(written, text=each)) for each in (text, *following))
    for each in (write, *reads):
        if not each.request.has_key:
            raise FaultError(f"{FLAG}: {each} needs {KEY} in its path, a header, its body or --contains")
        if each.request.method in (WEBSOCKET, STREAM):
            raise FaultError(f"{FLAG}: {each} has no single response; use HTTP or GRPC, or else --traffic")
    return _Followed(write, tuple(reads))


@dataclass(frozen=True)
class _Followed:
    write: probed.Probed
    reads: tuple[probed.Probed, ...]
    load: Load = field(default=Load.FOLLOWED, init=False)

    def __str__(self) -> str:
        return str(self.write)

    def start(self, pace: Pace, name: str, on_sample: Callable[[Request], None]) -> Flow:
        with contextlib.ExitStack() as stack:

            def note_misread(read: Request) -> None:
                on_sample(replace(read, name=name, error=f"{read.error} from {read.name}"))

            readers = [
                stack.enter_context(contextlib.closing(_Reader(each, pace, note_misread))) for each in self.reads
            ]

            def note(key: str, request: Request) -> None:
                on_sample(request)
                for reader in readers:
                    if not request.has_failed:
                        reader.ledger.add_write(key, request)
                    reader.feed()

            flow = self.write.start_with_keys(pace, name, note)
            stack.callback(flow.stop)
            return _Flows(flow, [each.ledger for each in readers], stack.pop_all())


class _Reader:
    """Looks for the keys that its ledger names. Its requests are no samples, because they may fail for a while."""

    def __init__(self, read: probed.Probed, pace: Pace, on_misread: Callable[[Request], None]) -> None:
        self._on_misread = on_misread
        patience_s = pace.timeout_s * (MAX_ASKED / READS_IN_FLIGHT + 1)
        self.ledger = Ledger(
            str(read), patience_s, compares=not read.request.contains, counts=bool(read.request.once)
        )
        self._has_found = False
        own = replace(pace, rate=READ_RATE, max_in_flight=READS_IN_FLIGHT)
        self._flow = read.start_with_keys(own, str(read), self._note, [UNWRITTEN_KEY])

    def feed(self) -> None:
        if keys := self.ledger.take_due(real_host().clock.now()):
            self._flow.add_keys(keys)

    def close(self) -> None:
        self._flow.stop()

    def _note(self, key: str, read: Request) -> None:
        if read.status == HTTPStatus.ACCEPTED and has_found(read):
            read = replace(read, outcome=Outcome.UNEXPECTED, error="HTTP 202, which means that the work is not done")
        if key == UNWRITTEN_KEY:
            self.ledger.finds_anything = has_found(read)
            return
        if has_found(read) and not self._has_found:
            self._has_found = True
            self._flow.add_keys([UNWRITTEN_KEY])  # At first, it may have failed only because no route was ready.
        # Until its job is done, a key may rightly be missing.
        if self.ledger.is_strict and not has_found(read) and self.ledger.was_found(key):
            self._on_misread(read)
        self.ledger.add_read(key, read)
        self.feed()


@dataclass(frozen=True)
class _Flows:
    writing: Flow
    ledgers: Sequence[Ledger]
    stack: contextlib.ExitStack
    slack_s: float = 0.0

    @property
    def services(self) -> tuple[str, ...]:
        return self.writing.services

    @property
    def in_flight(self) -> tuple[float, ...]:
        return self.writing.in_flight

    def stop(self) -> None:
        self.stack.close()
