"""Explains the objects of a running cluster.

    print(await why(client, pod))
    for each in await unwell(client, "shop"): print(each)

The rules run on the objects fetched so far, whatever they missed is fetched, and this repeats until they need nothing
more. Both functions return within `timeout_s`, and report failed lookups in `gaps` instead of raising.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final, TypeVar

from argosy import discovery
from argosy.base import places
from argosy.host import Clock, real_host
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.why import diagnosis
from argosy.why.explanation import Explanation
from argosy.why.readers import ClientReader, Reader
from argosy.why.rules.phrases import listed, named, subject
from argosy.why.snapshot import EVERY_KIND, LogKey, Lookup, Snapshot, kind_name, kind_of

if TYPE_CHECKING:
    from argosy.client import Client

TIMEOUT_S: Final = 5.0
LOG_TIMEOUT_S: Final = 2.5
"""A shorter timeout for logs, so that a dead node cannot use up all the time."""
MAX_ROUNDS: Final = 12
MAX_CALLS: Final = 16
"""The limit on concurrent requests."""
MAX_LOGS: Final = 40
MAX_SINGLE: Final = 8
"""Above this many lookups of one kind in one namespace, a single list request replaces them."""
_WITH_DATA: Final = ("Secret", "ConfigMap")
_ONLY_METADATA: Final = (*_WITH_DATA, "ControllerRevision", "Endpoints", "Lease", "Role", "ClusterRole")
"""Large kinds that are listed as metadata only, because the rules read nothing else from their lists."""

T = TypeVar("T")


async def why(
    client: Client | Reader,
    obj: JsonObject,
    *,
    timeout_s: float = TIMEOUT_S,
    cluster: str = places.DEFAULT_NAME,
    context: str = "",
    kubeconfig: str = "",
    clock: Clock | None = None,
) -> Explanation:
    """Explain the current state of `obj`, which needs only `apiVersion`, `kind`, a name and a namespace.

    A missing object is reported as a finding. `cluster`, `context` and `kubeconfig` go into suggested commands.
    """
    kind, namespace, name = kind_of(obj), meta.namespace(obj), meta.name(obj)

    def ask(snapshot: Snapshot) -> Explanation:
        if snapshot.lacks(kind, namespace, name):
            return diagnosis.absent(snapshot, kind, namespace, name)
        known = snapshot.get(kind, namespace, name)
        if known is None and not (inquiry.gaps and meta.uid(obj)):
            return Explanation(subject(obj), namespace, False, "")
        return diagnosis.explain(snapshot, known or obj)

    inquiry = _Inquiry(client, timeout_s, clock, cluster, context, kubeconfig)
    told = await inquiry.run(ask)
    return replace(told, is_well=told.is_well and not inquiry.gaps, gaps=inquiry.gap_lines())


async def unwell(
    client: Client | Reader,
    namespace: str | None,
    *,
    kinds: Sequence[str] = (),
    timeout_s: float = TIMEOUT_S,
    cluster: str = places.DEFAULT_NAME,
    context: str = "",
    kubeconfig: str = "",
    clock: Clock | None = None,
) -> list[Explanation]:
    """Explain the unhealthy objects in a namespace, or in all namespaces if it is None.

    Failed lookups are reported in a final explanation without findings.
    """
    inquiry = _Inquiry(client, timeout_s, clock, cluster, context, kubeconfig)
    found = await inquiry.run(lambda snapshot: diagnosis.unwell(snapshot, namespace, kinds))
    if inquiry.gaps:
        whole = named("Namespace", namespace) if namespace else "the cluster"
        found.append(Explanation(whole, "", False, "the results may be incomplete", gaps=inquiry.gap_lines()))
    return found


class _Inquiry:
    """Fetches and holds the objects and logs that one diagnosis needs."""

    def __init__(
        self,
        client: Client | Reader,
        timeout_s: float,
        clock: Clock | None,
        cluster: str,
        context: str,
        kubeconfig: str,
    ) -> None:
        self._reader = client if isinstance(client, Reader) else ClientReader(client)
        self._timeout_s = timeout_s
        self._cluster, self._context, self._kubeconfig = cluster, context, kubeconfig
        self._clock = clock or real_host().clock
        self._end_s = asyncio.get_running_loop().time() + timeout_s
        self._calls = asyncio.Semaphore(MAX_CALLS)
        self._resources: dict[str, discovery.ApiResource] = {}
        self._objects: dict[tuple[str, str], JsonObject] = {}
        self._logs: dict[LogKey, list[str]] = {}
        self._complete: set[Lookup] = set()
        self._tried: set[Lookup | LogKey] = set()
        self.gaps: dict[str, list[str]] = {}
        """The failed lookups, grouped by the reason for the failure."""

    def gap_lines(self) -> tuple[str, ...]:
        return tuple(f"{listed(dict.fromkeys(what))}: {why}" for why, what in self.gaps.items())[:5]

    async def run(self, ask: Callable[[Snapshot], T]) -> T:
        try:
            async with asyncio.timeout_at(self._end_s):
                for each in reversed((await discovery.discover(self._reader)).resources):
                    self._resources[kind_name(each.api_version, each.kind)] = each
        except (ApiError, TimeoutError) as error:
            self._note("anything", error)
            return ask(self._snapshot())
        for _ in range(MAX_ROUNDS):
            snapshot = self._snapshot()
            answer = ask(snapshot)
            wanted = [each for each in snapshot.wanted if each not in self._tried]
            if not wanted:
                return answer
            # Fetch logs last: if the rules find that a node is lost, they need none of its logs.
            if lookups := [each for each in wanted if isinstance(each, Lookup)]:
                self._tried.update(lookups)
                await asyncio.gather(*map(self._fetch, self._bundled(lookups)))
            else:
                room = max(0, MAX_LOGS - sum(isinstance(each, LogKey) for each in self._tried))
                self._tried.update(logs := [each for each in wanted if isinstance(each, LogKey)])
                await asyncio.gather(*map(self._fetch_log, logs[:room]))
        return ask(self._snapshot())

    def _snapshot(self) -> Snapshot:
        return Snapshot(
            self._objects.values(),
            now=self._clock.now(),
            logs=self._logs,
            complete=self._complete,
            cluster=self._cluster,
            context=self._context,
            kubeconfig=self._kubeconfig,
        )

    def _bundled(self, lookups: list[Lookup]) -> Iterable[Lookup]:
        many = Counter(each[:2] for each in lookups if each.kind not in _WITH_DATA)
        found: dict[Lookup, None] = {}
        for each in lookups:
            if each.kind != EVERY_KIND:
                found[Lookup(*each[:2]) if many[each[:2]] > MAX_SINGLE else each] = None
                continue
            self._complete.add(Lookup(EVERY_KIND, each.namespace))
            for kind, resource in self._resources.items():
                # Resources that cannot be deleted, such as metrics, are computed on request.
                is_stored = {"list", "delete"} <= resource.verbs and kind != "Event"
                if is_stored and (resource.namespaced or not each.namespace):
                    found[Lookup(kind, each.namespace)] = None
        self._tried.update(found)
        return [each for each in found if each not in self._complete]

    async def _fetch(self, lookup: Lookup) -> None:
        served = self._resources.get(lookup.kind)
        if served is None:
            self._complete.add(lookup)
            return
        try:
            async with asyncio.timeout_at(self._end_s), self._calls:
                items = await self._reader.objects(served, lookup, outlines=lookup.kind in _ONLY_METADATA)
        except (ApiError, TimeoutError) as error:
            if not isinstance(error, ApiError) or error.code != 404:
                self._note(named(lookup.kind, lookup.name) if lookup.name else served.plural, error)
                return
            items = []
        self._complete.add(lookup)
        for item in items:
            item |= {"apiVersion": served.api_version, "kind": served.kind}
            key = (lookup.kind, meta.key(item))
            if lookup.name and lookup.kind in _WITH_DATA:
                keys = [*(item.get("data") or ()), *(item.get("binaryData") or ())]
                self._objects[key] = {**meta.outline(item), "data": dict.fromkeys(keys, "")}
            else:
                # Keep the first version, so that it matches the logs and events fetched for it.
                self._objects.setdefault(key, item)

    async def _fetch_log(self, key: LogKey) -> None:
        end_s = min(self._end_s, asyncio.get_running_loop().time() + min(LOG_TIMEOUT_S, self._timeout_s / 2))
        try:
            async with asyncio.timeout_at(end_s), self._calls:
                self._logs[key] = [line for line in await self._reader.log(key) if line.strip()]
        except (ApiError, TimeoutError) as error:
            if isinstance(error, TimeoutError):
                self.gaps.setdefault("its node did not respond in time", []).append(f"the log of pod/{key.pod}")
            elif error.code not in (400, 404):  # These mean that the container has since been removed.
                self._note(f"the log of pod/{key.pod}", error)

    def _note(self, what: str, error: ApiError | TimeoutError) -> None:
        why = "the request timed out"
        if isinstance(error, ApiError):
            why = "permission denied" if error.code == 403 else error.message
        self.gaps.setdefault(why, []).append(what)
