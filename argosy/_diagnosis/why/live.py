"""Explains the objects of a running cluster.

    print(await why(client, pod))
    for each in await unwell(client, "shop"): print(each)

The rules run on the objects fetched so far, whatever they missed is fetched, and this repeats until they need nothing
more. Both functions return within `timeout_s`, and report failed lookups in `gaps` instead of raising.
"""

import asyncio
import contextlib
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

from argosy._base import well_known
from argosy._base.host import Clock, real_host
from argosy._base.well_known import AUTOSCALER_PROBLEMS_ANNOTATION
from argosy._diagnosis import outbound_refusals
from argosy._diagnosis.pod_facts import PodFacts, fetch_pod_facts
from argosy._diagnosis.secret_traits import extract_traits
from argosy._diagnosis.why import diagnosis, last_state
from argosy._diagnosis.why.explanation import Explanation
from argosy._diagnosis.why.readers import ApiReader
from argosy._diagnosis.why.rules.any_kind.needless_writes import needs_earlier_version
from argosy._diagnosis.why.rules.phrases import format_kind_name, format_list, format_object_name
from argosy._diagnosis.why.snapshot import (
    ALL_KINDS,
    FactsKey,
    LogKey,
    ObjectLookup,
    OomKillsKey,
    Request,
    Snapshot,
    VersionsKey,
    object_kind,
    qualified_kind,
)
from argosy._diagnosis.why.step_references import StepReference
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk import discovery
from argosy._sdk.jobs.results import JobFailed

if TYPE_CHECKING:
    from argosy._sdk.client import Client

TIMEOUT_S: Final = 5.0
MAX_ROUNDS: Final = 24
MAX_CALLS: Final = 16
"""The limit on concurrent requests."""
MAX_LOGS: Final = 40
MAX_METRICS_NODES: Final = 8
"""The number of nodes whose counts of OOM kills are read."""
MAX_HISTORIES: Final = 20
"""The number of objects whose earlier versions are read. The most recently written ones are chosen."""
MAX_VERSIONS: Final = 8
MAX_SINGLE: Final = 8
"""Above this many lookups of one kind in one namespace, a single list request replaces them."""
_WITH_DATA: Final = ("Secret", "ConfigMap")
_KEPT_ANNOTATIONS: Final = (AUTOSCALER_PROBLEMS_ANNOTATION, outbound_refusals.ANNOTATION)
_ONLY_METADATA: Final = (*_WITH_DATA, "ControllerRevision", "Endpoints", "Role", "ClusterRole")
"""Large kinds that are listed as metadata only, because the rules read nothing else from their lists."""


async def why(
    client: Client,
    obj: JsonObject | JobFailed,
    *,
    timeout_s: float = TIMEOUT_S,
    cluster: str = well_known.DEFAULT_CLUSTER_NAME,
    context: str = "",
    kubeconfig: str = "",
    clock: Clock | None = None,
) -> Explanation:
    """Explain the current state of `obj`, which needs only `apiVersion`, `kind`, a name and a namespace.

    A missing object is reported as a finding. If it is a failed Job or an unhealthy pod, and `obj` has its UID and
    status, that last state is explained. Pass a `JobFailed` to explain its Job together with the pods and the log.
    `cluster`, `context` and `kubeconfig` go into suggested commands.
    """
    last = last_state.read_last_state(obj)
    obj = last.subject
    kind, namespace, name = object_kind(obj), meta.namespace(obj), meta.name(obj)

    def diagnose(snapshot: Snapshot) -> Explanation:
        if snapshot.is_known_missing(kind, namespace, name):
            return diagnosis.explain_missing(snapshot, kind, namespace, name)
        known = snapshot.get(kind, namespace, name)
        if known is None and not (fetcher.gaps and meta.uid(obj)):
            return Explanation(format_object_name(obj), namespace, False, "")
        return diagnosis.explain(snapshot, known or obj)

    fetcher = _SnapshotFetcher(client, timeout_s, clock, cluster, context, kubeconfig)
    explanation = await fetcher.run(diagnose)
    if last.is_all_that_remains(fetcher.snapshot()):
        fetcher.add(last.objects, last.logs)
        explanation = last.mark_as_past(await fetcher.run(diagnose)) or explanation
    return replace(explanation, is_healthy=explanation.is_healthy and not fetcher.gaps, gaps=fetcher.gap_lines())


