"""One run of an operator: its endpoints, its webhooks, and its controllers for as long as it leads.

The order follows `Start` in controller-runtime's `pkg/manager/internal.go`. Health endpoints and webhooks come first
and run on every replica, because a cache may need a conversion webhook. A replica joins the election only once it can
list what it watches, so one that lacks a permission neither becomes ready nor takes the Lease.
"""

from __future__ import annotations

import asyncio
import functools
import socket
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, TypeVar

from argosy import logs
from argosy.access_warnings import AccessTracker
from argosy.base.errors import UserError
from argosy.client import Client
from argosy.controller import Context, Controller, run_controllers
from argosy.discovery import discover
from argosy.election import LeaderElector, LeaseConfig
from argosy.host import Host
from argosy.objects import errors
from argosy.operators import endpoints
from argosy.operators.caches import OperatorInformers
from argosy.operators.declaration import Declaration
from argosy.operators.options import OperatorOptions
from argosy.operators.reconciler import Watch
from argosy.operators.resource_types import ResourceType, resolve
from argosy.operators.webhooks.server import WebhookServer

if TYPE_CHECKING:
    from argosy.operators.webhooks.registration import Registrar

log = logs.get("argosy.operator")

T = TypeVar("T")

RETRY_MIN_S: Final = 0.1
RETRY_MAX_S: Final = 3.0
FLUSH_EVENTS_S: Final = 1.0


class LeadershipLost(UserError):
    """Another replica took over the Lease. The controllers have stopped, and the process should exit."""


