"""The DNS server's Prometheus metrics, named as in CoreDNS so that its dashboards and alerts work.

Names, labels and buckets follow CoreDNS 1.14: plugin/metrics, plugin/forward, plugin/cache, plugin/pkg/proxy and
plugin/kubernetes/object. A query only increments a few counters, and the text is rendered on each scrape. All label
values come from fixed sets or the Corefile, so clients cannot exhaust memory with new series.
"""

import contextlib
from collections.abc import Callable
from functools import cache
from typing import Final, NamedTuple

from argosy._base.host import Clock
from argosy._kube.objects import meta
from argosy._kube.objects.endpoint_slice import TRIGGER_TIME_ANNOTATION
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._wire.metrics.exposition import MetricLines, render_family, render_histogram
from argosy._wire.metrics.histogram import Histogram
from argosy.control_plane.dns.exchange import QueryContext
from argosy.control_plane.dns.wire import response_code

LATENCY_BUCKETS_S: Final = tuple(0.00025 * 2.0**step for step in range(16))
SIZE_BUCKETS_BYTES: Final = (0, 100, 200, 300, 400, 511, 1023, 2047, 4095, 8291, 16000, 32000, 48000, 64000)
PROGRAMMING_BUCKETS_S: Final = tuple(0.001 * 2.0**step for step in range(20))
LABELED_QUERY_TYPES: Final = frozenset(
    (
        *("A", "AAAA", "ANY", "AXFR", "CNAME", "DNSKEY", "DS", "HTTPS", "IXFR", "MX", "NS", "NSEC", "NSEC3"),
        *("PTR", "RRSIG", "SOA", "SRV", "SVCB", "TXT"),
    )
)
"""The query types that get their own label value. All others are counted as `other`."""
MAX_PENDING_SAMPLES: Final = 1024
DROPPED_ZONE_LABEL: Final = "dropped"
"""The zone label for malformed queries and for those that match no server block."""


class Sample(NamedTuple):
    """All that the metrics record about a query and its response, except for the latency."""

    zone: str
    proto: str
    family: str
    type: str
    rcode: str
    plugin: str
    wants_dnssec: bool
    request_bytes: int
    response_bytes: int
    cache_requests: int
    cache_hits: tuple[str, ...]


def build_sample(exchange: QueryContext, reply: bytes) -> Sample:
    """Describe a query and its response for the metrics."""
    question = exchange.question
    return Sample(
        exchange.zone or DROPPED_ZONE_LABEL,
        "udp" if exchange.is_udp else "tcp",
        "2" if ":" in exchange.client_ip and not exchange.client_ip.startswith("::ffff:") else "1",
        question.type if question is not None and question.type in LABELED_QUERY_TYPES else "other",
        response_code(reply),
        exchange.plugin,
        question is not None and question.wants_dnssec,
        len(exchange.data),
        len(reply),
        exchange.effects.cache_requests,
        exchange.effects.cache_hits,
    )


