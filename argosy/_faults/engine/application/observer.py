"""Follows the cluster during a check: its objects, what its nodes see of the pods, and how busy the machine is."""

import asyncio
import contextlib
import os
import re
from collections import Counter, deque
from collections.abc import Collection, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

from argosy._base.host import Host
from argosy._base.tasks import background
from argosy._diagnosis.pod_facts import PodFacts, fetch_pod_facts
from argosy._diagnosis.traffic.timelines import TimelineBuilder
from argosy._faults.engine import machine
from argosy._faults.engine.application.application import Application
from argosy._faults.engine.application.calm import Calm
from argosy._faults.engine.application.groups import Group, group_pods, node_of
from argosy._faults.engine.evidence import FailedJob, PodTimeline
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.informer import Informer
from argosy._servers.lookup.service_lookup import ENDPOINT_SLICES

NODE_TIMEOUT_S: Final = 10.0
HEARTBEAT_S: Final = 0.25
MAX_STALLS: Final = 1000
_PROBE_COUNT: Final = re.compile(r"^prober_probe_total\{(.*)\} (\d+)", re.MULTILINE)


class ProbeKey(NamedTuple):
    """One probe of one container."""

    pod: str
    container: str
    kind: str
    """`liveness`, `readiness` or `startup`."""


class CpuTimes(NamedTuple):
    """The time of the CPUs that this process may use, in ticks since the boot."""

    idle: int
    total: int

    def measure_use(self, earlier: CpuTimes) -> float:
        """Return the share of the time since an earlier reading in which they were in use."""
        return 1 - (self.idle - earlier.idle) / max(1, self.total - earlier.total)


def read_cpu_times() -> CpuTimes:
    """Read /proc/stat. Raises OSError."""
    own = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    rows = [line.split() for line in Path("/proc/stat").read_text(encoding="ascii").splitlines()]
    times = [list(map(int, row[1:9])) for row in rows if row and row[0] in own]
    return CpuTimes(sum(idle + waiting for _, _, _, idle, waiting, *_ in times), sum(map(sum, times)))


