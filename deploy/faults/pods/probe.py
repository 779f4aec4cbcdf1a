"""A traffic probe: sends requests at a steady rate, and reports which were lost and how long the others took.

One thread sends (`probe_sender`), and another follows the pods and adds the requests to the cluster's recording.
"""

import asyncio
import threading
import warnings
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import replace
from typing import Final

import msgspec

from argosy._base.host import RealClock, real_host
from argosy._base.tasks import background
from argosy._diagnosis.traffic.likeness import UsualResponses
from argosy._diagnosis.traffic.samples import ProbeSample, encode_sample
from argosy.deploy.faults import fault_recording
from argosy.deploy.faults.fault import FaultError, ProbeSourceWarning
from argosy.deploy.faults.fault_objects import TIMEOUT_S, FaultObjects
from argosy.deploy.faults.pods.probe_pods import PodDirectory
from argosy.deploy.faults.pods.probe_report import ProbeReport, summarize
from argosy.deploy.faults.pods.probe_request import ProbeRequest, parse_request
from argosy.deploy.faults.pods.probe_route import Route, find_route
from argosy.deploy.faults.pods.probe_sender import KeyedSample, ProbeState, Sender, Settings
from argosy.deploy.faults.rootless_calls import HelperCall
from argosy.deploy.rootless import namespaces
from argosy.deploy.spec.cluster import load_config
from argosy.deploy.spec.layout import Layout

MAX_RATE: Final = 500.0
MAX_IN_FLIGHT: Final = 500
CONNECTIONS: Final = ("both", "new", "reused")
MAX_WAITING_KEYS: Final = 1000
RECORD_EVERY_S: Final = 0.5
MAX_SAMPLES_PER_LINE: Final = 50
"""Keeps a line of the recording within what the supervisor accepts."""
running: set[TrafficProbe] = set()
"""The probes of this process that have not been stopped. The pytest plugin stops them after each test."""


