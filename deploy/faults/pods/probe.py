"""A traffic probe: sends requests at a steady rate, and reports how many were lost and how long the others took."""

from __future__ import annotations

import asyncio
import contextlib
import math
import threading
import warnings
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, replace
from typing import Final

from argosy._base.host import RealClock
from argosy._base.terminal import escape_controls
from argosy._wire import http
from argosy._wire.streaming.http1 import describe_connection_error
from argosy.deploy.faults import inject
from argosy.deploy.faults.fault import FaultError, ProbeSourceWarning
from argosy.deploy.faults.fault_objects import FaultObjects
from argosy.deploy.faults.pods.probe_route import Route, find_route
from argosy.deploy.faults.pods.probe_source import Exposure, NodeSource
from argosy.deploy.faults.rootless_calls import HelperCall
from argosy.deploy.linux import netns
from argosy.deploy.rootless import namespaces
from argosy.deploy.spec.cluster import load_config
from argosy.deploy.spec.layout import Layout

MAX_RATE: Final = 500.0
MAX_IN_FLIGHT: Final = 500
MAX_REQUESTS: Final = 1_000_000
SOURCE_CHECK_S: Final = 0.1
running: set[TrafficProbe] = set()
"""The probes of this process that have not been stopped. The pytest plugin stops them after each test."""


@dataclass(frozen=True)
class Sample:
    """The outcome of one request. `error` is empty if it succeeded."""

    sent_s: float
    latency_s: float
    error: str = ""
    exposed_node: str = ""
    """The node that it was sent from, if the probe chose that node although a fault affected it."""


@dataclass(frozen=True)
class ProbeReport:
    """What a traffic probe measured.

    `lost` of the `sent` requests failed, timed out or got a status of 400 or more, and `errors` counts them by
    reason. `longest_outage_s` is the longest time in which all requests were lost. `p50_ms`, `p95_ms`, `p99_ms` and
    `max_ms` are the latencies of the other requests, or None if there were none.
    """

    sent: int
    lost: int
    errors: dict[str, int]
    longest_outage_s: float
    p50_ms: float | None
    p95_ms: float | None
    p99_ms: float | None
    max_ms: float | None
    warning: str = ""
    """Why other clients may have seen something else, if the probe found no node that faults spared."""

    def __str__(self) -> str:
        lines = [f"{self.sent} requests, {self.lost} lost ({100 * self.lost / max(1, self.sent):.1f}%)"]
        if self.lost:
            reasons = ", ".join(f"{count} {escape_controls(reason)}" for reason, count in self.errors.items())
            lines.append(f"Lost: {reasons}; the longest outage lasted {self.longest_outage_s:.1f} s")
        if self.max_ms is not None:
            latencies = {"p50": self.p50_ms, "p95": self.p95_ms, "p99": self.p99_ms, "max": self.max_ms}
            lines.append("Latency: " + ", ".join(f"{name} {value} ms" for name, value in latencies.items()))
        return "\n".join([*lines, f"Warning: {self.warning}."] if self.warning else lines)


def summarize(samples: Sequence[Sample], interval_s: float) -> ProbeReport:
    """Return the report for requests that were sent `interval_s` apart."""
    longest_s, first_lost_s = 0.0, math.inf
    for sample in sorted(samples, key=lambda each: each.sent_s):
        first_lost_s = min(first_lost_s, sample.sent_s) if sample.error else math.inf
        longest_s = max(longest_s, sample.sent_s + interval_s - first_lost_s)
    latencies = sorted(round(sample.latency_s * 1000, 1) for sample in samples if not sample.error)
    ranks = (math.ceil(len(latencies) * percent / 100) - 1 for percent in (50, 95, 99, 100))
    errors = Counter(sample.error for sample in samples if sample.error)
    p50, p95, p99, most = (latencies[rank] if latencies else None for rank in ranks)
    report = ProbeReport(
        len(samples), errors.total(), dict(errors.most_common()), round(longest_s, 3), p50, p95, p99, most
    )
    if exposed := [sample.exposed_node for sample in samples if sample.exposed_node]:
        warning = (
            f"the probe sent {len(exposed)} requests from {exposed[0]} while a fault affected that node, because "
            "none was spared; add a node, or choose the probe's source"
        )
        return replace(report, warning=warning)
    return report


