"""The known state of a cluster at one moment, indexed for the rules.

A snapshot distinguishes absent objects from unfetched ones, so no rule reports an object as missing by mistake. It
also records the lookups that it could not satisfy. `argosy._diagnosis.why.live` fetches exactly those and runs the
rules again, so it needs to know nothing about them.
"""

import contextlib
import re
import shlex
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import chain
from typing import Any, Final, NamedTuple

from argosy._base import well_known
from argosy._diagnosis.pod_facts import PodFacts
from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.objects import durations, meta
from argosy._kube.objects.endpoint_slice import MANAGED_BY_LABEL, SERVICE_NAME_LABEL, is_ready
from argosy._kube.objects.selectors import Operator, Selector
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling import resources
from argosy._sdk import discovery

ALL_KINDS: Final = "*"
NOT_RECORDED: Final = "they were not recorded for this moment"
_UNQUALIFIED_GROUPS: Final = frozenset(
    (*(each.group for each in BUILTIN_KINDS), "events.k8s.io", "gateway.networking.k8s.io", "snapshot.storage.k8s.io")
)
"""The built-in API groups, and those whose kinds the rules treat as built in."""


class LogKey(NamedTuple):
    """Identifies the log of a container's current or previous run."""

    namespace: str
    pod: str
    container: str
    previous: bool = False


class FactsKey(NamedTuple):
    """Identifies what a kubelet has observed of a pod."""

    namespace: str
    pod: str


class VersionsKey(NamedTuple):
    """Identifies the earlier versions of an object."""

    kind: str
    namespace: str
    name: str


class OomKillsKey(NamedTuple):
    """Identifies a node's counts of OOM kills in its running containers."""

    node: str


class ObjectLookup(NamedTuple):
    """A request for one object or a list. An empty namespace means all namespaces."""

    kind: str
    namespace: str = ""
    name: str = ""
    labels: str = ""
    fields: str = ""


Request = ObjectLookup | LogKey | FactsKey | VersionsKey | OomKillsKey


def qualified_kind(api_version: str, kind: str) -> str:
    """Return `Service` for a built-in kind, or a name like `Service.serving.knative.dev` for any other."""
    group = api_version.rpartition("/")[0]
    return kind if group in _UNQUALIFIED_GROUPS else f"{kind}.{group}"


def object_kind(obj: JsonObject) -> str:
    """Return an object's kind, followed by its API group unless the kind is built in."""
    return qualified_kind(str(obj.get("apiVersion", "")), str(obj.get("kind", "")))


def to_unix_seconds(timestamp: object) -> float:
    """Convert an RFC 3339 timestamp to Unix seconds, or return 0 if it is invalid."""
    try:
        return parse_rfc3339(timestamp) if isinstance(timestamp, str) else 0.0
    except ValueError:
        return 0.0


def last_event_timestamp(event: JsonObject) -> str:
    """Return the timestamp of the event's last occurrence."""
    last = (event.get("series") or {}).get("lastObservedTime") or event.get("lastTimestamp") or event.get("eventTime")
    return str(last or meta.metadata(event).get("creationTimestamp") or "")


def _field(path: str, value: str) -> str:
    """Return a field selector for `path=value`, with the value escaped."""
    return f"{path}=" + re.sub(r"[\\,=]", r"\\\g<0>", value)


