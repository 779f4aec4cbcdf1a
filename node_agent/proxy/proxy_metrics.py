"""Measures the proxy's sync duration and network programming latency, and whether it keeps up.

Names, labels and buckets follow upstream (pkg/proxy/metrics, pkg/proxy/healthcheck/proxy_health.go).
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Final

from argosy.daemon.exposition import Lines, family, histogram
from argosy.host import Clock
from argosy.objects import meta
from argosy.objects.times import parse_rfc3339
from argosy.objects.types import JsonObject
from argosy.wire.histogram import Histogram

TRIGGER: Final = "endpoints.kubernetes.io/last-change-trigger-time"
SYNC_BOUNDS: Final = tuple(0.001 * 2.0**step for step in range(15))
PROGRAMMING_BOUNDS: Final = (0.25, 0.5, *range(1, 60), *range(60, 120, 5), *range(120, 301, 30))
FAMILY: Final = ("ip_family",)


class ProxyMetrics:
    def __init__(self, clock: Clock, families: tuple[str, ...]) -> None:
        """Create the metrics. The IP `families` are synced together, so all report the same durations."""
        self._clock = clock
        self._families = families
        self._started_at = clock.now()
        self._syncs = Histogram(SYNC_BOUNDS, FAMILY)
        self._programming = Histogram(PROGRAMMING_BOUNDS, FAMILY)
        self._triggers: dict[str, float] = {}
        """The trigger time of each EndpointSlice change that has not been synced yet."""
        self.written_at = 0.0
        """The time of the last sync in Unix seconds; 0 before the first."""
        self.waiting_since_s: float | None = None
        """The monotonic time since which a change has been waiting, or None."""
        self.rule_counts: list[Callable[[], dict[tuple[str, ...], float]]] = []
        """Functions that count iptables rules by family and table, called at each scrape."""

    def slice_changed(self, item: JsonObject) -> None:
        """Record a slice's trigger time, unless it predates the proxy's start and would distort the latency."""
        text = meta.annotations(item).get(TRIGGER)
        with contextlib.suppress(ValueError):
            at = parse_rfc3339(text) if text else 0.0
            if at > self._started_at:
                self._triggers[meta.key(item)] = at

    def to_write(self) -> None:
        if self.waiting_since_s is None:
            self.waiting_since_s = self._clock.monotonic()

    def keeps_up(self, patience_s: float) -> bool:
        """Return whether rules have been written and no change has waited longer than `patience_s`."""
        if not self.written_at:
            return False
        return self.waiting_since_s is None or self._clock.monotonic() - self.waiting_since_s < patience_s

    def begin(self) -> tuple[float, list[float]]:
        """Start measuring a sync, and return the value to pass to `written`."""
        triggers, self._triggers = list(self._triggers.values()), {}
        return self._clock.monotonic(), triggers

    def written(self, begun: tuple[float, list[float]], *, all_of_it: bool) -> None:
        """Record a finished sync. `all_of_it` says that no further change arrived during it."""
        begun_s, triggers = begun
        self.written_at = self._clock.now()
        for name in self._families:
            self._syncs.observe(self._clock.monotonic() - begun_s, name)
            for at in triggers:
                self._programming.observe(max(0.0, self.written_at - at), name)
        self.waiting_since_s = None if all_of_it else self._clock.monotonic()

    def families(self) -> Iterator[Lines]:
        yield histogram("kubeproxy_sync_proxy_rules_duration_seconds", "SyncProxyRules latency", self._syncs)
        about = "In Cluster Network Programming Latency in seconds"
        yield histogram("kubeproxy_network_programming_duration_seconds", about, self._programming)
        if self.rule_counts:
            counts = {labels: count for counted in self.rule_counts for labels, count in counted().items()}
            name, about = (
                "kubeproxy_sync_proxy_rules_iptables_total",
                "Total number of iptables rules owned by kube-proxy",
            )
            yield family("gauge", name, about, counts, (*FAMILY, "table"))
        if self.written_at:
            name = "kubeproxy_sync_proxy_rules_last_timestamp_seconds"
            values = {(each,): self.written_at for each in self._families}
            yield family("gauge", name, "The last time proxy rules were successfully synced", values, FAMILY)
