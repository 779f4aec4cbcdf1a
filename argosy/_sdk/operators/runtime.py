"""One run of an operator: its endpoints, its webhooks, and its controllers for as long as it leads.

The order follows `Start` in controller-runtime's `pkg/manager/internal.go`. Health endpoints and webhooks come first
and run on every replica, because a cache may need a conversion webhook. A replica joins the election only once it can
list what it watches, so one that lacks a permission neither becomes ready nor takes the Lease. It stops in the
reverse order, like `engageStopProcedure` there.

Controllers and hooks run in the caller's event loop, which user code may block. The Lease and the probes share a
second loop that runs no user code, and the webhooks have a third.
"""

import asyncio
import contextlib
import functools
import math
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from argosy._base import logs
from argosy._base.callbacks import is_async
from argosy._base.errors import UserError
from argosy._base.host import Host
from argosy._base.signatures import read_signature
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.client import Client
from argosy._sdk.controllers.access_warnings import AccessTracker
from argosy._sdk.controllers.controller import Context
from argosy._sdk.controllers.election import LeaderElector, LeaseConfig
from argosy._sdk.discovery import discover
from argosy._sdk.operators import endpoints, threads
from argosy._sdk.operators.caches import OperatorInformers
from argosy._sdk.operators.declaration import Declaration
from argosy._sdk.operators.options import OperatorOptions
from argosy._sdk.operators.resource_types import ResourceType, resolve
from argosy._sdk.operators.term import Term, Unsaved
from argosy._sdk.operators.user_code import UserCode
from argosy._sdk.operators.watchdog import Watchdog
from argosy._sdk.operators.watches import Watch
from argosy._sdk.operators.webhooks import configurations, leftovers
from argosy._sdk.operators.webhooks.server import WebhookServer

if TYPE_CHECKING:
    from argosy._sdk.operators.webhooks.registration import Registrar

log = logs.get("argosy.operator")


RETRY_MIN_S: Final = 0.1
RETRY_MAX_S: Final = 3.0
CANCEL_S: Final = 1.0
"""How long cancelled work may take to end after the shutdown timeout."""


class LeadershipLost(UserError):
    """Another replica took over the Lease. The controllers have stopped, and the process should exit."""


