"""The loop of a traffic probe: sends requests at a fixed rate from its source, and times them out."""

import asyncio
import contextlib
import itertools
import threading
from collections import deque
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Final

from argosy._base.host import RealClock, real_host
from argosy._diagnosis.traffic.samples import TIMED_OUT, Outcome, ProbeSample, Via, is_redirect
from argosy._wire.streaming.http1 import describe_connection_error
from argosy.deploy.faults import inject
from argosy.deploy.faults.pods.probe_client import Failed, ProbeClient, Progress, ProtocolClient
from argosy.deploy.faults.pods.probe_ingress import IngressAttempts
from argosy.deploy.faults.pods.probe_pods import PodDirectory
from argosy.deploy.faults.pods.probe_request import GRPC, STREAM, WEBSOCKET, ProbeRequest
from argosy.deploy.faults.pods.probe_route import Route
from argosy.deploy.faults.pods.probe_sockets import ProbeSockets
from argosy.deploy.faults.pods.probe_source import Exposure, MovingSource
from argosy.deploy.linux import netns
from argosy.deploy.spec.layout import Layout

MAX_REQUESTS: Final = 1_000_000
TICK_S: Final = 0.1
FULL_TICK_S: Final = 0.01
"""How soon a probe that limits its requests in flight notices that one has ended."""
MAX_EXTRA_AT_ONCE: Final = 16
STARVED_AFTER_S: Final = 0.1
"""How late the loop must wake up for the delay to count as time without a CPU."""


@dataclass(frozen=True)
class Settings:
    """How a probe sends its requests."""

    probe_id: str
    interval_s: float
    timeout_s: float
    connections: str
    chooses_source: bool
    max_in_flight: int = 0
    """If this is not 0, a request waits until fewer are in flight."""
    keys: deque[str] | None = None
    """The keys to send, as another thread adds them. Without these, each request gets a new one."""
    extra_keys: deque[str] = field(default_factory=deque)
    """One for each request that another thread wants beside the steady ones. An empty one stands for a new key."""


@dataclass(frozen=True)
class KeyedSample(ProbeSample):
    """The outcome of a request with `{key}`."""

    key: str = ""
    checksum: int = 0
    """The CRC-32 of the response's body."""


@dataclass(frozen=True)
class ProbeState:
    """What a probe knows apart from its samples."""

    services: tuple[str, ...] = ()
    in_flight: tuple[float, ...] = ()
    starved_s: float = 0.0
    warning: str = ""
    via: Via = Via.PROXY


@dataclass(frozen=True)
class _Flight:
    sent_s: float
    """The Unix time."""
    deadline_s: float
    """On the monotonic clock, less the time for which the probe was starved."""


