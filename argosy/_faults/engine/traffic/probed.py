"""The requests that the traffic probe sends: HTTP, plain TCP connections, gRPC calls, WebSockets and streams."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from argosy._diagnosis.traffic.samples import ProbeSample
from argosy._faults.engine.evidence import Request
from argosy._faults.engine.traffic.interface import Flow, Load, Pace, Written
from argosy._faults.engine.traffic.ledger import Ledger
from argosy.deploy.faults.pods.probe import TrafficProbe
from argosy.deploy.faults.pods.probe_request import (
    GRPC,
    HEALTH_METHOD,
    STREAM,
    WEBSOCKET,
    ProbeRequest,
    parse_request,
)
from argosy.deploy.faults.pods.probe_sender import KeyedSample, ProbeState

MAX_STREAM_RATE: Final = 2.0
"""A server may keep a thread for a stream that its client has closed, until it next writes to it."""


def parse(written: Written) -> Probed:
    """Return the traffic for `[METHOD] TARGET [OPTION]...`. Raises FaultError."""
    request = parse_request(written.text, headers=written.headers, read=written.read_body)
    if request.method == GRPC:
        request = replace(request, descriptors=tuple(written.descriptors))
    return Probed(request)


@dataclass(frozen=True)
class Probed:
    """One request of the traffic probe."""

    request: ProbeRequest

    def __str__(self) -> str:
        return str(self.request)

    @property
    def load(self) -> Load:
        """What it would mean to send many at once."""
        if self.request.method in (WEBSOCKET, STREAM):
            return Load.SINGLE
        is_read = self.request.method in ("GET", "HEAD", "OPTIONS", "QUERY") or self.request.target.endswith(
            HEALTH_METHOD
        )
        return Load.READ if is_read else Load.WRITE

    def start(self, pace: Pace, name: str, on_sample: Callable[[Request], None]) -> Flow:
        """Begin to send it. Raises FaultError."""
        if self.load is Load.SINGLE:
            pace = replace(pace, rate=min(pace.rate, MAX_STREAM_RATE))
        return self.start_with_keys(pace, name, lambda _, request: on_sample(request))

    def start_with_keys(
        self, pace: Pace, name: str, on_sample: Callable[[str, Request], None], keys: Sequence[str] = ()
    ) -> ProbeFlow:
        """Begin to send it, and pass on each outcome after its key. With `keys`, it is sent once for each."""
        state = ProbeState()

        def note_state(new: ProbeState) -> None:
            nonlocal state
            state = new  # The probe reports its route before its first sample.

        def note_sample(sample: ProbeSample) -> None:
            request = Request.from_sample(name, sample, state.via)
            if isinstance(sample, KeyedSample):
                on_sample(sample.key, replace(request, checksum=sample.checksum, key=sample.key))
            else:
                on_sample("", request)

        probe = TrafficProbe(
            pace.cluster,
            self.request,
            namespace=pace.namespace,
            rate=pace.rate,
            timeout_s=pace.timeout_s,
            on_sample=note_sample,
            on_state=note_state,
            compares=False,  # A check compares with its whole baseline, and not with the first response.
            max_in_flight=pace.max_in_flight,
            keys=keys,
        )
        return ProbeFlow(probe)


@dataclass(frozen=True)
class ProbeFlow:
    """A running traffic probe as a `Flow`."""

    probe: TrafficProbe
    slack_s: float = 0.0
    ledgers: Sequence[Ledger] = ()

    @property
    def services(self) -> tuple[str, ...]:
        """The Services that it goes to."""
        return self.probe.services

    @property
    def in_flight(self) -> tuple[float, ...]:
        """When the requests that are still waiting were sent."""
        return self.probe.in_flight

    def add_keys(self, keys: Sequence[str]) -> None:
        """Send it once more for each of these keys. An empty one stands for a new key, if it has any."""
        self.probe._add_keys(keys)

    def stop(self) -> None:
        """Stop sending, and wait for the requests in flight."""
        self.probe.stop()
