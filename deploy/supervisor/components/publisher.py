"""Keeps the component pods in line with the supervisor's processes, as a kubelet does for static pods.

It writes only after a process's health or one of the objects has changed, so an idle cluster gets no requests from
it.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from typing import TYPE_CHECKING, Final

from argosy import logs
from argosy.base import component_pods
from argosy.deploy.supervisor.components import objects
from argosy.deploy.supervisor.components.health import STARTING, HealthTracker
from argosy.deploy.supervisor.components.objects import ProcessHealth
from argosy.deploy.supervisor.components.writer import write_components
from argosy.host import Clock
from argosy.objects.errors import ApiError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy.client import Client, Resource
    from argosy.deploy.supervisor.supervisor import Supervisor

PERIOD_S: Final = 1.0
"""The interval between looks at the processes."""
MIN_WRITE_INTERVAL_S: Final = 0.2
"""Limits the rate of writes if another client keeps changing the objects."""
STARTUP_PERIOD_S: Final = 0.05
MAX_RETRY_DELAY_S: Final = 8.0
WRITE_TIMEOUT_S: Final = 10.0

log = logs.get("deploy.components")


class ComponentPublisher:
    """Publishes the health of a supervisor's processes as pods while `run` runs."""

    def __init__(self, supervisor: Supervisor, clock: Clock) -> None:
        self._supervisor = supervisor
        self._clock = clock
        self._client: Client | None = None
        self._trackers: dict[str, HealthTracker] = {}
        self._written: list[tuple[JsonObject, ProcessHealth]] | None = None
        """What the API is known to hold, or None if it must be read again."""
        self._has_changed = asyncio.Event()
        """Set when a watch reports a change to the objects."""
        self._syncing = asyncio.Lock()

    async def run(self) -> None:
        """Publish the processes' health until cancelled."""
        layout, config = self._supervisor.layout, self._supervisor.config
        # The API client is imported only once an API server is up, so that it does not delay the server's start.
        while not any(map(os.path.exists, layout.api_sockets(config.apiservers))):  # noqa: ASYNC110  # another process
            await asyncio.sleep(STARTUP_PERIOD_S)
        from argosy.deploy.network.routes import connect_as_supervisor

        async with connect_as_supervisor(layout, config) as client, asyncio.TaskGroup() as group:
            self._client = client
            group.create_task(self._watch(client.pods, component_pods.FIELD_SELECTOR))
            group.create_task(self._watch(client.deployments, f"metadata.name={component_pods.DNS_NAME}"))
            await asyncio.sleep(PERIOD_S)  # Most processes are ready by then, which saves a write for each.
            delay_s = MIN_WRITE_INTERVAL_S
            while True:
                self._has_changed.clear()
                async with self._syncing:
                    is_written = await self._write(client, await self._observe())
                delay_s = MIN_WRITE_INTERVAL_S if is_written else min(2 * delay_s, MAX_RETRY_DELAY_S)
                await asyncio.sleep(delay_s)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(PERIOD_S - MIN_WRITE_INTERVAL_S):
                        await self._has_changed.wait()

    async def publish_when_started(self, timeout_s: float) -> None:
        """Wait until no process is starting, and publish their health, giving up after `timeout_s`.

        `argosy up` ends with this, so that a `kubectl wait` right after it finds the pods. A failure is only logged,
        because an admission webhook that rejects the pods must not keep a cluster from starting.
        """
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_s), self._syncing:
                while True:
                    wanted = await self._observe()
                    if self._client is not None and all(health.problem != STARTING for _, health in wanted):
                        await self._write(self._client, wanted)
                        return
                    await asyncio.sleep(STARTUP_PERIOD_S)

    async def _observe(self) -> list[tuple[JsonObject, ProcessHealth]]:
        """Return the pod and the health of each process that is shown."""
        config, units = self._supervisor.config, self._supervisor.units
        specs = [spec for spec in self._supervisor.process_specs.values() if spec.kind in objects.UPSTREAM_NAMES]
        self._trackers = {spec.name: self._trackers.get(spec.name) or HealthTracker(self._clock) for spec in specs}
        found = await asyncio.gather(
            *(self._trackers[spec.name].observe(spec, units.get(spec.name)) for spec in specs)
        )
        return [(objects.build_pod(config, spec), health) for spec, health in zip(specs, found, strict=True)]

    async def _write(self, client: Client, wanted: list[tuple[JsonObject, ProcessHealth]]) -> bool:
        """Write the objects unless the API already holds them, and return whether it now does."""
        if wanted == self._written:
            return True
        machine, now = objects.machine_address(self._supervisor.config), rfc3339(self._clock.now())
        self._written = wanted  # Set first, so that a change that is seen during the write resets it.
        try:
            async with asyncio.timeout(WRITE_TIMEOUT_S):
                await write_components(client, machine, wanted, now)
        except BaseException as error:
            self._written = None
            if not isinstance(error, ApiError | TimeoutError):
                raise
            is_rejected = isinstance(error, ApiError) and error.code not in (404, 409, 503, 504)
            (log.warning if is_rejected else log.debug)("cannot update the pods in kube-system", error=error)
            return False
        return True

    async def _watch(self, resource: Resource, fields: str) -> None:
        """Have the objects read again whenever one of them changes, until cancelled."""
        while True:
            with contextlib.suppress(ApiError):
                listed = await resource.list(namespace=component_pods.NAMESPACE, fields=fields)
                self._written = None
                async for _ in resource.watch(
                    namespace=component_pods.NAMESPACE, fields=fields, resource_version=listed.resource_version
                ):
                    self._written = None
                    self._has_changed.set()
            await asyncio.sleep(PERIOD_S)
