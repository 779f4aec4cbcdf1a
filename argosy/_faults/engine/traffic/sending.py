"""Sends a check's requests, whatever their protocol, and keeps their samples."""

import asyncio
import contextlib
import copy
import functools
import itertools
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from argosy._base.host import real_host
from argosy._diagnosis.traffic.likeness import UsualResponses
from argosy._faults.engine.evidence import Request, is_since
from argosy._faults.engine.traffic import command, eventually, probed
from argosy._faults.engine.traffic.interface import Flow, Load, Pace, Traffic, Written
from argosy._faults.engine.traffic.ledger import Ledger
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe import MAX_IN_FLIGHT
from argosy.deploy.faults.pods.probe_request import read_body

PROTOCOLS: Final[tuple[Callable[[Written], Traffic | None], ...]] = (
    eventually.parse,
    probed.parse,  # It comes last, because it takes any word for a method.
)
"""Each returns None for a request of another protocol."""
MIN_RATE: Final = 2.0
MAX_KEPT: Final = 200_000
REPORT_LAG_S: Final = 0.3
"""How late a flow may report that it has sent a request."""
BURST_IN_FLIGHT: Final = 100
BURST_RATE: Final = 200.0


def parse_requests(
    texts: Iterable[str], headers: Sequence[str], commands: Sequence[str] = (), protos: Sequence[str] = ()
) -> list[Traffic]:
    """Return the distinct requests and commands among these. Raises FaultError."""
    descriptors = []
    if protos:
        from argosy.deploy.faults.pods.protocols.grpc_messages import (
            read_descriptors,  # Few checks need protobuf's JSON.
        )

        descriptors = [read_descriptors(each) for each in protos]
    read = functools.cache(read_body)
    written = (Written(text, headers, read, descriptors) for text in texts)
    parsed = [next(filter(None, (parse(each) for parse in PROTOCOLS))) for each in written]
    return list(dict.fromkeys([*parsed, *map(command.parse, commands)]))


def name_requests(requests: Sequence[Traffic]) -> dict[str, Traffic]:
    """Return requests by the names that their samples get."""
    named: dict[str, Traffic] = {}
    for number, request in enumerate(requests, 1):
        # Requests that differ only in their headers, body or hidden query values have the same text.
        named[f"{request} #{number}" if str(request) in named else str(request)] = request
    return named


def share_rate(rate: float, requests: Sequence[Traffic]) -> float:
    """Return how often per second each of these requests is sent. Commands take no share."""
    sharing = sum(not isinstance(each, command.Command) for each in requests)
    return max(min(MIN_RATE, rate), rate / max(1, sharing))


class Burst:
    """Many requests at once, in the form of a fault. They are only counted, because any of them may fail."""

    def __init__(self, pace: Pace, requests: Mapping[str, Traffic], on_end: Callable[[], object] = bool) -> None:
        """Begin to send them. They share the rate and the places of `pace`. This blocks. Raises FaultError."""
        self._sent: deque[Request] = deque(maxlen=MAX_KEPT)
        self._on_end = on_end
        self._flows = _start_all(pace, requests, self._sent.append)

    def heal(self) -> None:
        """Stop sending, and wait for the requests in flight."""
        self._on_end()
        self._flows.close()

    def list_completed(self) -> list[Request]:
        """Return the requests that have completed."""
        return list(self._sent.copy())  # Only copying is atomic.

    @property
    def hits(self) -> int:
        """How many requests have completed."""
        return len(self._sent)

    @property
    def was_strong(self) -> bool:
        """Whether it has reached half of its requests at once or of its rate. Read it after `heal`."""
        return is_strong(self._sent)


def is_strong(sent: Collection[Request]) -> bool:
    """Return whether these requests were a burst, which a sender that is short of CPU time cannot make."""
    changes = sorted(change for each in sent for change in ((each.sent_s, 1), (each.ended_s, -1)))
    peak = max(itertools.accumulate(step for _, step in changes), default=0)
    length_s = changes[-1][0] - changes[0][0] if changes else 0.0
    return peak >= BURST_IN_FLIGHT / 2 or len(sent) >= max(1.0, length_s) * BURST_RATE / 2


