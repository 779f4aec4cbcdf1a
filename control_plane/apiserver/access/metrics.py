"""The API server's Prometheus metrics. They use upstream's names so that existing dashboards work."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from argosy.control_plane.apiserver.access.audit.counters import Counters
from argosy.objects import conditions, meta
from argosy.objects.types import JsonObject
from argosy.wire.histogram import Histogram

if TYPE_CHECKING:
    from argosy.control_plane.apiserver.access.flow.control import FlowControl
    from argosy.control_plane.apiserver.state.cache.feeder import Feeder
    from argosy.control_plane.apiserver.state.request import Request
    from argosy.control_plane.apiserver.state.resources import Resources
    from argosy.daemon.exposition import Lines

BUCKETS: Final = (0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 60.0)


SLI_BUCKETS: Final = (
    *(0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0),
    *(4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0, 45.0, 60.0),
)
BODY_BUCKETS: Final = tuple(range(50_000, 3_100_000, 100_000))
CERTIFICATE_BUCKETS: Final = (
    *(0, 1800, 3600, 7200, 21600, 43200, 86400, 172800, 345600, 604800),
    *(2592000, 7776000, 15552000, 31104000),
)
"""Upstream's histogram buckets for client certificate expiry (k8s.io/apiserver `pkg/authentication/request/x509`)."""
FILTER_BUCKETS: Final = (0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 5.0, 10.0, 15.0, 30.0)
EVENT_BUCKETS: Final = tuple(1024 << power for power in range(8))
VERBS: Final = {"create": "POST", "update": "PUT"}
"""The verbs that upstream reports under a different label value."""
KNOWN: Final = ("get", "list", "watch", "patch", "delete", "deletecollection")
"""The standard verbs that are not in `VERBS`. Clients can send any HTTP method, so all others are labelled "other".
"""


class ServedRequests:
    """Request metrics per resource, with upstream's labels (k8s.io/apiserver `pkg/endpoints/metrics`).

    Only served resources get a series, which bounds the cardinality.
    """

    labels = ("component", "group", "resource", "scope", "subresource", "verb", "version")

    def __init__(self) -> None:
        self.codes: dict[tuple[str, ...], int] = {}
        """Request counts by `labels` and response code."""
        self.seconds = Histogram(SLI_BUCKETS, self.labels)
        """Request latency, excluding the wait for a seat. Watches are not observed."""
        self.bodies = Histogram(BODY_BUCKETS, ("group", "resource", "verb"))
        """Request body sizes in bytes."""
        self.refused: dict[tuple[str, ...], int] = {}
        """Counts of requests that failed because they got no seat or an aggregated API was unavailable."""
        self.filters = Histogram(FILTER_BUCKETS, ("filter",))
        """The time spent in the filters that run before the verb's handler."""
        self.events = Histogram(EVENT_BUCKETS, ("group", "version", "resource"))
        """The sizes of sent watch events in bytes."""

    def event_counter(self, request: Request) -> Callable[[bytes], bytes]:
        """Return a function that records the size of each event of one watch and returns the event unchanged."""
        observe, served = self.events.observe, request.served
        group, version, plural = served.group, served.version, served.plural

        def counted(event: bytes) -> bytes:
            observe(len(event), group, version, plural)
            return event

        return counted

    def refuse(self, request: Request, code: int) -> None:
        key = (*self._row(request), str(code))
        self.refused[key] = self.refused.get(key, 0) + 1

    def fail_to_pass_on(self, group: str, version: str, verb: str, code: int) -> None:
        """Count a request that could not be proxied to an aggregated API.

        The resource label stays empty, because a client can put anything in the URL.
        """
        shown = VERBS.get(verb) or (verb.upper() if verb in KNOWN else "other")
        key = ("aggregator", group, "", "", "", shown, version, str(code))
        self.refused[key] = self.refused.get(key, 0) + 1

    def _row(self, request: Request) -> tuple[str, ...]:
        served, verb = request.served, request.verb
        scope = "resource" if request.name or verb == "create" else "namespace" if request.namespace else "cluster"
        shown = VERBS.get(verb) or verb.upper()
        return "apiserver", served.group, served.plural, scope, request.subresource, shown, served.version

    def add(self, request: Request, code: int, seconds: float) -> None:
        row = self._row(request)
        key = (*row, str(code))
        self.codes[key] = self.codes.get(key, 0) + 1
        if request.verb != "watch":
            self.seconds.observe(seconds, *row)
        if request.body:
            self.bodies.observe(len(request.body), request.served.group, request.served.plural, request.verb)

    def families(self, others: Mapping[tuple[str, int], int]) -> list[list[str]]:
        """Render the request metrics. `others` counts non-resource requests by verb and code.

        This bypasses prometheus_client, which would need about 0.1 s for these thousands of lines.
        """
        from argosy.daemon.exposition import family, histogram

        codes = {("apiserver", "", "", "", "", verb, "", str(code)): count for (verb, code), count in others.items()}
        labels = (*self.labels, "code")
        name, events = "apiserver_request_sli_duration_seconds", self.events
        return [
            family(
                "counter",
                "apiserver_request_total",
                "Requests by resource, verb and code",
                codes | self.codes,
                labels,
            ),
            histogram(name, "Request latency, excluding time queued by priority and fairness", self.seconds),
            histogram("apiserver_request_body_size_bytes", "Request body size in bytes", self.bodies),
            histogram(
                "apiserver_request_filter_duration_seconds",
                "Time spent in request filters before the handler",
                self.filters,
            ),
            family(
                "counter", "apiserver_watch_events_total", "Events sent to watches", events.counts(), events.labels
            ),
            histogram("apiserver_watch_events_sizes", "Watch event size in bytes", events),
            family(
                "counter",
                "apiserver_request_terminations_total",
                "Requests rejected because of overload or an unavailable aggregated API",
                self.refused,
                labels,
            ),
        ]