class Snapshot:
    """A cluster's objects, core/v1 events and container log tails at `now`, which is in Unix seconds.

    Each object needs `apiVersion` and `kind`. `complete` lists the kinds (`ConfigMap`) or lookups for which `objects`
    holds every match; the default is every kind in `objects`. `served` has every version of every resource, and
    `versions` has objects' recent versions, newest first. `oom_kills` has the number of OOM kills in each running
    container, by its ID. `facts` has those fetched so far, or is a recording's function that returns a pod's.
    `cluster`, `context` and `kubeconfig` go into suggested commands.
    """

    def __init__(
        self,
        objects: Iterable[JsonObject],
        *,
        now: float,
        events: Iterable[JsonObject] = (),
        logs: Mapping[LogKey, Sequence[str]] | None = None,
        complete: Iterable[str | ObjectLookup] | None = None,
        cluster: str = well_known.DEFAULT_CLUSTER_NAME,
        context: str = "",
        kubeconfig: str = "",
        served: discovery.Discovery | None = None,
        versions: Mapping[VersionsKey, Sequence[JsonObject]] | None = None,
        oom_kills: Mapping[str, int] | None = None,
        facts: Mapping[FactsKey, PodFacts] | Callable[[JsonObject], PodFacts] | None = None,
    ) -> None:
        self.now = now
        self._facts = facts
        self.missing_lookups: dict[Request, bool] = {}
        """What rules requested but the snapshot lacks, in request order, and whether the diagnosis depends on it."""
        self._is_needed = True
        self._logs = {} if logs is None else logs
        self._versions = {} if versions is None else versions
        self._oom_kills = oom_kills or {}
        self.served = served
        self._cluster = cluster
        self._flags = ["--context", context] if context else []
        if kubeconfig:
            self._flags += ["--kubeconfig", kubeconfig]
        self._objects: dict[tuple[str, str], dict[str, JsonObject]] = defaultdict(dict)
        """The objects by kind and namespace, then by `namespace/name`. Each is also under the empty namespace."""
        self._owned: dict[str, list[JsonObject]] = defaultdict(list)
        self._labelled: dict[tuple[str, str], dict[str, dict[str, list[JsonObject]]]] = defaultdict(dict)
        """Pods and EndpointSlices by kind and namespace, then label key, then label value."""
        self._on_node: dict[str, list[JsonObject]] = defaultdict(list)
        self._events: dict[tuple[str, str, str], list[JsonObject]] = defaultdict(list)
        self._cache: dict[Hashable, Any] = {}
        for obj in objects:
            self._add(obj)
        for event in events:
            self._add_event(event)
        whole = {kind for kind, _ in self._objects} if complete is None else complete
        self._complete = {ObjectLookup(each) if isinstance(each, str) else each for each in whole}

    def _add(self, obj: JsonObject) -> None:
        kind, namespace = object_kind(obj), meta.namespace(obj)
        if kind == "Event":
            self._add_event(obj)
            return
        key = meta.key(obj)
        self._objects[kind, namespace][key] = self._objects[kind, ""][key] = obj
        for owner in meta.owner_references(obj):
            self._owned[owner.get("uid", "")].append(obj)
        if kind == "Pod":
            self._on_node[meta.spec(obj).get("nodeName", "")].append(obj)
        if kind in ("Pod", "EndpointSlice"):
            for label, value in meta.labels(obj).items():
                for space in (namespace, ""):
                    self._labelled[kind, space].setdefault(label, {}).setdefault(value, []).append(obj)

    def _add_event(self, event: JsonObject) -> None:
        about = event.get("involvedObject") or {}
        self._events[about.get("kind", ""), about.get("namespace", ""), about.get("name", "")].append(event)

    def _request(self, key: Request) -> None:
        self.missing_lookups[key] = self._is_needed or self.missing_lookups.get(key, False)

    @contextlib.contextmanager
    def optionally(self) -> Iterator[None]:
        """Make the block's lookups optional, so that a user who may not read them still gets a verdict."""
        before, self._is_needed = self._is_needed, False
        try:
            yield
        finally:
            self._is_needed = before

    def has_fetched(
        self, kind: str, namespace: str = "", name: str = "", *, labels: str = "", fields: str = ""
    ) -> bool:
        """Return whether the snapshot has every match for this lookup. If not, add the lookup to
        `missing_lookups`.
        """
        lookup = ObjectLookup(kind, namespace, name, labels, fields)
        if self._complete.isdisjoint((lookup, ObjectLookup(kind, namespace), ObjectLookup(kind))):
            self._request(lookup)
            return False
        return True

    def cached[T](self, key: tuple[Hashable, ...], compute: Callable[[], T]) -> T:
        """Return the result of `compute()`, cached in this snapshot under `key`. Callers must not modify the result.

        Diagnosis rules run once per object, so they use this to avoid scanning all other objects each time.
        """
        if key not in self._cache:
            self._cache[key] = compute()
        found: T = self._cache[key]
        return found

    def index(
        self, kind: str, namespace: str, keys_of: Callable[[JsonObject], Iterable[Hashable]]
    ) -> Mapping[Hashable, list[JsonObject]]:
        """Return a cached index that maps each key returned by `keys_of` to the objects of a kind that have that key.

        The function `keys_of` is itself part of the cache key. Do not pass a lambda, because each new one would
        rebuild the index.
        """

        def build() -> dict[Hashable, list[JsonObject]]:
            found: dict[Hashable, list[JsonObject]] = {}
            for obj in self.list_objects(kind, namespace):
                for key in set(keys_of(obj)):
                    found.setdefault(key, []).append(obj)
            return found

        return self.cached(("index", kind, namespace, keys_of), build)

    def get(self, kind: str, namespace: str, name: str) -> JsonObject | None:
        """Return an object from the snapshot, or None if it is absent or was not fetched.

        An object that was not fetched is added to `missing_lookups`, so that it can be fetched later.
        """
        found = self.peek(kind, namespace, name)
        if found is None and name:
            self.has_fetched(kind, namespace, name)
        return found

    def peek(self, kind: str, namespace: str, name: str) -> JsonObject | None:
        """Return an object if the snapshot has it, without asking for it to be fetched."""
        return self._objects.get((kind, namespace), {}).get(f"{namespace}/{name}" if namespace else name)

    def is_known_missing(self, kind: str, namespace: str, name: str) -> bool:
        """Return whether the object is known not to exist."""
        return self.get(kind, namespace, name) is None and bool(name) and self.has_fetched(kind, namespace, name)

    def data_keys(self, kind: str, namespace: str, name: str) -> list[str] | None:
        """Return the sorted data keys of a ConfigMap or Secret, or None if the snapshot does not have its data.

        Objects that were fetched in a list lack their data. In that case the object is added to `missing_lookups`, so
        that it can be fetched in full.
        """
        obj = self.get(kind, namespace, name) or {}
        if "data" not in obj and "binaryData" not in obj:
            self._request(ObjectLookup(kind, namespace, name))
            return None
        return sorted({*(obj.get("data") or ()), *(obj.get("binaryData") or ())})

    def list_objects(self, kind: str, namespace: str = "") -> list[JsonObject]:
        """Return the snapshot's objects of a kind in a namespace. If they were not fetched, note that in
        `missing_lookups`.
        """
        self.has_fetched(kind, namespace)
        if kind == ALL_KINDS:
            return [obj for some in self._by_namespace.get(namespace, ()) for obj in some.values()]
        return self.cached(("all", kind, namespace), lambda: list(self._objects.get((kind, namespace), {}).values()))

    @cached_property
    def _by_namespace(self) -> dict[str, list[dict[str, JsonObject]]]:
        found = defaultdict(list)
        for (_, namespace), some in self._objects.items():
            found[namespace].append(some)
        return found

    def list_names(self, kind: str, namespace: str = "") -> list[str]:
        """Return the sorted names of a kind's objects."""
        objects = self.list_objects(kind, namespace)
        return self.cached(("names", kind, namespace), lambda: sorted(map(meta.name, objects)))

    def select_pods(self, namespace: str, selector: Selector) -> list[JsonObject]:
        """Return the snapshot's pods in a namespace that match a label selector."""
        self.has_fetched("Pod", namespace, labels=str(selector))
        return self.cached(("pods", namespace, selector), lambda: self._matching_pods(namespace, selector))

    def _matching_pods(self, namespace: str, selector: Selector) -> list[JsonObject]:
        by_label = self._labelled["Pod", namespace]
        choices: list[list[Collection[JsonObject]]] = [[self._objects.get(("Pod", namespace), {}).values()]]
        for each in selector.requirements:
            by_value = by_label.get(each.key, {})
            if each.operator in (Operator.EQUALS, Operator.IN):
                choices.append([by_value.get(value, []) for value in sorted(each.values)])
            elif each.operator is Operator.EXISTS and len(by_value) <= 1:
                choices.append(list(by_value.values()))
        candidates = chain.from_iterable(min(choices, key=lambda lists: sum(map(len, lists))))
        return [pod for pod in candidates if selector.matches(meta.labels(pod))]

    def pod_labels(self, namespace: str) -> Mapping[str, Collection[str]]:
        """Return the values of each label key among the namespace's pods."""
        self.has_fetched("Pod", namespace)
        return self._labelled["Pod", namespace]

    def endpoint_slices(self, service: JsonObject) -> list[JsonObject] | None:
        """Return the Service's EndpointSlices, or None if they are unknown."""
        namespace, name = meta.namespace(service), meta.name(service)
        if not self.has_fetched("EndpointSlice", namespace, labels=f"{SERVICE_NAME_LABEL}={name}"):
            return None
        return self._labelled["EndpointSlice", namespace].get(SERVICE_NAME_LABEL, {}).get(name, [])

    def has_ready_endpoint(self, service: JsonObject, ignored_manager: str | None = None) -> bool | None:
        """Return whether a Service has a ready endpoint, or None if its EndpointSlices have not been fetched."""
        if (slices := self.endpoint_slices(service)) is None:
            return None
        kept = [each for each in slices if meta.labels(each).get(MANAGED_BY_LABEL, "") != ignored_manager]
        return any(is_ready(each) for piece in kept for each in piece.get("endpoints") or ())

    def find_in_all_namespaces(self, kind: str, name: str) -> list[JsonObject]:
        """Return the objects with this kind and name in all namespaces."""
        self.has_fetched(kind, fields=_field("metadata.name", name))
        return self.cached(("by name", kind), lambda: self._group_by_name(kind)).get(name, [])

    def _group_by_name(self, kind: str) -> dict[str, list[JsonObject]]:
        found = defaultdict(list)
        for obj in self._objects.get((kind, ""), {}).values():
            found[meta.name(obj)].append(obj)
        return found

    @cached_property
    def max_allocatable(self) -> resources.ResourceAmounts:
        """The largest allocatable amount of each resource on any node."""
        most: resources.ResourceAmounts = {}
        for node in self.list_objects("Node"):
            most |= {
                name: max(amount, most.get(name, 0)) for name, amount in resources.node_allocatable(node).items()
            }
        return most

    def pods_on_node(self, node: str) -> list[JsonObject]:
        """Return the snapshot's pods that are bound to the named node."""
        self.has_fetched("Pod", fields=f"spec.nodeName={node}")
        return self._on_node.get(node, [])

    def owned_by(self, owner: JsonObject, kind: str = ALL_KINDS, labels: str = "") -> list[JsonObject]:
        """Return the objects that `owner` owns. `labels` is a selector that they all match, to narrow the fetch."""
        self.has_fetched(kind, meta.namespace(owner), labels=labels)
        return [obj for obj in self._owned.get(meta.uid(owner), ()) if kind in (ALL_KINDS, object_kind(obj))]

    def events_for(self, obj: JsonObject, *reasons: str) -> list[JsonObject]:
        """Return the object's events, oldest first, optionally only those with one of `reasons`. Events about an
        earlier object with the same name are excluded.
        """
        return [
            event
            for event in self.events_named(str(obj.get("kind", "")), meta.namespace(obj), meta.name(obj))
            # The kubelet uses a node's name as its UID, and a static pod's UID for its mirror pod.
            if event["involvedObject"].get("uid")
            in (None, "", meta.uid(obj), meta.name(obj), meta.annotations(obj).get(meta.MIRROR))
            and (not reasons or event.get("reason") in reasons)
        ]

    def events_named(self, kind: str, namespace: str, name: str) -> list[JsonObject]:
        """Return the events of all objects that have had this name, oldest first."""
        self.has_fetched("Event", namespace, fields=_field("involvedObject.name", name))
        return sorted(
            self._events.get((kind, namespace, name), ()),
            key=lambda event: (to_unix_seconds(last_event_timestamp(event)), meta.resource_version(event).zfill(20)),
        )

    def list_warnings(self, kind: str, namespace: str) -> list[JsonObject]:
        """Return the Warning events about a kind's objects in a namespace, including those that were deleted."""
        self.has_fetched("Event", namespace, fields="type=Warning")
        groups = (events for key, events in self._events.items() if key[:2] == (kind, namespace))
        return [event for events in groups for event in events if event.get("type") == "Warning"]

    def fetch_warnings(self, obj: JsonObject) -> None:
        """Ask for the Warning events in an object's namespace. One request serves all objects."""
        is_cluster_wide = ObjectLookup(object_kind(obj)) in self._complete
        self.has_fetched("Event", "" if is_cluster_wide else meta.namespace(obj), fields="type=Warning")

    def fetched_events(self, kind: str, reason: str) -> list[JsonObject]:
        """Return the snapshot's events with this reason about objects of a kind, without asking for more."""
        groups = (events for (about, _, _), events in self._events.items() if about == kind)
        return [event for events in groups for event in events if event.get("reason") == reason]

    def has_warning(self, obj: JsonObject) -> bool:
        """Return whether an object has a Warning event. One request serves all objects, unlike for `events_for`."""
        self.fetch_warnings(obj)
        events = self._events.get((str(obj.get("kind", "")), meta.namespace(obj), meta.name(obj)), ())
        return any(each.get("type") == "Warning" for each in events)

    def events_with_reason(self, namespace: str, reason: str) -> list[JsonObject]:
        """Return the events with this reason about any object in a namespace, or in all if it is empty."""
        self.has_fetched("Event", namespace, fields=_field("reason", reason))
        return self.cached(
            ("events", namespace, reason),
            lambda: [
                event
                for (_, inside, _), events in self._events.items()
                for event in events
                if event.get("reason") == reason and namespace in ("", inside)
            ],
        )

    def served_versions(self, group: str, kind: str) -> Mapping[str, discovery.ApiResource] | None:
        """Return the resources that serve a kind, by version, or None if discovery cannot tell."""
        served = self.served
        if served is None or any(each.rpartition("/")[0] == group for each in served.stale):
            return None
        return self.cached(("served kinds",), lambda: discovery.index_by_kind(served)).get((group, kind), {})

    def versions_of(self, obj: JsonObject) -> Sequence[JsonObject]:
        """Return an object's recent versions, newest first. If they were not fetched yet, request them."""
        key = VersionsKey(object_kind(obj), meta.namespace(obj), meta.name(obj))
        if key not in self._versions:
            self._request(key)
        return self._versions.get(key, ())

    def log_tail(self, pod: JsonObject, container: str, *, previous: bool = False) -> Sequence[str] | None:
        """Return the last lines of a container's log. If they were not fetched yet, request them and return None."""
        key = LogKey(meta.namespace(pod), meta.name(pod), container, previous)
        if key not in self._logs:
            self._request(key)
        return self._logs.get(key)

    def facts_of(self, pod: JsonObject) -> PodFacts:
        """Return what a pod's kubelet has observed of it. If that was not fetched yet, request it."""
        if self._facts is None:
            return PodFacts.unavailable(NOT_RECORDED)
        if callable(read := self._facts):
            return self.cached(("facts", meta.key(pod)), lambda: read(pod))
        if (key := FactsKey(meta.namespace(pod), meta.name(pod))) not in read:
            self._request(key)
        return read.get(key) or PodFacts.unavailable("they were not requested for so many pods")

    def describe_lacking_facts(self, pod: JsonObject) -> str:
        """Say which facts about a pod are unknown and why, or return an empty string if none are."""
        lacking = self.facts_of(pod).lacking
        return f"its pod's {', '.join(lacking)} are unknown: {next(iter(lacking.values()))}" if lacking else ""

    def count_oom_kills(self, pod: JsonObject, name: str, container_id: str) -> int:
        """Return the number of OOM kills in a running container, or 0 if it is unknown, and ask for its node's."""
        if callable(self._facts):
            return self.facts_of(pod).of_container(name).oom_kills
        # The node's metrics serve all of its pods with one request, and other clusters have them too.
        self._request(OomKillsKey(meta.spec(pod)["nodeName"]))
        return self._oom_kills.get(container_id.rpartition("/")[2], 0)

    def format_age(self, timestamp: object) -> str:
        """Return the time since a timestamp, such as `3m20s`."""
        return self.format_since(to_unix_seconds(timestamp))

    def format_since(self, since_s: float) -> str:
        """Return the time since a Unix time, which is 0 if it is unknown."""
        return durations.human_duration(max(0.0, self.now - since_s)) if since_s else "an unknown time"

    def kubectl_command(self, namespace: str, *words: str) -> str:
        """Return a kubectl command line for this cluster."""
        return shlex.join(["kubectl", *words, *(["-n", namespace] if namespace else []), *self._flags])

    def argosy_command(self, *words: str) -> str:
        """Return an `argosy` command line for this cluster."""
        return shlex.join(["argosy", *words]) + well_known.cluster_name_flag(shlex.quote(self._cluster))

    def why_command(self, namespace: str, subject: str) -> str:
        """Return the `argosy why` command line for another object."""
        return self.kubectl_command(namespace, subject).replace("kubectl", "argosy why", 1)