async def unwell(
    client: Client,
    namespace: str | None,
    *,
    kinds: Sequence[str] = (),
    timeout_s: float = TIMEOUT_S,
    cluster: str = well_known.DEFAULT_CLUSTER_NAME,
    context: str = "",
    kubeconfig: str = "",
    clock: Clock | None = None,
    since_s: float = 0.0,
    unchecked: list[str] | None = None,
    notes: list[str] | None = None,
) -> list[Explanation]:
    """Explain the unhealthy objects in a namespace, or in all namespaces if it is None.

    Failed lookups are reported in a final explanation without findings. Objects that are older than the Unix time
    `since_s` come last. The names of objects that no rule could judge are appended to `unchecked`, and the notes
    about healthy objects to `notes`.
    """
    fetcher = _SnapshotFetcher(client, timeout_s, clock, cluster, context, kubeconfig)

    def diagnose(snapshot: Snapshot) -> tuple[list[Explanation], list[str]]:
        found = diagnosis.unwell(snapshot, namespace, kinds, since_s=since_s)
        return found, [] if notes is None else diagnosis.list_other_notes(snapshot, namespace, kinds, found)

    found, mentioned = await fetcher.run(diagnose)
    if notes is not None:
        notes += mentioned
    if unchecked is not None:
        unchecked += diagnosis.list_unchecked(fetcher.snapshot(), namespace, kinds)
    return found + fetcher.explain_gaps(namespace)


async def unwell_after_test(
    client: Client, cluster: str, since_s: float, used: Sequence[StepReference]
) -> list[Explanation]:
    """Explain all unhealthy objects, first those that a test has changed since its start `since_s`, or has `used`."""
    fetcher = _SnapshotFetcher(client, TIMEOUT_S, None, cluster, well_known.context_name(cluster), "")
    return await fetcher.run(partial(diagnosis.unwell, since_s=since_s, used=used)) + fetcher.explain_gaps(None)