class DnsMetrics:
    """The DNS server's Prometheus metrics for queries, forwarding and caching, modelled on those of CoreDNS."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._started_at = clock.now()
        self._pending: dict[Sample, int] = {}
        """The queries that the request, response and size metrics lack so far. Like ones are added together."""
        self._requests: dict[tuple[str, str, str, str], int] = {}
        self._dnssec_requests: dict[str, int] = {}
        self._responses: dict[tuple[str, str, str], int] = {}
        self._seconds = Histogram(LATENCY_BUCKETS_S, ("zone",))
        self._request_bytes = Histogram(SIZE_BUCKETS_BYTES, ("zone", "proto"))
        self._response_bytes = Histogram(SIZE_BUCKETS_BYTES, ("zone", "proto"))
        self._upstream = Histogram(LATENCY_BUCKETS_S, ("to", "rcode"))
        self._programming = Histogram(PROGRAMMING_BUCKETS_S, ("service_kind",))
        self.panics = 0
        """The number of queries that hit an internal error."""
        self.rejected_forwards = 0
        """The number of queries that were not forwarded because too many were in flight."""
        self.failed_reloads = 0
        self.cache_requests = 0
        self.cache_hits = {"success": 0, "denial": 0}
        self.cache_size_getters: list[Callable[[], dict[str, int]]] = []
        """One callback per cache, which returns its numbers of success and denial entries."""
        self.before_scrape: Callable[[], None] = lambda: None

    def record_responses(self, sample: Sample, latency_s: float, count: int = 1) -> None:
        """Record `count` like queries in the request, response, size, latency and cache metrics."""
        if not count:
            return
        self._seconds.observe_many(latency_s, count, sample.zone)
        self.cache_requests += sample.cache_requests * count
        for kind in sample.cache_hits:
            self.cache_hits[kind] += count
        self._pending[sample] = self._pending.get(sample, 0) + count
        if len(self._pending) >= MAX_PENDING_SAMPLES:
            self._count_pending()

    def _count_pending(self) -> None:
        while self._pending:
            self._count(*self._pending.popitem())

    def _count(self, sample: Sample, count: int) -> None:
        zone, proto = sample.zone, sample.proto
        request_labels = (zone, proto, sample.family, sample.type)
        self._requests[request_labels] = self._requests.get(request_labels, 0) + count
        response_labels = (zone, sample.rcode, sample.plugin)
        self._responses[response_labels] = self._responses.get(response_labels, 0) + count
        if sample.wants_dnssec:
            self._dnssec_requests[zone] = self._dnssec_requests.get(zone, 0) + count
        self._request_bytes.observe_many(sample.request_bytes, count, zone, proto)
        self._response_bytes.observe_many(sample.response_bytes, count, zone, proto)

    def record_upstream_response(self, server: str, response: bytes, started_s: float) -> None:
        """Record the latency of a response from an upstream resolver."""
        self._upstream.observe(self._clock.monotonic() - started_s, server, response_code(response))

    def record_programming_latency(self, changed: JsonObject) -> None:
        """Record the DNS programming latency of an EndpointSlice change that has just taken effect.

        Changes from before the server started are skipped, because their delay is downtime and not programming time.
        """
        text = meta.annotations(changed).get(TRIGGER_TIME_ANNOTATION)
        with contextlib.suppress(ValueError):
            at = parse_rfc3339(text) if text else 0.0
            if at > self._started_at:
                self._programming.observe(max(0.0, self._clock.now() - at), "headless_with_selector")

    def metric_families(self, server: str) -> list[MetricLines]:
        """Return all metric families. `server` is the listen address, as `dns://IP:PORT`."""
        self.before_scrape()
        self._count_pending()
        same = {"server": server, "view": ""}
        requests = {(*same.values(), *labels): count for labels, count in self._requests.items()}
        secured = {(*same.values(), zone): count for zone, count in self._dnssec_requests.items()}
        responses = {(*same.values(), *labels): count for labels, count in self._responses.items()}
        about = "DNS requests by zone, protocol, address family and type"
        names = (*same, "zone", "proto", "family", "type")
        return [
            _build_info(),
            render_family("counter", "coredns_panics_total", "Requests that caused an internal error", self.panics),
            render_family("counter", "coredns_dns_requests_total", about, requests, names),
            render_family(
                "counter", "coredns_dns_do_requests_total", "Requests with the DO bit set", secured, (*same, "zone")
            ),
            render_histogram(
                "coredns_dns_request_duration_seconds", "Request latency in seconds", self._seconds, same
            ),
            render_histogram("coredns_dns_request_size_bytes", "Request size in bytes", self._request_bytes, same),
            render_histogram("coredns_dns_response_size_bytes", "Response size in bytes", self._response_bytes, same),
            render_family(
                *("counter", "coredns_dns_responses_total", "Responses by response code and plugin"),
                responses,
                (*same, "zone", "rcode", "plugin"),
            ),
            render_family(
                *("counter", "coredns_forward_max_concurrent_rejects_total"),
                "Queries not forwarded because the concurrency limit was reached",
                self.rejected_forwards,
            ),
            render_histogram(
                *("coredns_proxy_request_duration_seconds", "Latency of upstream resolvers"),
                self._upstream,
                {"proxy_name": "forward"},
            ),
            render_histogram(
                *("coredns_kubernetes_dns_programming_duration_seconds", "DNS programming latency"),
                self._programming,
            ),
            render_family("counter", "coredns_reload_failed_total", "Failed Corefile reloads", self.failed_reloads),
            *self._cache_families(server),
        ]

    def _cache_families(self, server: str) -> list[MetricLines]:
        """Return the cache metrics, summed over all server blocks."""
        same, labels = (server, ".", ""), ("server", "zones", "view")
        hits = {(*same, kind): count for kind, count in self.cache_hits.items()}
        entries = {(*same, kind): sum(sizes()[kind] for sizes in self.cache_size_getters) for kind in self.cache_hits}
        misses = {same: self.cache_requests - sum(hits.values())}
        return [
            render_family("gauge", "coredns_cache_entries", "Entries in the cache", entries, (*labels, "type")),
            render_family("counter", "coredns_cache_hits_total", "Cache hits", hits, (*labels, "type")),
            render_family("counter", "coredns_cache_misses_total", "Cache misses", misses, labels),
            render_family(
                "counter", "coredns_cache_requests_total", "Cache lookups", {same: self.cache_requests}, labels
            ),
        ]


@cache
def _build_info() -> MetricLines:
    from importlib.metadata import version

    labels = {"version": version("argosy"), "revision": "", "goversion": ""}
    about = "A metric with a constant 1 value, labeled by the Argosy version of this DNS server"
    return render_family("gauge", "coredns_build_info", about, {tuple(labels.values()): 1}, tuple(labels))
