"""The process that enters the clients' network and runs a user's command there, for `commands.CommandHost`."""

import asyncio
import contextlib
import os
import sys
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

import msgspec

from argosy._base import cluster_environment
from argosy._base.host import real_host
from argosy._base.ip_families import IPV6
from argosy._base.tasks import background
from argosy._faults.engine.changes.running import Descendants, start_command
from argosy._faults.engine.traffic.network.client_network import ClientNetwork
from argosy._faults.engine.traffic.network.cluster_access import cover_file, open_cluster_access, use_cluster_dns
from argosy._faults.engine.traffic.network.commands import SHOWN_LINES, Order, Run, limit_run_s
from argosy._faults.engine.traffic.network.cut_off import passes_without_network
from argosy._faults.engine.traffic.network.routes import Destinations, list_route_hosts
from argosy._faults.engine.user_code import confine_to_cluster
from argosy._kube.objects.errors import ApiError
from argosy._sdk.controllers.informer import InformerFactory
from argosy._servers.lookup.service_lookup import ENDPOINT_SLICES
from argosy.deploy.faults import rootless_helper
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.fault_objects import TIMEOUT_S, FaultObjects
from argosy.deploy.faults.pods.probe_target import PUBLISH_WAIT_S, list_entries
from argosy.deploy.linux import netns
from argosy.deploy.spec.cluster import ClusterConfig, require_config
from argosy.deploy.spec.layout import Layout

MIN_INTERVAL_S: Final = 0.25
MAX_TRACED_RUNS: Final = 5
"""After so many passed runs, the Services that the command uses count as known."""


def _run(layout: Layout, order: dict[str, Any]) -> None:
    config = require_config(layout)
    if not config.is_on_lan:
        raise FaultError(f"cluster {layout.name!r} runs on this machine's own network, so a command cannot join it")
    try:
        with confine_to_cluster(layout.name):
            wanted = msgspec.convert(order, Order)
            if wanted.joined_pid:
                with open(f"/proc/{wanted.joined_pid}/ns/net", "rb") as network:
                    os.setns(network, os.CLONE_NEWNET)
            else:
                ClientNetwork(layout, has_ipv6=IPV6 in config.ip_families).enter()
            asyncio.run(_serve(config, wanted))
    except (netns.CommandError, ApiError) as error:
        raise FaultError(f"cannot give a command access to the cluster: {error}") from None


async def _serve(config: ClusterConfig, order: Order) -> None:
    async with contextlib.AsyncExitStack() as stack:
        client = await stack.enter_async_context(FaultObjects.of_cluster(config.name).connect())
        stack.push_async_callback((informers := InformerFactory(client, real_host(), lean=True)).stop)
        async with asyncio.timeout(TIMEOUT_S):
            if order.joined_pid:  # That host already serves the API's address and the ClusterIPs.
                use_cluster_dns(config.cluster_dns, config.cluster_domain, order.namespace)
                informers.informer("", "v1", "services")
                informers.informer(*ENDPOINT_SLICES)
                informers.start()
                await informers.wait_synced()
            elif warnings := await open_cluster_access(stack, informers, config, order.namespace):
                raise FaultError(warnings[0])
        for _ in range(PUBLISH_WAIT_S):  # A route that was just installed has no address yet.
            if all(each.address for each in await list_entries(client)) or not config.has_nginx:
                break
            await asyncio.sleep(1.0)
        entries = await list_entries(client)
        with open("/etc/hosts", encoding="utf-8", errors="replace") as file:  # noqa: ASYNC230
            cover_file("/etc/hosts", list_route_hosts(entries) + file.read())
        is_closed = asyncio.Event()
        asyncio.get_running_loop().add_reader(sys.stdin, is_closed.set)
        running = (
            _repeat(order, Destinations(informers, entries).list_services) if order.is_repeated else _set_up(order)
        )
        await background.wait_first(running, _await_close(is_closed))


async def _await_close(is_closed: asyncio.Event) -> None:
    await is_closed.wait()
    asyncio.get_running_loop().remove_reader(sys.stdin)  # It would stay readable while the command cleans up.


def _build_environment(given: Mapping[str, str]) -> dict[str, str]:
    # A proxy would resolve a route's host to production, if it could be reached at all.
    direct = {
        name: each for name, each in given.items() if name.lower() not in ("http_proxy", "https_proxy", "all_proxy")
    }
    return cluster_environment.without_overrides(direct) | cluster_environment.read_selection()


def _report(run: Run) -> None:
    rootless_helper.send(result=msgspec.to_builtins(run))


async def _set_up(order: Order) -> None:
    now, environment = real_host().clock.now, _build_environment(order.environment)
    begun_s = now()
    async with start_command(order.words, environment, SHOWN_LINES, Descendants.SERVE) as ended:
        _report(Run(begun_s, now(), ended.failure, serving_pid=os.getpid() if ended.is_serving else None))
        if ended.is_serving:
            await asyncio.Event().wait()


async def _repeat(order: Order, list_services: Callable[[], Awaitable[tuple[str, ...]]]) -> None:
    now, environment = real_host().clock.now, _build_environment(order.environment)
    usual_s: float | None = None
    passed = 0
    services: tuple[str, ...] = ()
    while True:
        _report(Run(begun_s := now(), services=services))
        async with start_command(order.words, environment, SHOWN_LINES, timeout_s=limit_run_s(usual_s)) as ended:
            ended_s = now()
        is_infallible = False
        # This precedes the report, because the baseline begins with that and would have a gap.
        if ended.failure is None and order.cuts_off and not passed:
            is_infallible = await passes_without_network(order.words, environment, limit_run_s(ended_s - begun_s))
        if ended.failure is None:
            usual_s, passed = usual_s or ended_s - begun_s, passed + 1
        if passed <= MAX_TRACED_RUNS:
            services = await list_services()
        _report(Run(begun_s, ended_s, ended.failure, services, is_infallible=is_infallible))
        await asyncio.sleep(begun_s + MIN_INTERVAL_S - now())


if __name__ == "__main__":
    rootless_helper.perform({"run": _run})
