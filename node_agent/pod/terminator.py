"""Terminates one pod: stops its containers, removes its resources from the node, then deletes its object.

`PodWorker` decides when and why a pod terminates; this module does it. `PodRunner` also uses it to stop or fail a
pod. Every method is safe to cancel and repeat, because each looks at what still exists.

The order matters:
- the status records how containers exited before they are removed, as that is lost afterwards;
- devices are unprepared before the status turns terminal, which frees them for other pods;
- volumes are torn down only when nothing runs that could write to them;
- the object goes last, because that frees the pod's resources in the scheduler and its name in a StatefulSet.
"""

from __future__ import annotations

import asyncio
import contextlib

from argosy import logs
from argosy.node_agent.pod import shutdown
from argosy.node_agent.pod.container_stopper import clear
from argosy.node_agent.pod.local_pod import LocalPod, Stage
from argosy.node_agent.pod.status.pod_status import Failure, ready_as_told
from argosy.node_agent.runtime.interface import RuntimeFailure
from argosy.node_agent.runtime.pod_state import PodState
from argosy.objects import meta
from argosy.tasks import background

log = logs.get("node_agent.pod.terminator")


class PodTerminator:
    def __init__(self, local: LocalPod) -> None:
        self._local = local
        self._context = local.context
        self._cleared = False
        """Whether only dead containers and logs remain of a finished pod, so that later syncs have nothing to do."""
        self._news = asyncio.Event()
        """Set on runtime events. The worker's event is not checked during a sync, which here waits for containers to
        stop.
        """

    def wake(self) -> None:
        self._news.set()

    async def stop_all(self, seen: PodState, grace_s: int) -> None:
        """Stop the containers and sandboxes, reporting readiness meanwhile. Raises RuntimeFailure on failure."""
        telling = background.spawn(self._tell_readiness(seen), f"readiness {self._local.uid}")
        try:
            await self._local.stopper.stop_all(self._local.pod, seen, grace_s)
        finally:
            telling.cancel()
            await asyncio.gather(telling, return_exceptions=True)

    async def _tell_readiness(self, seen: PodState) -> None:
        """Report the terminating pod's readiness until cancelled.

        It serves until it turns unready, and still gets traffic if all of a Service's pods are terminating.
        """
        local, probes = self._local, self._context.probes
        told = ready_as_told(local.reporter.local)
        while True:
            self._news.clear()
            probes.sync(local.pod, seen)
            probes.ending(local.uid)
            ready = dict(probes.ready(local.uid))
            if ready != told and seen.running():
                local.status.update(seen, ending=True)
            told = ready
            await self._news.wait()
            with contextlib.suppress(RuntimeFailure):
                seen = await local.observer.look()

    async def fail(self, seen: PodState, failure: Failure, grace_s: int) -> None:
        """Stop a pod and mark it Failed permanently. Its object remains."""
        local = self._local
        local.status.failure = failure
        await self.stop_all(seen, grace_s)
        await self._context.claims.unprepare(local.uid)
        local.status.update(await local.observer.look(), terminal=True)
        local.neighbours.retry_resizes()

    async def end_with_node(self, seen: PodState, stop: shutdown.NodeStop) -> None:
        """Stop the pod for a node shutdown, and wait until its status is written before the kubelet exits."""
        local = self._local
        if local.stage is Stage.NEW:
            return
        await self.stop_all(seen, stop.grace_s)
        if stop.for_good:
            local.status.failure = Failure(shutdown.REASON, shutdown.MESSAGE, disruption=shutdown.MESSAGE)
        local.status.update(await local.observer.look(), terminal=stop.for_good)
        await local.reporter.written()
        if stop.for_good:
            # Release the volumes while their drivers still run, as the replacement pod on another node waits for
            # them.
            await self._context.volumes.release(local.uid, local.warn)

    async def clear(self, seen: PodState) -> None:
        """Remove everything but the dead containers and logs of a finished pod whose object still exists."""
        local = self._local
        if self._cleared:
            if self._context.assignments.health(local.uid):
                local.status.update(seen, terminal=True)
            return
        if seen.running() or any(sandbox.ready for sandbox in seen.sandboxes):
            await self.stop_all(seen, local.grace_s)
            seen = await local.observer.look()
        else:
            await local.stopper.kill_leftovers(local.pod)
        self._context.probes.forget(local.uid)
        if local.stage is not Stage.REJECTED:
            local.status.update(seen, terminal=True)
            local.neighbours.retry_resizes()
        await self._tear_down_volumes()
        await clear(self._context.cgroups.remove, local.uid, "cgroup")
        await self._context.claims.unprepare(local.uid)
        self._cleared = True

    async def free_disk(self) -> None:
        """Remove a finished pod's dead containers and logs. Raises RuntimeFailure or OSError on failure."""
        local = self._local
        if not self._cleared or not local.observer.last.containers:
            return
        for container in local.observer.last.containers:
            await self._context.runtime.remove_container(container.id)
            self._context.files.forget_attempt(local.pod, container.name, container.attempt)
        await local.observer.look()

    async def remove(self) -> None:
        """Report a stopped pod's final status, remove it from the node, and delete its object."""
        local, context = self._local, self._context
        await context.claims.unprepare(local.uid)
        seen = await local.observer.look()
        if not local.reporter.gone:
            if local.stage is not Stage.REJECTED:
                local.status.update(seen, terminal=True)
                local.neighbours.retry_resizes()
            await local.reporter.written()
        context.probes.forget(local.uid)
        await self._tear_down_volumes()
        for container in seen.containers:
            await context.runtime.remove_container(container.id)
        for sandbox in seen.sandboxes:
            await context.runtime.remove_sandbox(sandbox.id)
        await clear(context.cgroups.remove, local.uid, "cgroup")
        context.files.remove(local.uid)
        context.images.forget(local.uid)
        await local.reporter.delete()
        log.info("pod terminated and removed", pod=meta.key(local.pod), uid=local.uid)

    async def _tear_down_volumes(self) -> None:
        local = self._local
        await self._context.volumes.release(local.uid, local.warn)
        problem = await clear(self._context.volumes.tear_down, local.uid, "volumes")
        if problem is not None:
            local.warn("FailedUnMount", f"UnmountVolume.TearDown failed, will retry : {problem}")
        if any(volume.get("image") for volume in meta.spec(local.pod).get("volumes") or ()):
            await self._context.runtime.close_images(local.uid)