class TrafficProbe:
    """A running traffic probe. Use it as a context manager, or call `stop`; then read `report`."""

    def __init__(
        self,
        cluster: str,
        target: str,
        *,
        source: str,
        namespace: str,
        rate: float,
        timeout_s: float,
        on_sample: Callable[[Sample], None] = lambda _: None,
        warns: bool = False,
    ) -> None:
        if not 0 < rate <= MAX_RATE or not 0 < timeout_s <= MAX_IN_FLIGHT / rate:
            raise FaultError(
                f"invalid rate {rate:g} or timeout {timeout_s:g} s: both must be positive, the rate at most "
                f"{MAX_RATE:g} per second, and their product at most {MAX_IN_FLIGHT}"
            )
        config, self._helper = load_config(Layout(cluster)), None
        self._source: NodeSource | None = None
        if config is not None and namespaces.is_outside(config):
            options = {"source": source, "namespace": namespace, "rate": rate, "timeout_s": timeout_s}
            self._helper = HelperCall(cluster, "probe", target=target, **options)
        else:
            self._route = FaultObjects.of_cluster(cluster).call(
                lambda client: find_route(client, Layout(cluster), target, source, namespace)
            )
            if self._route.nodes:
                self._source = NodeSource(inject.load_cluster(Layout(cluster)), self._route.nodes)
        self._chooses_source, self._warns = not source, warns
        self._on_sample = on_sample
        self._interval_s, self._timeout_s = 1 / rate, timeout_s
        self._clock = RealClock()
        self._samples: list[Sample] = []
        self._answered = threading.Condition()
        self._stopping = threading.Event()
        self._ended: Future[None] = Future()
        threading.Thread(target=self._run, name="argosy-probe", daemon=True).start()
        self.wait(1)
        running.add(self)

    @property
    def report(self) -> ProbeReport:
        """The results of the requests that have completed so far."""
        return summarize(list(self._samples), self._interval_s)

    def wait(self, requests: int) -> ProbeReport:
        """Wait until this many more requests have completed, and return the report so far."""
        with self._answered:
            total = len(self._samples) + requests
            self._answered.wait_for(lambda: len(self._samples) >= total or self._ended.done())
        if self._ended.done():
            self._ended.result()
        return self.report

    def stop(self) -> ProbeReport:
        """Stop sending, wait for the requests in flight, and return the report."""
        self._stopping.set()
        if self._helper is not None:
            self._helper.stop()
        running.discard(self)
        self._ended.result()
        report, warns, self._warns = self.report, self._warns, False
        if warns and report.warning:
            warnings.warn(report.warning, ProbeSourceWarning, stacklevel=2)
        return report

    def __enter__(self) -> TrafficProbe:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _run(self) -> None:
        try:
            if self._helper is not None:
                for sample in self._helper.read_results():
                    self._record(Sample(**sample))
            elif self._source is not None:
                with contextlib.closing(self._source):
                    asyncio.run(self._send_steadily())
            else:
                with netns.enter_namespace(self._route.netns_path):
                    asyncio.run(self._send_steadily())
        except BaseException as error:
            self._ended.set_exception(error)
        else:
            self._ended.set_result(None)
        with self._answered:
            self._answered.notify_all()

    async def _send_steadily(self) -> None:
        """Send the probe's requests at a fixed rate until the probe stops or reaches its limit on requests.

        No request waits for an earlier response, so an outage does not reduce the number that are sent.
        """
        client, due_s = http.StreamHttpClient(), self._clock.monotonic()
        if self._source is not None:
            self._source.update()
        checked_s = due_s
        async with asyncio.TaskGroup() as group:
            while not self._stopping.is_set() and len(self._samples) < MAX_REQUESTS:
                if self._source is not None and self._clock.monotonic() - checked_s >= SOURCE_CHECK_S:
                    self._source.update()
                    checked_s = self._clock.monotonic()
                if due_s <= (now_s := self._clock.monotonic()):
                    group.create_task(self._measure(client))
                    due_s = max(due_s + self._interval_s, now_s)
                await asyncio.sleep(min(due_s - now_s, 0.1))

    async def _measure(self, client: http.HttpClient) -> None:
        sent_s, source = self._clock.monotonic(), self._source
        node = source.node if source else ""
        is_exposed = source is not None and self._chooses_source and source.exposure >= Exposure.TARGET
        try:
            if source and not source.is_entered:
                error = f"{node} is down"
            else:
                error = await _request(client, self._route, self._timeout_s)
        except (TimeoutError, http.HttpTimeout):
            error = "timed out"
        except (OSError, http.HttpError) as failure:
            error = describe_connection_error(failure).rpartition(": ")[2]
        sample = Sample(sent_s, self._clock.monotonic() - sent_s, error, node if is_exposed else "")
        if error and source:
            source.update()
            if source.node != node:
                return  # A fault struck the source while the request was in flight, so it says nothing of the target.
        self._record(sample)

    def _record(self, sample: Sample) -> None:
        self._on_sample(sample)
        with self._answered:
            self._samples.append(sample)
            self._answered.notify_all()


async def _request(client: http.HttpClient, route: Route, timeout_s: float) -> str:
    """Make one request on a new connection, and return why its response counts as lost, or an empty string."""
    if route.url.scheme == "tcp":
        async with asyncio.timeout(timeout_s):
            _, writer = await asyncio.open_connection(route.address, route.port)
        writer.close()
        with contextlib.suppress(OSError):
            await writer.wait_closed()
        return ""
    host = f"[{route.address}]" if ":" in route.address else route.address
    url = route.url._replace(netloc=f"{host}:{route.port}").geturl()
    response = await client.send(http.Request("GET", url, {"Host": route.url.netloc}), timeout_s=timeout_s)
    return f"HTTP {response.status}" if response.status >= 400 else ""