class Reads:
    """More of some requests, in the form of a fault. They are sent as fast as a few clients get their responses."""

    hits = None

    def __init__(self, pace: Pace, requests: Mapping[str, Traffic], on_sample: Callable[[Request], None]) -> None:
        """Begin to send them. This blocks. Raises FaultError."""
        self._flows = _start_all(pace, requests, on_sample)

    def heal(self) -> None:
        """Stop sending, and wait for the requests in flight."""
        self._flows.close()


def _start_all(
    pace: Pace, requests: Mapping[str, Traffic], on_sample: Callable[[Request], None]
) -> contextlib.ExitStack:
    """Start requests that share a pace, and return what stops them."""
    pace = replace(pace, rate=pace.rate / len(requests), max_in_flight=max(1, pace.max_in_flight // len(requests)))
    with contextlib.ExitStack() as stack:
        for name, request in requests.items():
            stack.callback(_stop_quietly, request.start(pace, name, on_sample))
        return stack.pop_all()


class Sending:
    """The requests of one check. They run from the baseline until its end, as those of real users would."""

    def __init__(self, pace: Pace) -> None:
        """All requests share the rate of `pace`."""
        self._pace = pace
        self._flows: dict[str, Flow] = {}
        self._requests: dict[str, Traffic] = {}
        self._completed: deque[Request] = deque(maxlen=MAX_KEPT)
        self._usual: dict[str, UsualResponses] = {}
        self._owed: dict[str, float] = {}

    @property
    def services(self) -> dict[str, tuple[str, ...]]:
        """The `namespace/name` of the Services behind each request, by the request's name."""
        return {name: flow.services for name, flow in self._flows.items()}

    @property
    def slack_s(self) -> float:
        """How much longer than usual to wait for requests, because some are whole runs of a command."""
        return max((each.slack_s for each in self._flows.values()), default=0.0)

    @property
    def ledgers(self) -> list[Ledger]:
        """One for each `--eventually`."""
        return [ledger for flow in self._flows.values() for ledger in flow.ledgers]

    @property
    def reads(self) -> list[str]:
        """The names of the requests that are safe to send more often."""
        return [name for name, each in self._requests.items() if each.load is Load.READ]

    @property
    def infallible(self) -> list[str]:
        """The names of the commands that have passed while they were cut off from the application."""
        return [name for name, each in self._flows.items() if isinstance(each, command.Runs) and each.is_infallible]

    def send_more(self, name: str, count: float, max_in_flight: int) -> None:
        """Send one of `reads` `count` times more, as far as fewer than `max_in_flight` wait. Fractions add up."""
        if isinstance(flow := self._flows.get(name), probed.ProbeFlow):
            due, self._owed[name] = divmod(self._owed.get(name, 0.0) + count, 1)
            if (allowed := min(int(due), max_in_flight - len(flow.in_flight))) > 0:
                flow.add_keys([""] * allowed)

    async def start(
        self, requests: Sequence[Traffic], *, skips_unusable: bool = False, cuts_off: bool = False
    ) -> dict[str, str]:
        """Start sending requests, and return why any were skipped, by name. Raises FaultError.

        With `cuts_off`, each command also runs once without the application; see `infallible`.
        """
        pace = replace(self._pace, rate=share_rate(self._pace.rate, requests), cuts_off=cuts_off)
        skipped = {}
        for name, request in name_requests(requests).items():
            try:
                self._flows[name] = await asyncio.to_thread(request.start, pace, name, self._add)
                self._requests[name] = request
            except FaultError as error:
                if not skips_unusable:
                    raise
                skipped[name] = str(error)
        return skipped

    def list_repeatable(self) -> dict[str, Traffic]:
        """Return the requests of a burst. Beside `--eventually`, writes would put its jobs behind a long backlog."""
        loads = (Load.READ,) if self.ledgers else (Load.READ, Load.WRITE)
        return {name: each for name, each in self._requests.items() if each.load in loads}

    def start_burst(self, on_end: Callable[[], object]) -> Burst:
        """Send many of the repeatable requests at once, beside the steady ones. This blocks. Raises FaultError."""
        pace = replace(self._pace, rate=BURST_RATE, max_in_flight=BURST_IN_FLIGHT)
        return Burst(pace, self.list_repeatable(), on_end)

    def start_load(self, names: Collection[str], rate: float, max_in_flight: int = 0) -> Burst:
        """Send some of `reads` at a further rate. This blocks. Raises FaultError."""
        # A probe with a limit is left out of the cluster's recording, so this one has at least the highest.
        pace = replace(self._pace, rate=rate, max_in_flight=max_in_flight or MAX_IN_FLIGHT * len(names))
        return Burst(pace, {name: self._requests[name] for name in names})

    @property
    def rate_of_each(self) -> float:
        """How often per second each of the steady requests is sent."""
        return share_rate(self._pace.rate, list(self._requests.values()))

    def start_reads(
        self, names: Collection[str], rate: float, in_flight: int, on_sample: Callable[[Request], None]
    ) -> Reads:
        """Send more of some of `reads`, and pass on their outcomes. This blocks. Raises FaultError."""
        pace = replace(self._pace, rate=rate, max_in_flight=in_flight)
        return Reads(pace, {name: self._requests[name] for name in names}, on_sample)

    def may_go_to_pod(self, name: str) -> bool:
        """Return whether a pod's response shows that it serves a request. An open connection or stream does not."""
        request = self._requests.get(name)
        is_plain = isinstance(request, probed.Probed) and not request.request.target.lower().startswith("tcp://")
        return request is not None and is_plain and request.load is not Load.SINGLE

    def send_to_pod(self, name: str, pod: str, count: int) -> list[Request]:
        """Send a request straight to a pod `count` times, or until it fails. This blocks. Raises FaultError."""
        request, sent = self._requests[name], list[Request]()
        assert isinstance(request, probed.Probed)
        direct = probed.Probed(replace(request.request, pod=pod))
        usual = copy.deepcopy(self._usual.get(name)) or UsualResponses()
        pace = replace(self._pace, max_in_flight=1)
        flow = direct.start_with_keys(pace, name, lambda _, each: sent.append(usual.judge(each)))
        with flow.probe:
            for _ in range(count):
                if len(sent) < count and not any(each.has_failed for each in sent):
                    flow.probe.wait(1)
        return [replace(each, pod=pod.rpartition("/")[2]) for each in sent]

    def expect(self, baseline: Iterable[Request]) -> None:
        """From now on, count a request as failed if its response is unlike those of the baseline."""
        usual: dict[str, UsualResponses] = {}
        for request in baseline:
            usual.setdefault(request.name, UsualResponses()).add(request)
        self._usual = usual  # The flows' threads must not see it half filled.

    def _add(self, request: Request) -> None:
        usual = self._usual.get(request.name)
        self._completed.append(usual.judge(request) if usual else request)

    async def stop(self) -> None:
        """Stop sending, and wait for the requests in flight."""
        flows = list(self._flows.values())
        self._flows, self._requests = {}, {}
        await asyncio.gather(*(asyncio.to_thread(_stop_quietly, each) for each in flows))

    def list_since(self, since_s: float) -> list[Request]:
        """Return the completed requests since a time, in the order in which they were sent.

        That includes the run of a command that began earlier.
        """
        # Copying a deque is atomic, but iterating over it fails if a flow's thread appends.
        return sorted(
            (each for each in self._completed.copy() if is_since(each, since_s)), key=lambda each: each.sent_s
        )

    def find_horizon(self, since_s: float) -> float:
        """Return the time until which all requests that were sent since `since_s` have completed."""
        waiting = [sent_s for flow in self._flows.values() for sent_s in flow.in_flight if sent_s >= since_s]
        return min([real_host().clock.now() - REPORT_LAG_S, *waiting])


def _stop_quietly(flow: Flow) -> None:
    with contextlib.suppress(FaultError, OSError):  # Its requests are missing, which leaves the check inconclusive.
        flow.stop()