class _SnapshotFetcher:
    """Fetches and holds the objects and logs that one diagnosis needs."""

    def __init__(
        self,
        client: Client,
        timeout_s: float,
        clock: Clock | None,
        cluster: str,
        context: str,
        kubeconfig: str,
    ) -> None:
        self._client, self._reader = client, ApiReader(client)
        self._timeout_s = timeout_s
        self._cluster, self._context, self._kubeconfig = cluster, context, kubeconfig
        self._clock = clock or real_host().clock
        self._end_s = asyncio.get_running_loop().time() + timeout_s
        self._calls = asyncio.Semaphore(MAX_CALLS)
        self._resources: dict[str, discovery.ApiResource] = {}
        self._objects: dict[tuple[str, str], JsonObject] = {}
        self._logs: dict[LogKey, list[str]] = {}
        self._versions: dict[VersionsKey, list[JsonObject]] = {}
        self._oom_kills: dict[str, int] = {}
        self._facts: dict[FactsKey, PodFacts] = {}
        self._served: discovery.Discovery | None = None
        self._complete: set[ObjectLookup] = set()
        self._tried: set[Request] = set()
        self._optional: set[object] = set()
        self.gaps: dict[str, list[str]] = {}
        """The failed lookups, grouped by the reason for the failure."""

    def gap_lines(self) -> tuple[str, ...]:
        return tuple(f"{format_list(dict.fromkeys(what))}: {why}" for why, what in self.gaps.items())[:5]

    def explain_gaps(self, namespace: str | None) -> list[Explanation]:
        whole = format_kind_name("Namespace", namespace) if namespace else "the cluster"
        gaps = self.gap_lines()
        return [Explanation(whole, "", False, "the results may be incomplete", gaps=gaps)] if gaps else []

    def add(self, objects: Iterable[JsonObject], logs: dict[LogKey, list[str]]) -> None:
        """Add what the cluster no longer has."""
        self._objects |= {(object_kind(each), meta.key(each)): each for each in objects}
        self._logs |= logs

    async def run[T](self, diagnose: Callable[[Snapshot], T]) -> T:
        try:
            async with asyncio.timeout_at(self._end_s):
                self._served = self._served or await discovery.discover_all_versions(self._client)
                for each in reversed(discovery.keep_preferred_versions(self._served).resources):
                    self._resources[qualified_kind(each.api_version, each.kind)] = each
        except (ApiError, TimeoutError) as error:
            self._record_failure("anything", error)
            return diagnose(self.snapshot())
        for _ in range(MAX_ROUNDS):
            snapshot = self.snapshot()
            result = diagnose(snapshot)
            wanted = [each for each in snapshot.missing_lookups if each not in self._tried]
            self._optional = {each for each in wanted if not snapshot.missing_lookups[each]}
            if not wanted:
                return result
            # Fetch logs last: if the rules find that a node is lost, they need none of its logs.
            if lookups := [each for each in wanted if isinstance(each, ObjectLookup)]:
                self._tried.update(lookups)
                await asyncio.gather(*map(self._fetch, self._merge_lookups(lookups)))
            else:
                self._tried.update(histories := [each for each in wanted if isinstance(each, VersionsKey)])
                await asyncio.gather(
                    *map(self._fetch_log, self._take(wanted, LogKey, MAX_LOGS)),
                    *map(self._fetch_facts, self._take(wanted, FactsKey, MAX_LOGS)),
                    *map(self._fetch_versions, self._choose_histories(histories)),
                    *map(self._fetch_oom_kills, self._take(wanted, OomKillsKey, MAX_METRICS_NODES)),
                )
        return diagnose(self.snapshot())

    def _take[K: (LogKey, FactsKey, OomKillsKey)](self, wanted: list[Request], type_: type[K], limit: int) -> list[K]:
        """Mark the wanted requests of one type as tried, and return those that fit into the limit for all rounds."""
        room = max(0, limit - sum(isinstance(each, type_) for each in self._tried))
        self._tried.update(keys := [each for each in wanted if isinstance(each, type_)])
        return keys[:room]

    def snapshot(self) -> Snapshot:
        return Snapshot(
            self._objects.values(),
            now=self._clock.now(),
            logs=self._logs,
            complete=self._complete,
            cluster=self._cluster,
            context=self._context,
            kubeconfig=self._kubeconfig,
            served=self._served,
            versions=self._versions,
            oom_kills=self._oom_kills,
            facts=self._facts,
        )

    def _merge_lookups(self, lookups: list[ObjectLookup]) -> Iterable[ObjectLookup]:
        many = Counter(each[:2] for each in lookups if each.kind not in _WITH_DATA)
        found: dict[ObjectLookup, None] = {}
        for each in lookups:
            if each.kind != ALL_KINDS:
                found[ObjectLookup(*each[:2]) if many[each[:2]] > MAX_SINGLE else each] = None
                continue
            self._complete.add(ObjectLookup(ALL_KINDS, each.namespace))
            for kind, resource in self._resources.items():
                # Resources that cannot be deleted, such as metrics, are computed on request.
                is_stored = {"list", "delete"} <= resource.verbs and kind != "Event"
                if is_stored and (resource.namespaced or not each.namespace):
                    found[ObjectLookup(kind, each.namespace)] = None
        self._tried.update(found)
        return [each for each in found if each not in self._complete]

    async def _fetch(self, lookup: ObjectLookup) -> None:
        served = self._resources.get(lookup.kind)
        if served is None:
            self._complete.add(lookup)
            return
        try:
            async with asyncio.timeout_at(self._end_s), self._calls:
                items = await self._reader.fetch_objects(served, lookup, metadata_only=lookup.kind in _ONLY_METADATA)
        except (ApiError, TimeoutError) as error:
            if not isinstance(error, ApiError) or error.code != 404:
                what = format_kind_name(lookup.kind, lookup.name) if lookup.name else served.plural
                if lookup not in self._optional:
                    self._record_failure(what, error)
                return
            items = []
        self._complete.add(lookup)
        for item in items:
            item |= {"apiVersion": served.api_version, "kind": served.kind}
            key = (lookup.kind, meta.key(item))
            if lookup.name and lookup.kind in _WITH_DATA:
                keys = [*(item.get("data") or ()), *(item.get("binaryData") or ())]
                self._objects[key] = {**meta.outline(item), "data": dict.fromkeys(keys, "")}
                self._objects[key] |= extract_traits(item) if lookup.kind == "Secret" else {}
                self._objects[key]["metadata"]["managedFields"] = meta.metadata(item).get("managedFields") or []
                # Other annotations are dropped, because they can hold a copy of the data.
                if kept := {name: text for name, text in meta.annotations(item).items() if name in _KEPT_ANNOTATIONS}:
                    self._objects[key]["metadata"]["annotations"] = kept
            else:
                # Keep the first version, so that it matches the logs and events fetched for it.
                self._objects.setdefault(key, item)

    def _choose_histories(self, keys: list[VersionsKey]) -> list[JsonObject]:
        found = (self._objects.get((kind, f"{space}/{name}" if space else name)) for kind, space, name in keys)
        newest = sorted(filter(None, found), key=lambda obj: meta.resource_version(obj).zfill(20), reverse=True)
        return newest[: max(0, MAX_HISTORIES - len(self._versions))]

    async def _fetch_versions(self, obj: JsonObject) -> None:
        kind = object_kind(obj)
        versions = self._versions[VersionsKey(kind, meta.namespace(obj), meta.name(obj))] = [obj]
        try:
            async with asyncio.timeout_at(self._end_s), self._calls:
                while len(versions) < MAX_VERSIONS and needs_earlier_version(versions):
                    previous = await self._reader.fetch_previous_version(self._resources[kind], versions[-1])
                    if previous is None:
                        return
                    versions.append(previous)
        except (ApiError, TimeoutError) as error:
            # A compacted history shows that nobody keeps writing, and an aggregated API may keep none.
            if isinstance(error, TimeoutError) or error.code in (401, 403, 429, 503, 504):
                self._record_failure(f"the earlier versions of {format_object_name(obj)}", error)

    def _node_deadline_s(self) -> float:
        """Return the deadline for a request to a node. A dead node must not use up all the time."""
        return min(self._end_s, asyncio.get_running_loop().time() + self._timeout_s / 2)

    async def _fetch_oom_kills(self, key: OomKillsKey) -> None:
        # Few users may read a node's metrics, so a failure is no gap, which would change their exit code.
        with contextlib.suppress(ApiError, TimeoutError, ValueError):
            async with asyncio.timeout_at(self._node_deadline_s()), self._calls:
                self._oom_kills |= await self._reader.fetch_oom_kills(key.node)

    async def _fetch_facts(self, key: FactsKey) -> None:
        try:
            async with asyncio.timeout_at(self._node_deadline_s()), self._calls:
                self._facts[key] = await fetch_pod_facts(self._client, *key)
        except (ApiError, TimeoutError) as error:
            self._facts[key] = PodFacts.unavailable(_describe_error(error))

    async def _fetch_log(self, key: LogKey) -> None:
        try:
            async with asyncio.timeout_at(self._node_deadline_s()), self._calls:
                self._logs[key] = [line for line in await self._reader.fetch_log_tail(key) if line.strip()]
        except (ApiError, TimeoutError) as error:
            if isinstance(error, TimeoutError):
                self.gaps.setdefault("its node did not respond in time", []).append(f"the log of pod/{key.pod}")
            elif error.code not in (400, 404):  # These mean that the container has since been removed.
                self._record_failure(f"the log of pod/{key.pod}", error)

    def _record_failure(self, what: str, error: ApiError | TimeoutError) -> None:
        self.gaps.setdefault(_describe_error(error), []).append(what)


def _describe_error(error: ApiError | TimeoutError) -> str:
    if isinstance(error, TimeoutError):
        return "the request timed out"
    return "permission denied" if error.code == 403 else error.message
