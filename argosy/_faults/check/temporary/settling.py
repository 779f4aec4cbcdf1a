"""Follows the pods during an installation, to decide when hooks may run and when a placeholder is due."""

import asyncio
from collections.abc import Callable
from typing import Final

from argosy._faults.check.temporary import hooks
from argosy._faults.check.temporary.cluster import TemporaryCluster
from argosy._faults.check.temporary.providing import Provider
from argosy._faults.check.temporary.stand_ins.contents import list_contents
from argosy._faults.check.temporary.stand_ins.inventory import Reference
from argosy._faults.engine.application.patience import is_pulling, measure_start_s
from argosy._faults.engine.interrupt import Interrupted
from argosy._kube.objects import meta
from argosy._kube.objects.helm_hooks import list_hook_events
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy.deploy.faults.fault import FaultError

POLL_S: Final = 0.5
APPEARANCE_S: Final = 20.0
"""How long a running operator may take to create a Secret that a pod waits for."""
PUBLICATION_S: Final = 2.0
"""How long it may take until a Service routes to a pod that has become ready. Helm polls at this interval."""
PULL_S: Final = 600.0


class Settling:
    """Watches over the pods of a temporary cluster. Its methods raise ApiError, FaultError or Interrupted."""

    def __init__(self, cluster: TemporaryCluster, client: Client, provider: Provider, patience_s: float) -> None:
        """`patience_s` is how long pods may be unready, beyond their pulls and what their probes allow."""
        self._cluster, self._client, self._provider, self._patience_s = cluster, client, provider, patience_s
        self._now = asyncio.get_running_loop().time
        self._begun_s = self._progress_s = self._now()
        self._needed_s: dict[Reference, float] = {}
        """Since when each deferred stand-in has been all that a pod waits for."""
        self._pods: list[JsonObject] = []
        self._looked_s = self._unready_s = self._now()
        """When the workloads were last read, and when one last lacked a ready pod."""
        self._are_hooks_free = False

    @property
    def _is_ready(self) -> bool:
        return self._looked_s > self._unready_s + PUBLICATION_S

    @property
    def _is_overdue(self) -> bool:
        return self._now() > self._progress_s + self._patience_s + measure_start_s(self._pods)

    async def accompany(self, installing: asyncio.Task[None]) -> None:
        """Help an installation along until it has ended."""
        self._begun_s = self._progress_s = self._unready_s = self._now()
        self._are_hooks_free = False
        while not (await asyncio.wait([installing], timeout=POLL_S))[0]:
            await self._look()
        installing.result()

    async def await_pods(self) -> None:
        """Wait until all workloads are ready, or have had their time. What follows may be what they lack."""
        self._begun_s = self._progress_s = self._unready_s = self._now()
        await self._wait(lambda: self._is_ready or self._is_overdue, "see the pods ready")

    async def finish(self) -> None:
        """Provide the remaining stand-ins, once the application has had the time to create the real ones."""
        deadline_s = self._now() + APPEARANCE_S

        def is_done() -> bool:
            is_due = self._now() > deadline_s and (not self._list_needed() or self._is_overdue)
            return is_due or not self._provider.deferred

        if self._provider.deferred:
            await self._wait(is_done, "see whether the application creates its Secrets")
            await self._provider.provide_deferred(self._provider.deferred)

    async def _wait(self, is_done: Callable[[], bool], purpose: str) -> None:
        await self._look()
        while not is_done():
            if self._cluster.stop.is_set():
                raise Interrupted
            self._cluster.show(purpose)
            await asyncio.sleep(POLL_S)
            await self._look()

    async def _look(self) -> None:
        client = self._client
        resources = client.pods, client.jobs, client.deployments, client.statefulsets, client.daemonsets
        listed = await asyncio.gather(*(each.list(namespace="") for each in resources))
        pods, jobs, *workloads = (each.items for each in listed)
        self._pods = [each for each in pods if meta.status(each).get("phase") in ("Pending", "Running")]
        self._looked_s = self._now()
        if not all(_is_ready(each) for group in workloads for each in group):
            self._unready_s = self._looked_s
        if any(map(is_pulling, self._pods)) and self._now() < self._begun_s + PULL_S:
            self._progress_s = self._now()
        await self._provider.forget_appeared()
        needed = self._list_needed()
        held = list(filter(hooks.is_held, [*jobs, *self._pods]))
        # A hook may be what creates the Secret that a pod waits for.
        if held and (self._are_hooks_free or self._is_ready or self._is_overdue or needed):
            self._are_hooks_free, self._progress_s = True, self._now()
            for each in held:
                await hooks.release(client, each)
        await self._provide_due(needed)
        if not held and self._is_overdue:
            self._reject_stuck_hooks(jobs)

    def _list_needed(self) -> set[Reference]:
        pending = (each for each in self._pods if meta.status(each)["phase"] == "Pending")
        wanted = {name for pod in pending for name, _ in list_contents(meta.spec(pod), meta.namespace(pod))}
        return wanted & self._provider.deferred.keys()

    async def _provide_due(self, needed: set[Reference]) -> None:
        has_creator = any(
            is_pulling(pod)
            or (meta.status(pod)["phase"] == "Running" and meta.spec(pod)["restartPolicy"] != "Always")
            for pod in self._pods
        )
        if has_creator and not self._is_overdue:
            self._needed_s.clear()
        self._needed_s = {each: self._needed_s.get(each, self._now()) for each in needed}
        if due := [each for each, since_s in self._needed_s.items() if self._now() > since_s + APPEARANCE_S]:
            await self._provider.provide_deferred(due)
            self._progress_s = self._now()

    def _reject_stuck_hooks(self, jobs: list[JsonObject]) -> None:
        """End the installation if a hook cannot start, since Helm would wait for its whole timeout."""
        hook_uids = {meta.uid(each) for each in (*jobs, *self._pods) if list_hook_events(each)}
        for pod in self._pods:
            uids = {meta.uid(pod), *(each["uid"] for each in meta.owner_references(pod))}
            # A hook may rightly spend long in an init container that waits for the database.
            statuses = meta.status(pod).get("initContainerStatuses") or ()
            has_begun = meta.status(pod)["phase"] != "Pending" or any("running" in each["state"] for each in statuses)
            if uids & hook_uids and not has_begun and not self._needed_s:
                raise FaultError(f"cannot install the chart: the hook's pod {meta.name(pod)} does not start")


def _is_ready(workload: JsonObject) -> bool:
    status = meta.status(workload)
    wanted = meta.spec(workload).get("replicas", status.get("desiredNumberScheduled")) or 0
    is_current = status.get("observedGeneration", 0) >= meta.generation(workload)
    return bool(is_current and (status.get("readyReplicas") or status.get("numberReady") or 0) >= wanted)