class TrafficProbe:
    """A running traffic probe. Use it as a context manager, or call `stop`; then read `report`."""

    def __init__(
        self,
        cluster: str,
        target: str | ProbeRequest,
        *,
        source: str = "",
        namespace: str,
        rate: float,
        timeout_s: float,
        connections: str = "both",
        on_sample: Callable[[ProbeSample], None] = lambda _: None,
        on_state: Callable[[ProbeState], None] = lambda _: None,
        warns: bool = False,
        compares: bool = True,
        max_in_flight: int = 0,
        keys: Sequence[str] = (),
    ) -> None:
        if not 0 < rate <= MAX_RATE or timeout_s <= 0 or (max_in_flight or rate * timeout_s) > MAX_IN_FLIGHT:
            raise FaultError(
                f"invalid rate {rate:g} or timeout {timeout_s:g} s: both must be positive, the rate at most "
                f"{MAX_RATE:g} per second, and their product at most {MAX_IN_FLIGHT}"
            )
        if connections.lower() not in CONNECTIONS:
            raise FaultError(f"invalid connections {connections!r}: choose from {', '.join(CONNECTIONS)}")
        self._request = request = parse_request(target) if isinstance(target, str) else target
        waiting = deque(keys, MAX_WAITING_KEYS) if keys else None
        self._settings = Settings(
            real_host().rng.token(4).hex(),
            1 / rate,
            timeout_s,
            connections.lower(),
            not source,
            max_in_flight,
            waiting,
            deque(maxlen=MAX_WAITING_KEYS),
        )
        self._layout, self._warns = Layout(cluster), warns
        self._on_sample, self._on_state = on_sample, on_state
        self._samples: list[ProbeSample] = []
        self._usual: UsualResponses | None = None
        self._state = ProbeState()
        self._answered = threading.Condition()
        self._stopping = threading.Event()
        self._ended: Future[None] = Future()
        config, self._helper = load_config(self._layout), None
        if config is not None and namespaces.is_outside(config):
            options = {"source": source, "namespace": namespace, "rate": rate, "timeout_s": timeout_s}
            options |= {"compares": compares, "max_in_flight": max_in_flight, "keys": list(keys)}
            encoded = msgspec.to_builtins(request)
            self._helper = HelperCall(cluster, "probe", request=encoded, connections=connections, **options)
        else:
            # Only the first response is certain to precede a fault, so it decides what is usual.
            self._usual = UsualResponses() if compares else None
            self._route = FaultObjects.of_cluster(cluster).call(
                lambda client: find_route(client, self._layout, request, source, namespace)
            )
        threading.Thread(target=self._run, name="argosy-probe", daemon=True).start()
        self.wait(1)
        running.add(self)

    @property
    def report(self) -> ProbeReport:
        """The results of the requests that have completed so far."""
        report, state = summarize(self.samples, self._settings.interval_s), self._state
        warning = report.warning or (state.warning if report.lost else "")
        return replace(report, request=str(self._request), starved_s=state.starved_s, warning=warning)

    @property
    def samples(self) -> list[ProbeSample]:
        """The requests that have completed so far, in the order in which they did."""
        return list(self._samples)

    @property
    def in_flight(self) -> tuple[float, ...]:
        """The Unix times at which the requests that are still waiting were sent."""
        return self._state.in_flight

    @property
    def services(self) -> tuple[str, ...]:
        """The `namespace/name` of each Service that the requests go to."""
        return self._state.services

    def wait(self, requests: int) -> ProbeReport:
        """Wait until this many more requests have completed, and return the report so far."""
        with self._answered:
            total = len(self._samples) + requests
            self._answered.wait_for(lambda: len(self._samples) >= total or self._ended.done())
        if self._ended.done():
            self._ended.result()
        return self.report

    def _add_keys(self, keys: Sequence[str]) -> None:
        """Send a request for each of these keys. Unless the probe began with `keys`, that is beside its own."""
        if self._helper is not None:
            self._helper.write(list(keys))
        elif self._settings.keys is not None:
            self._settings.keys.extend(keys)
        else:
            self._settings.extra_keys.extend(keys)

    def stop(self) -> ProbeReport:
        """Stop sending, wait for the requests in flight, and return the report."""
        self._stopping.set()
        if self._helper is not None:
            self._helper.stop()
        running.discard(self)
        self._ended.result()
        report, warns, self._warns = self.report, self._warns, False
        # A test that names its source may well expect a NetworkPolicy to block it.
        if warns and report.warning and self._settings.chooses_source:
            warnings.warn(report.warning, ProbeSourceWarning, stacklevel=2)
        return report

    def __enter__(self) -> TrafficProbe:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _run(self) -> None:
        try:
            if self._helper is not None:
                for message in self._helper.read_results():
                    if "sample" in message:
                        kind = KeyedSample if "key" in message["sample"] else ProbeSample
                        self._add_sample(msgspec.convert(message["sample"], kind))
                    else:
                        self._set_state(msgspec.convert(message["state"], ProbeState))
            else:
                asyncio.run(self._send_and_record(self._route))
        except BaseException as error:
            self._ended.set_exception(error)
        else:
            self._ended.set_result(None)
        with self._answered:
            self._answered.notify_all()

    async def _send_and_record(self, route: Route) -> None:
        pods, recorded = PodDirectory(route), 0
        sender = Sender(self._layout, self._request, route, pods, self._settings)
        async with FaultObjects.of_cluster(self._layout.name).connect() as client:
            following = background.spawn(pods.follow(client), "probe's pods")
            try:
                await asyncio.wait_for(pods.listed.wait(), TIMEOUT_S)
                sent: Future[None] = Future()
                # Python would wait for an executor's thread at exit, and so for a probe that nobody stopped.
                threading.Thread(target=self._send, args=(sender, sent), name="argosy-sender", daemon=True).start()
                sending = asyncio.wrap_future(sent)
                while not sending.done():
                    await asyncio.wait([sending], timeout=RECORD_EVERY_S)
                    fresh = self._samples[recorded:]
                    self._record(fresh, route)
                    recorded += len(fresh)
                await sending
            finally:
                await background.cancel_and_wait(following)

    def _send(self, sender: Sender, sent: Future[None]) -> None:
        try:
            sender.run(self._stopping, self._add_sample, self._set_state)
        except BaseException as error:
            sent.set_exception(error)
        else:
            sent.set_result(None)

    def _record(self, samples: list[ProbeSample], route: Route) -> None:
        if self._settings.max_in_flight:  # A burst and a search for keys fail without anything being wrong.
            return
        about = {"probe": self._settings.probe_id, "request": str(self._request), "services": route.services}
        for at in range(0, len(samples), MAX_SAMPLES_PER_LINE):
            encoded = [encode_sample(each) for each in samples[at : at + MAX_SAMPLES_PER_LINE]]
            line = {"type": "requests", "t": RealClock().now(), **about, "samples": encoded}
            fault_recording.record_line(self._layout, line)

    def _add_sample(self, sample: ProbeSample) -> None:
        if self._usual is not None:
            sample = self._usual.judge(sample)
        self._on_sample(sample)
        with self._answered:
            self._samples.append(sample)
            self._answered.notify_all()

    def _set_state(self, state: ProbeState) -> None:
        if state != self._state:
            self._state = state
            self._on_state(state)