def stored_objects(resources: Resources) -> Iterator[Lines]:
    """Yield the object count of each resource, under both upstream's old and new metric names."""
    from argosy.daemon.exposition import family

    stored = (served for served in resources.all() if served.convert is None and not served.kind.virtual)
    counts = {(served.group, served.plural): len(served.cache) for served in stored}
    about = "Stored objects by resource"
    yield family("gauge", "apiserver_resource_objects", about, counts, ("group", "resource"))
    by_name = {(f"{plural}.{group}" if group else plural,): count for (group, plural), count in counts.items()}
    yield family("gauge", "apiserver_storage_objects", about, by_name, ("resource",))


def bookmarks(feeder: Feeder) -> Iterator[Lines]:
    """Yield the count of etcd bookmarks. One etcd watch feeds all resources, so the resource label is empty."""
    from argosy.daemon.exposition import family

    about = "Progress notifications received from etcd"
    yield family("counter", "etcd_bookmark_total", about, {("", ""): feeder.bookmarks}, ("group", "resource"))


def _waits(flows: FlowControl) -> Lines:
    from argosy.daemon.exposition import head, histogram

    name = "apiserver_flowcontrol_request_wait_duration_seconds"
    lines = head(name, "histogram", "Time that requests waited, at priority levels that have queues")
    for schema in flows.schemas:
        lines += histogram(name, "", schema.waits, {"flow_schema": schema.name})[2:]
    return lines


class Metrics:
    """All metrics of one API server.

    prometheus_client is imported only for the first scrape, so that embedded servers do not load it.
    """

    content_type = "text/plain; version=0.0.4; charset=utf-8"

    def __init__(
        self,
        flows: FlowControl,
        served: ServedRequests | None = None,
        apis: Callable[[], Iterable[JsonObject]] = tuple,
        further: Iterable[Callable[[], Iterable[Lines]]] = (),
    ) -> None:
        """Create the metrics. `apis` returns the APIServices, and `further` the metrics of other components."""
        self._further = tuple(further)
        self.flows = flows
        self._apis = apis
        self.served = served or ServedRequests()
        self.others: dict[tuple[str, int], int] = {}
        """Counts by verb and code of the requests that were not for a resource or never reached one."""
        self.seconds: dict[str, list[float]] = {}
        """Latency by verb: a non-cumulative count per bucket, then the overflow count, then the sum in seconds."""
        self.listed_objects = 0
        self.certificates = Histogram(CERTIFICATE_BUCKETS)
        """The remaining lifetime, in seconds, of the client certificates that authenticated requests."""
        self.audit = Counters()

    def request(self, verb: str, code: int, seconds: float, *, served: bool = False) -> None:
        """Record a finished request. `served` means that the pipeline has already counted it by resource."""
        if not served:
            self.others[verb, code] = self.others.get((verb, code), 0) + 1
        row = self.seconds.get(verb)
        if row is None:
            row = self.seconds[verb] = [0.0] * (len(BUCKETS) + 2)
        row[bisect_left(BUCKETS, seconds)] += 1
        row[-1] += seconds

    def listed(self, objects: int) -> None:
        self.listed_objects += objects

    def certificate(self, left_s: float) -> None:
        """Record the remaining lifetime of a request's client certificate."""
        self.certificates.observe(left_s)

    def text(self) -> bytes:
        """Render all metrics, including process metrics, in the Prometheus text format."""
        from prometheus_client import CollectorRegistry, generate_latest

        from argosy.control_plane.apiserver.access.metrics_text import collector
        from argosy.daemon.exposition import family, histogram, process, text

        registry = CollectorRegistry()
        registry.register(collector(self))
        lost = {(meta.name(api),): int(not conditions.is_true(api, "Available")) for api in self._apis()}
        about = "APIServices that are unavailable (1) or available (0)"
        apis = family("gauge", "aggregator_unavailable_apiservice", about, lost, ("name",))
        about = "Distribution of the remaining lifetime on the certificate used to authenticate a request."
        lives = histogram("apiserver_client_certificate_expiration_seconds", about, self.certificates)
        further = [lines for families in self._further for lines in families()]
        return generate_latest(registry) + text(
            [*self.served.families(self.others), apis, lives, _waits(self.flows), *further, *process()]
        )