class Runtime:
    """Runs one replica of an operator: its health endpoints, its webhooks and, while it leads, its controllers."""

    def __init__(
        self,
        declared: Declaration,
        options: OperatorOptions,
        client: Client,
        host: Host,
        abort: Callable[[], None] = lambda: None,
    ) -> None:
        """Set up a replica. `abort` ends the process if its work cannot be stopped before another may start."""
        declared.webhooks.check()
        self._declared = declared
        self._options = options
        self._client = client
        self._host = host
        self._home = threads.ServiceLoop(asyncio.get_running_loop(), client)
        self._lease_loop = self._home
        self._webhook_loop = self._home
        self._user_code = UserCode(client)
        self._watchdog = Watchdog(host.clock, self._overdue_reason, abort)
        self._stop_by_s = math.inf
        """The time at which running reconciles are cancelled. It is finite once the replica is stopping."""
        self._unsaved: Unsaved = {}
        self._namespace = options.own_namespace or client.namespace or "default"
        self._watched = options.watch_namespaces or declared.namespaces
        self._types: dict[tuple[str, str], ResourceType] = {}
        self._waiting_for = "the API server"
        """What keeps this replica from joining the election, if anything."""
        self._elector: LeaderElector | None = None
        self._informers: OperatorInformers | None = None
        self._term: Term | None = None
        self._webhooks = WebhookServer(declared.webhooks, host) if declared.webhooks else None
        self._registrar: Registrar | None = None

    async def run(self) -> None:
        """Run the operator until cancelled, and then let running reconciles finish, unless cancelled again.

        Raises LeadershipLost if it loses its Lease, or UserError if a port is taken.
        """
        log.info(
            "starting",
            operator=self._declared.name,
            server=self._client.server,
            namespaces=",".join(self._watched) or "all",
        )
        async with threads.service_loop(self._client) as self._lease_loop:
            serving = asyncio.ensure_future(threads.run_beside(self._lease_loop.run(self._supervise), self._work()))
            try:
                await asyncio.wait([serving])
                serving.result()
            except asyncio.CancelledError:
                self.begin_stopping()
                await self._drain()
                raise
            finally:
                serving.cancel()
                await threads.wait_uninterrupted(serving)

    def begin_stopping(self) -> None:
        """Start no more reconciles, and start the shutdown timeout. A signal handler may call this."""
        self._stop_by_s = min(self._stop_by_s, self._host.clock.monotonic() + self._options.shutdown_timeout_s)

    async def _drain(self) -> None:
        term = self._term
        if term is None:
            return
        try:
            async with asyncio.timeout(self._stop_by_s - self._host.clock.monotonic()):
                await background.wait_first(term.drain(), threads.wait_until(lambda: not self._holds_lease()))
        except TimeoutError:
            log.warning("the shutdown timeout has passed, cancelling the running reconciles")
        except asyncio.CancelledError:
            self._stop_by_s = self._host.clock.monotonic()
            raise

    async def _supervise(self) -> None:
        watchdog = self._watchdog
        address = self._options.http_address
        server = endpoints.server(address, watchdog.unhealthy_reason, self.unready_reason, self._metrics)
        await background.wait_first(server.run(), watchdog.enforce(), watchdog.ping())

    def _holds_lease(self) -> bool:
        elector = self._elector
        return elector is None or (elector.leads_for_s > 0 and elector.expires_in_s > 0)

    def _overdue_reason(self) -> str:
        term = self._term
        if term is None or not term.is_working:
            return ""
        # The work is cancelled when a third of the Lease is left, and gets half of that time to end.
        if self._elector is not None and self._elector.expires_in_s < self._options.lease_s / 6:
            return "the Lease is lost"
        return "the shutdown timeout has passed" if self._host.clock.monotonic() > self._stop_by_s + CANCEL_S else ""

    def unready_reason(self) -> str:
        """Return what this replica is still waiting for, or an empty string if it is ready."""
        if self._webhooks is not None and not self._webhooks.is_serving:
            return "the webhooks have no certificate yet"
        if self._waiting_for:
            return f"waiting for {self._waiting_for}"
        if self._elector is not None and not self._elector.leader:
            return "waiting for access to the Lease"
        if not self._holds_lease():
            return ""
        registrar = self._registrar
        if self._webhooks is not None and (registrar is None or not registrar.is_done):
            return "the webhooks are not registered yet"
        informers = self._informers
        # A Service sends conversion requests only to ready pods, and the caches may need them.
        if (informers is None or not informers.has_synced) and not self._declared.webhooks.conversions:
            return "the caches have not synced yet"
        return ""

    def _metrics(self) -> list[list[str]]:
        term = self._term
        found = endpoints.controller_metrics(self._declared.name, term.controllers if term else (), term is not None)
        return found + (self._webhooks.metrics() if self._webhooks else [])

    async def _work(self) -> None:
        server = self._webhooks
        if server is None:
            await self.campaign()
            return
        async with self._hooks(), threads.service_loop(self._client) as self._webhook_loop:
            await server.bind(self._options, self._namespace, lambda: self._retry("/api", "get", self._api_address))
            await threads.run_beside(self._webhook_loop.run(lambda: self._serve_webhooks(server)), self._campaign())

    async def _serve_webhooks(self, server: WebhookServer) -> None:
        # Importing cryptography takes 8 MiB, which an operator without webhooks is spared.
        from argosy._sdk.operators.webhooks.certificates import ServingCertificate

        client = self._webhook_loop.client
        certificate = ServingCertificate(client, self._host, self._declared.name, self._namespace, server)
        with UserCode(client, home=self._user_code).bound():
            await background.wait_first(server.run(), certificate.run())

    @contextlib.asynccontextmanager
    async def _hooks(self) -> AsyncIterator[None]:
        """Call the start-up hooks before the block, and, if they succeeded, the shutdown hooks after it."""
        with contextlib.closing(self._user_code):
            for hook in self._declared.startup_hooks:
                self._waiting_for = "the start-up hooks"
                await self._call_hook(hook)
            self._waiting_for = "the API server"
            try:
                yield
            finally:
                for hook in reversed(self._declared.shutdown_hooks):
                    try:
                        await self._call_hook(hook)
                    except Exception:
                        log.exception("a shutdown hook failed")

    async def _call_hook(self, hook: Callable[..., Any]) -> None:
        if any(each.default is each.empty for each in read_signature(hook).parameters.values()):
            await self._user_code.call(hook, self._client if is_async(hook) else self._user_code.sync_client())
        else:
            await self._user_code.call(hook)

    async def _api_address(self) -> str:
        """Return the `HOST:PORT` that the API server advertises in `/api`, or an empty string if it advertises none.

        Behind a port mapping, this differs from the address that the client connects to.
        """
        response = await self._client.request("GET", "/api")
        response.raise_for_status()
        return str((response.json().get("serverAddressByClientCIDRs") or [{}])[0].get("serverAddress", ""))

    async def campaign(self) -> None:
        """Run only the hooks and the controllers, which need no sockets or threads."""
        async with self._hooks():
            await self._campaign()

    async def _campaign(self) -> None:
        """Wait until every watched resource can be listed, and then run the controllers whenever this replica
        leads.
        """
        for watch in self._declared.watches():
            await self._wait_for(watch)
        if self._options.leader_elect:
            await self._lease_loop.run(self._elect)
        else:
            self._waiting_for = ""
            await self._lead()

    async def _elect(self) -> None:
        identity = f"{socket.gethostname()}_{self._host.rng.uuid()}"
        lease_s = self._options.lease_s
        config = LeaseConfig(
            self._declared.name, identity, self._namespace, lease_s, lease_s * 2 / 3, lease_s * 2 / 15
        )
        elector = LeaderElector(self._lease_loop.client, self._host, config)
        self._elector = elector
        self._waiting_for = ""
        replaced = asyncio.Event()

        async def lead() -> None:
            try:
                await self._home.run(self._lead)
            finally:
                # After a mere outage, the elector tries again: exiting would take the webhooks down too.
                if elector.leader not in ("", identity):
                    replaced.set()

        log.info("waiting for the lease", lease=f"{self._namespace}/{config.name}")
        await background.wait_first(elector.run(lead), replaced.wait())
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

    async def _retry[T](self, resource: str, verb: str, request: Callable[[], Awaitable[T]]) -> T:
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

    async def _lead(self) -> None:
        """Run the controllers with new caches until cancelled."""
        context = Context(self._declared.config, self._host, self._client)
        self._informers = OperatorInformers(self._client, self._host, self._watched, self._types)
        context.informers = self._informers
        self._term = Term(
            context, self._unsaved, lambda: self._stop_by_s == math.inf and self._holds_lease(), self._namespace
        )
        work = self._term.run(self._declared.controller_classes(), self._holds_lease)
        try:
            if (server := self._webhooks) is not None:
                await threads.run_beside(self._webhook_loop.run(lambda: self._register_webhooks(server)), work)
            elif self._elector is not None and self._elector.transitions:
                await threads.run_beside(self._clear_webhooks(), work)
            else:
                await work
        finally:
            self._term = None
            self._informers = None

    async def _clear_webhooks(self) -> None:
        """Remove any webhooks that an earlier leader's version had, and then wait until cancelled."""
        for plural in configurations.PLURALS:
            clear = functools.partial(leftovers.clear, self._client, plural, self._declared.name, self._namespace)
            await self._retry(plural, "patch", clear)
        await asyncio.Event().wait()

    async def _register_webhooks(self, server: WebhookServer) -> None:
        from argosy._sdk.operators.webhooks.registration import Registrar

        client = self._webhook_loop.client
        registrar = Registrar(client, self._host, self._declared.name, self._namespace, self._watched, server)
        self._registrar = registrar
        try:
            await registrar.run()
        finally:
            self._registrar = None
            if self._holds_lease():
                await registrar.withdraw()