class Runtime:
    """Runs one replica of an operator: its health endpoints, its webhooks and, while it leads, its controllers."""

    def __init__(self, declared: Declaration, options: OperatorOptions, client: Client, host: Host) -> None:
        declared.webhooks.check()
        self._declared, self._options, self._client, self._host = declared, options, client, host
        self._namespace = options.own_namespace or client.namespace or "default"
        self._watched = options.watch_namespaces or declared.namespaces
        self._types: dict[tuple[str, str], ResourceType] = {}
        self._waiting_for = "the API server"
        """What keeps this replica from joining the election, if anything."""
        self._elector: LeaderElector | None = None
        self._informers: OperatorInformers | None = None
        self._controllers: list[Controller[Any]] = []
        self._webhooks = WebhookServer(declared.webhooks, host) if declared.webhooks else None
        self._registrar: Registrar | None = None

    async def run(self) -> None:
        """Run the operator until cancelled. Raises LeadershipLost if it loses its Lease, or UserError if a port is
        taken.
        """
        log.info(
            "starting",
            operator=self._declared.name,
            server=self._client.server,
            namespaces=",".join(self._watched) or "all",
        )
        server = endpoints.server(self._options.http_address, self.unready_reason, self._metrics)
        await _until_first_ends(server.run(), self._work())

    def unready_reason(self) -> str:
        """Return what this replica is still waiting for, or an empty string if it is ready."""
        if self._webhooks is not None and not self._webhooks.is_serving:
            return "the webhooks have no certificate yet"
        if self._registrar is not None and not self._registrar.is_done:
            return "the webhooks are not registered yet"
        if self._waiting_for:
            return f"waiting for {self._waiting_for}"
        if self._elector is not None and not self._elector.leader:
            return "waiting for access to the Lease"
        # A Service sends conversion requests only to ready pods, and the caches may need them.
        if self._informers and not self._informers.has_synced and not self._declared.webhooks.conversions:
            return "the caches have not synced yet"
        return ""

    def _metrics(self) -> list[list[str]]:
        found = endpoints.controller_metrics(self._declared.name, self._controllers, self._informers is not None)
        return found + (self._webhooks.metrics() if self._webhooks else [])

    async def _work(self) -> None:
        if self._webhooks is None:
            await self.campaign()
            return
        # Importing cryptography takes 8 MiB, which an operator without webhooks is spared.
        from argosy.operators.webhooks.certificates import ServingCertificate

        name, options = self._declared.name, self._options
        await self._webhooks.bind(options, self._namespace, lambda: self._retry("/api", "get", self._api_address))
        certificate = ServingCertificate(self._client, self._host, name, self._namespace, self._webhooks)
        await _until_first_ends(self._webhooks.run(), certificate.run(), self.campaign())

    async def _api_address(self) -> str:
        """Return the `HOST:PORT` that the API server advertises in `/api`, or an empty string if it advertises none.

        Behind a port mapping, this differs from the address that the client connects to.
        """
        response = await self._client.request("GET", "/api")
        response.raise_for_status()
        return str((response.json().get("serverAddressByClientCIDRs") or [{}])[0].get("serverAddress", ""))

    async def campaign(self) -> None:
        """Wait until every watched resource can be listed, and then run the controllers whenever this replica
        leads.
        """
        for watch in self._declared.watches():
            await self._wait_for(watch)
        self._waiting_for = ""
        if not self._options.leader_elect:
            await self._lead()
            return
        identity = f"{socket.gethostname()}_{self._host.rng.uuid()}"
        lease_s = self._options.lease_s
        config = LeaseConfig(
            self._declared.name, identity, self._namespace, lease_s, lease_s * 2 / 3, lease_s * 2 / 15
        )
        elector = self._elector = LeaderElector(self._client, self._host, config)
        replaced = asyncio.Event()

        async def lead() -> None:
            try:
                await self._lead(lambda: elector.leader == identity and elector.leads_for_s > 0)
            finally:
                # After a mere outage, the elector tries again: exiting would take the webhooks down too.
                if elector.leader not in ("", identity):
                    replaced.set()

        log.info("waiting for the lease", lease=f"{self._namespace}/{config.name}")
        await _until_first_ends(elector.run(lead), replaced.wait())
        raise LeadershipLost(f"{elector.leader} took over the Lease {self._namespace}/{config.name}")

    async def _wait_for(self, watch: Watch) -> None:
        """Wait until the API server serves the resource in `watch` and allows the operator to list it.

        The resource's kind and scope are stored for later use. A resource that needs this operator's conversion
        webhook is not listed, because that webhook may not be registered yet.
        """
        type_ = resolve(watch.resource)
        self._waiting_for = f"access to {type_}"
        if not type_.kind:
            type_ = await self._retry(str(type_), "list", lambda: self._discover(type_))
        self._types[type_.name.group, type_.name.plural] = type_
        if str(type_) in self._declared.webhooks.converted():
            return  # Listing it may need the webhook, which only a leader registers.
        handle = self._client.resource(*type_.name[:3])
        limited = (watch.namespace,) if watch.namespace else self._watched
        for namespace in limited if limited and type_.namespaced else ("",):
            # The selector is there because RBAC may allow only a named object.
            listing = functools.partial(handle.list, namespace=namespace, fields=type_.name.fields, limit=1)
            await self._retry(str(type_), "list", listing)

    async def _discover(self, type_: ResourceType) -> ResourceType:
        for each in (await discover(self._client)).resources:
            if (each.group, each.plural) == (type_.name.group, type_.name.plural):
                return replace(type_, kind=each.kind, namespaced=each.namespaced)
        raise errors.status_error(404, "NotFound", "discovery does not list it")

    async def _retry(self, resource: str, verb: str, request: Callable[[], Awaitable[T]]) -> T:
        """Call `request` with exponential backoff until it no longer raises ApiError, and return its result.

        A lasting failure is logged once instead of on every attempt. `resource` and `verb` describe the request in
        that warning.
        """
        access, pause_s, warned = AccessTracker(self._client, resource), RETRY_MIN_S, False
        while True:
            try:
                result = await request()
            except errors.ApiError as error:
                if not access.failed(error, verb) and not warned and pause_s == RETRY_MAX_S:
                    log.warning("a request keeps failing, will keep retrying", resource=resource, error=error.message)
                    warned = True
            else:
                access.succeeded(verb)
                return result
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, RETRY_MAX_S)

    async def _lead(self, still_leads: Callable[[], bool] = lambda: True) -> None:
        """Run the controllers with new caches until cancelled."""
        context = Context(self._declared.config, self._host, self._client)
        context.informers = self._informers = OperatorInformers(self._client, self._host, self._watched, self._types)
        classes = self._declared.controller_classes()
        work = [run_controllers(context, classes, self._controllers.extend)] if classes else []
        if self._webhooks is not None:
            from argosy.operators.webhooks.registration import Registrar

            self._registrar = Registrar(
                self._client, self._host, self._declared.name, self._namespace, self._watched, self._webhooks
            )
            work.append(self._registrar.run())
        try:
            await _until_first_ends(*work, asyncio.Event().wait())
        finally:
            registrar, self._registrar, self._informers = self._registrar, None, None
            self._controllers.clear()
            if still_leads():
                for recorder in context.recorders:
                    await _until_first_ends(recorder.flush(FLUSH_EVENTS_S), recorder.run())
                if registrar is not None:
                    await registrar.withdraw()


async def _until_first_ends(*work: Coroutine[Any, Any, object]) -> None:
    """Run coroutines until one returns or raises, and then cancel the others and wait for them."""
    tasks = [asyncio.ensure_future(each) for each in work]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