class Sender:
    """Sends a probe's requests on the thread that calls `run`, which it moves between network namespaces."""

    def __init__(
        self, layout: Layout, request: ProbeRequest, route: Route, pods: PodDirectory, settings: Settings
    ) -> None:
        self._layout, self._route, self._pods, self._settings = layout, route, pods, settings
        self._clock = RealClock()
        self._sockets = ProbeSockets(route, pods, settings.interval_s)
        self._client = _create_client(request, route, self._sockets, settings.timeout_s)
        # Keys fit a column of 32-bit integers, and all have the same length, so that none is part of another.
        first_key = 1_000_000_000 + int.from_bytes(real_host().rng.token(4)) % 1_000_000_000
        self._new_keys = map(str, itertools.count(first_key)) if request.has_key else itertools.repeat("")
        self._source: MovingSource | None = None
        if route.nodes or route.admission:
            self._source = MovingSource(inject.load_cluster(layout), route.nodes, pods.list_sources)
        self._ingress: IngressAttempts | None = None
        if route.ingress_dir and route.url.scheme != "tcp" and not request.header("x-request-id"):
            self._ingress = IngressAttempts(route.ingress_dir, settings.probe_id)
        self._flights: dict[asyncio.Timeout, _Flight] = {}
        self._starved_s = 0.0
        self._wake_s = self._clock.monotonic()

    def run(
        self,
        stopping: threading.Event,
        on_sample: Callable[[ProbeSample], None],
        on_state: Callable[[ProbeState], None],
    ) -> None:
        """Send requests until `stopping` is set or the limit is reached, and wait for those in flight."""
        with contextlib.ExitStack() as stack:
            stack.callback(self._sockets.close)
            if self._source is not None:
                stack.callback(self._source.close)
            else:
                self._sockets.listen(self._route.node_netns_path)
                stack.enter_context(netns.enter_namespace(self._route.netns_path))
            asyncio.run(self._use_client(self._send_steadily(stopping, on_sample, on_state)))

    async def _use_client(self, sending: Coroutine[None, None, None]) -> None:
        with contextlib.closing(self._client):
            await sending

    async def _send_steadily(
        self,
        stopping: threading.Event,
        on_sample: Callable[[ProbeSample], None],
        on_state: Callable[[ProbeState], None],
    ) -> None:
        """No request waits for an earlier response, so an outage does not reduce the number that are sent."""
        self._update_source()
        await self._client.prepare()
        on_state(self._describe_state())
        due_s = checked_s = self._wake_s = self._clock.monotonic()
        sent, tasks = 0, set[asyncio.Task[None]]()

        def send(key: str) -> None:
            nonlocal sent
            keep = {"new": False, "reused": True, "both": sent % 2 == 1}[self._settings.connections]
            tasks.add(task := group.create_task(self._measure(keep, key, on_sample)))
            task.add_done_callback(tasks.discard)
            sent += 1

        async with asyncio.TaskGroup() as group:
            while (is_sending := not stopping.is_set() and sent < MAX_REQUESTS) or tasks:
                now_s = self._note_starvation()
                if now_s - checked_s >= TICK_S * 0.9:
                    self._update_source()
                    on_state(self._describe_state())
                    checked_s = now_s
                for key in self._take_extra_keys(is_sending):
                    send(key)
                while is_sending and due_s <= now_s:
                    if wait_s := self._measure_hold_s(len(tasks)):
                        due_s = now_s + wait_s
                        break
                    send(next(self._new_keys) if self._settings.keys is None else self._settings.keys.popleft())
                    due_s += self._settings.interval_s
                    # Without a limit, making up for a time without a CPU could flood the server.
                    if not self._settings.max_in_flight:
                        due_s = max(due_s, now_s)
                        break
                self._wake_s = min(
                    self._time_out_requests(now_s), now_s + TICK_S, due_s if is_sending else now_s + TICK_S
                )
                await asyncio.sleep(self._wake_s - self._clock.monotonic())
        on_state(self._describe_state())

    def _take_extra_keys(self, is_sending: bool) -> list[str]:
        """Return the keys of the extra requests to send now. Those that piled up without a CPU are dropped."""
        waiting = self._settings.extra_keys
        keys = [waiting.popleft() or next(self._new_keys) for _ in range(len(waiting))]
        return keys[:MAX_EXTRA_AT_ONCE] if is_sending else []

    def _measure_hold_s(self, in_flight: int) -> float:
        """Return how long a request that is due has to wait for a key or a free place, or 0."""
        if self._settings.keys is not None and not self._settings.keys:
            return TICK_S
        return FULL_TICK_S if 0 < self._settings.max_in_flight <= in_flight else 0.0

    def _describe_state(self) -> ProbeState:
        in_flight = tuple(flight.sent_s for flight in self._flights.values())
        route = self._route
        return ProbeState(route.services, in_flight, round(self._starved_s, 3), route.warning, route.via)

    def _note_starvation(self) -> float:
        """Add up the time by which the loop is overdue, and return the monotonic time."""
        now_s = self._clock.monotonic()
        if now_s - self._wake_s > STARVED_AFTER_S:
            self._starved_s += now_s - self._wake_s
            self._wake_s = now_s
        return now_s

    def _time_out_requests(self, now_s: float) -> float:
        """End the requests whose time is up, and return the next deadline.

        The event loop's own timers would also end the requests whose responses a starved probe has yet to read.
        """
        for timeout, flight in self._flights.items():
            if (deadline_s := flight.deadline_s + self._starved_s) > now_s:
                return deadline_s
            if timeout.when() is None:
                timeout.reschedule(0)
        return now_s + self._settings.timeout_s  # That of a request which is about to start.

    def _update_source(self) -> None:
        self._sockets.read()
        if (source := self._source) is not None:
            inode = source.inode
            source.update()
            if source.inode != inode:
                self._client.close_idle()
                self._sockets.listen(self._layout.netns_path(source.node))

    async def _measure(self, keep: bool, key: str, on_sample: Callable[[ProbeSample], None]) -> None:
        source, begun_s = self._source, self._note_starvation()
        sent_s, starved_s = self._clock.now(), self._starved_s
        name, is_exposed = (source.name, source.exposure >= Exposure.TARGET) if source else ("", False)
        progress = Progress(self._ingress.create_request_id() if self._ingress else "", key)
        if source and not source.inode:
            outcome, error = Outcome.BROKEN, f"{name} is down"
        else:
            outcome, error = await self._request(
                progress, keep, _Flight(sent_s, begun_s - starved_s + self._settings.timeout_s)
            )
        latency_s, starved_s = self._note_starvation() - begun_s, self._starved_s - starved_s
        if self._ingress is not None and not progress.is_logged:
            self._ingress.forget(progress.request_id)
        elif self._ingress is not None:
            tried = await self._ingress.take_addresses(progress.request_id)
            progress.addresses = tried or []
            if tried == [] and outcome in (Outcome.OK, Outcome.UNEXPECTED):
                what = f"HTTP {progress.status}{' redirect' if is_redirect(progress.status) else ''}"
                outcome, error = Outcome.UNSERVED, f"{what} from the ingress itself, which asked no pod"
        if outcome is not Outcome.OK and source:
            self._update_source()
            if source.name != name:
                return  # A fault struck the source while the request was in flight, so it says nothing of the target.
        *earlier, address = progress.addresses or [""]
        sample = ProbeSample(
            round(sent_s, 6),
            round(max(0.0, latency_s - progress.watched_s), 6),
            error,
            exposed_node=source.node if source and is_exposed and self._settings.chooses_source else "",
            status=progress.status,
            pod=await self._pods.find_name(address),
            address=address,
            failed_pods=tuple(filter(None, map(self._pods.name_at, earlier))),
            reused=progress.reused,
            starved_s=round(starved_s, 3),
            outcome=outcome,
            content_type=progress.content_type,
            location=progress.location,
            close_code=progress.close_code,
        )
        on_sample(KeyedSample(**vars(sample), key=key, checksum=progress.checksum) if key else sample)

    async def _request(self, progress: Progress, keep: bool, flight: _Flight) -> tuple[Outcome, str]:
        """Make one request, and return its outcome and the text of any error."""
        timeout = asyncio.timeout(None)
        self._flights[timeout] = flight
        try:
            async with timeout:
                await self._client.send(progress, keep=keep)
        except TimeoutError:
            return Outcome.TIMED_OUT, TIMED_OUT
        except Failed as failure:
            return failure.outcome, str(failure)
        except OSError as failure:
            outcome = Outcome.REFUSED if isinstance(failure, ConnectionRefusedError) else Outcome.BROKEN
            return outcome, describe_connection_error(failure).rpartition(": ")[2]
        finally:
            del self._flights[timeout]
        outcome = Outcome.of_status(progress.status)
        if outcome is Outcome.OK and progress.lacks_text:
            return Outcome.UNEXPECTED, f"HTTP {progress.status} without the text of --contains"
        if outcome is Outcome.OK and progress.repeats_text:
            return Outcome.REPEATED, "the text of --once more than once"
        return outcome, "" if outcome is Outcome.OK else f"HTTP {progress.status}"


def _create_client(request: ProbeRequest, route: Route, sockets: ProbeSockets, timeout_s: float) -> ProtocolClient:
    # Most probes need neither grpcio nor aiohttp, which are slow to import.
    if request.method == GRPC:
        from argosy.deploy.faults.pods.protocols.grpc_calls import GrpcClient

        return GrpcClient(request, route, sockets)
    if request.method in (WEBSOCKET, STREAM):
        from argosy.deploy.faults.pods.protocols.streams import StreamClient

        return StreamClient(request, route, sockets, timeout_s)
    return ProbeClient(request, route, sockets)