class Observer:
    """The cluster as one check sees it. It is used only in the event loop of `start`."""

    def __init__(self, application: Application, host: Host, installed: Collection[str] = ()) -> None:
        """`installed` are the namespaces of which everything is the application's."""
        self._installed, self._targets = installed, application.targets
        self._client, self._namespace = application.owners.client, application.owners.namespace
        self._informers = application.informers
        self.now = host.clock.now
        # A dependency may be in another namespace.
        self.pods = self._informers.informer("", "v1", "pods")
        self.services = self._informers.informer("", "v1", "services")
        self.slices = self._informers.informer(*ENDPOINT_SLICES)
        self.nodes = self._informers.informer("", "v1", "nodes")
        self.pdbs = self._informers.informer("policy", "v1", "poddisruptionbudgets", namespace=self._namespace)
        self.timelines = TimelineBuilder(self.now())
        self._neighbours = {name: TimelineBuilder(self.now()) for name in installed if name != self._namespace}
        self.calm = Calm()
        self.failed_jobs: dict[str, FailedJob] = {}
        """The application's, by their UIDs, because a Job may be deleted as soon as it has failed."""
        self.busy: deque[tuple[float, float]] = deque(maxlen=MAX_STALLS)
        """When this machine was overloaded or stood still."""
        self._informers.informer("batch", "v1", "jobs").add_handler(
            added=self._note_job, updated=lambda _, new: self._note_job(new)
        )
        self._stalls: deque[tuple[float, float]] = deque(maxlen=MAX_STALLS)
        self._record("Pod", self.pods)
        self._record("EndpointSlice", self.slices)
        self._record("Node", self.nodes)
        self._record("Event", self._informers.informer("", "v1", "events", namespace=self._namespace))

    async def start(self, stack: contextlib.AsyncExitStack) -> None:
        """Wait for the cluster's objects, and measure stalls until `stack` closes."""
        await self._informers.wait_synced()
        stack.push_async_callback(background.cancel_and_wait, background.spawn(self._measure_stalls(), "stalls"))

    def list_groups(self) -> list[Group]:
        """Return the groups of all pods of the cluster."""
        return group_pods(self.pods.list())

    def select_groups(self, workloads: Collection[str]) -> list[Group]:
        """Return the groups of these workloads of the namespace."""
        return [
            each for each in self.list_groups() if each.namespace == self._namespace and each.workload in workloads
        ]

    def find_group(self, workload: str, namespace: str = "") -> Group | None:
        """Return a workload's pods, if it has any."""
        key = (namespace or self._namespace, workload)
        return next((each for each in self.list_groups() if (each.namespace, each.workload) == key), None)

    def list_pods(self, workloads: Collection[str]) -> list[JsonObject]:
        """Return the running pods of these workloads of the namespace."""
        return [pod for each in self.select_groups(workloads) for pod in each.pods]

    def refresh(self, pod: JsonObject) -> JsonObject | None:
        """Return the current version of a pod, or None if it is gone."""
        found = self.pods.get(meta.key(pod))
        return found if found and meta.uid(found) == meta.uid(pod) else None

    async def read_facts(self, pods: Iterable[JsonObject]) -> dict[str, PodFacts]:
        """Return what the nodes report about these pods, by name."""

        async def read(pod: JsonObject) -> tuple[str, PodFacts]:
            try:
                async with asyncio.timeout(NODE_TIMEOUT_S):
                    return meta.name(pod), await fetch_pod_facts(self._client, meta.namespace(pod), meta.name(pod))
            except ApiError, TimeoutError:
                return meta.name(pod), PodFacts.unavailable(f"{node_of(pod)} did not respond")

        return dict(await asyncio.gather(*map(read, filter(node_of, pods))))

    async def count_probes(self, nodes: Collection[str]) -> Counter[tuple[ProbeKey, bool]] | None:
        """Count how often each probe has succeeded (true) and failed, or return None if a node does not respond.

        The Events about failed probes would not do, because the kubelet limits their rate.
        """
        counts = Counter[tuple[ProbeKey, bool]]()
        for node in nodes:
            try:
                path = f"/api/v1/nodes/{node}/proxy/metrics/probes"
                response = await self._client.request("GET", path, timeout_s=NODE_TIMEOUT_S)
                response.raise_for_status()
            except ApiError, TimeoutError:
                return None
            for text, count in _PROBE_COUNT.findall(response.body.decode()):
                labels = dict(re.findall(r'(\w+)="([^"]*)"', text))
                if labels["namespace"] == self._namespace:
                    key = ProbeKey(labels["pod"], labels["container"], labels["probe_type"].lower())
                    counts[key, labels["result"] == "successful"] += int(count)
        return counts

    def find_stall_s(self, since_s: float) -> float:
        """Return the longest time for which this process has stood still since a time."""
        return max((length_s for at_s, length_s in self._stalls if at_s >= since_s), default=0.0)

    @property
    def is_overloaded(self) -> bool:
        """Whether many more processes have wanted to run lately than this machine has CPUs."""
        return machine.is_overloaded()

    async def _measure_stalls(self) -> None:
        while True:
            due_s = self.now() + HEARTBEAT_S
            await asyncio.sleep(HEARTBEAT_S)
            if (late_s := self.now() - due_s) > HEARTBEAT_S:
                self._stalls.append((self.now(), late_s))
            if late_s > HEARTBEAT_S or self.is_overloaded:
                is_same = self.busy and self.busy[-1][1] >= due_s - 1.0
                self.busy.append((self.busy.pop()[0] if is_same else due_s, self.now()))

    def list_neighbours(self) -> list[PodTimeline]:
        """Return the pods that were installed in other namespaces, with workloads such as `jobs:deployment/mail`."""
        own = ((name, pod) for name, builder in self._neighbours.items() for pod in builder.build())
        return [replace(pod, workload=f"{name}:{pod.workload}") for name, pod in own]

    def _note_job(self, job: JsonObject) -> None:
        namespace, failure = meta.namespace(job), conditions.get(job, "Failed") or {}
        is_target = namespace == self._namespace and any(
            each.matches(job | {"kind": "Job"}) for each in self._targets
        )
        if failure.get("status") == "True" and (namespace in self._installed or is_target):
            # The names of a CronJob's runs differ each time.
            owner = meta.controller_of(job) or {}
            name = f"cronjob/{owner['name']}" if owner.get("kind") == "CronJob" else f"job/{meta.name(job)}"
            name = name if namespace == self._namespace else f"{namespace}:{name}"
            at_s = parse_rfc3339(failure["lastTransitionTime"]) if failure.get("lastTransitionTime") else self.now()
            text = (failure.get("message") or failure.get("reason") or "").rstrip(".")
            self.failed_jobs.setdefault(meta.uid(job), FailedJob(name, at_s, text))

    def _record(self, kind: str, informer: Informer) -> None:
        """Add an informer's changes to the timelines."""

        def note(obj: JsonObject, is_deleted: bool = False) -> None:
            if meta.namespace(obj) in ("", self._namespace):
                self.timelines.add(self.now(), {**obj, "kind": kind}, is_deleted)
            elif kind == "Pod" and (builder := self._neighbours.get(meta.namespace(obj))):
                builder.add(self.now(), {**obj, "kind": kind}, is_deleted)

        informer.add_handler(added=note, updated=lambda _, new: note(new), deleted=lambda old: note(old, True))
