"""Test the client while its load balancer cuts, forgets and throttles connections, and while its server restarts."""

import asyncio
import contextlib
import subprocess
import sys
from collections.abc import AsyncIterator, Awaitable, Callable

import pytest

from argosy import ApiError, Client, Informer, SyncClient, meta, real_host
from argosy._sdk.transport import http_rules, rest_watch
from tests.e2e.balanced import BalancedCluster
from tests.e2e.balancer import Balancer
from tests.support.scene import real_time, scene
from tests.support.soak import SOAKING

LISTS = r"secrets\?(?!.*watch=)(?!fieldManager)"
FORKING = """
import multiprocessing, sys
from argosy import ApiError, SyncClient

def get(constructor, source):
    with getattr(SyncClient, constructor)(source) as client:
        client.namespaces.get("absent")

parent = SyncClient.connect(sys.argv[1])
parent.namespaces.list()
with multiprocessing.get_context("fork").Pool(1) as pool:
    for how in (("connect", sys.argv[1]), ("from_kubeconfig", sys.argv[1]), ("from_cluster", sys.argv[2])):
        try:
            pool.apply(get, how)
        except ApiError as error:
            print(error.code)
parent.namespaces.list()
print(parent.transport)
"""


@pytest.fixture
def space(balanced: BalancedCluster) -> str:
    return meta.name(balanced.ask(lambda client: client.namespaces.create({"metadata": {"generateName": "outage-"}})))


@contextlib.asynccontextmanager
async def watching(
    balanced: BalancedCluster, balancer: Balancer, space: str
) -> AsyncIterator[Callable[[], Awaitable[None]]]:
    """Run `follow` and an informer, and yield a function that checks that a new Secret is the next that both see."""
    async with Client.connect(balancer.kubeconfig, patience_s=200) as client:
        informer = Informer(client.secrets, real_host(), namespace=space)
        added: asyncio.Queue[dict] = asyncio.Queue()
        informer.add_handler(added=added.put_nowait)
        running = asyncio.create_task(informer.run())
        events = client.secrets.follow(namespace=space)

        async def check() -> None:
            async with balanced.client() as direct:
                created = await direct.secrets.create({"metadata": {"generateName": "s-"}}, namespace=space)
            assert (await anext(events)).object == await added.get() == created

        try:
            await check()
            await check()
            yield check
        finally:
            running.cancel()
            await events.aclose()


async def wait_for_watches(balancer: Balancer, more: int) -> None:
    wanted = balancer.count("watch=") + more
    while balancer.count("watch=") < wanted:
        await asyncio.sleep(0.05)


@scene(real_time)
async def test_watches_resume_without_listing(
    *, balanced: BalancedCluster, balancer: Balancer, space: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not SOAKING:
        monkeypatch.setattr(http_rules, "SILENCE_S", 2)
    async with watching(balanced, balancer, space) as check:
        balancer.requests.clear()
        balancer.forget()
        await check()
        with balancer.throttled("watch=", count=2) as throttling:
            balancer.cut()
            await check()
        balancer.idle_timeout_s = 0.2
        await wait_for_watches(balancer, 1)
        balancer.idle_timeout_s = None
        await check()
    assert (throttling.hits, balancer.count(LISTS)) == (2, 0)


@scene(real_time)
async def test_watches_outlast_a_restart(*, balanced: BalancedCluster, balancer: Balancer, space: str) -> None:
    async with watching(balanced, balancer, space) as check:
        await asyncio.to_thread(balanced.restart_backend)
        await check()


@scene(real_time)
async def test_a_quiet_watch_outlasts_its_requests(
    *, balanced: BalancedCluster, balancer: Balancer, space: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not SOAKING:
        monkeypatch.setattr(rest_watch, "REQUEST_S", 1)
    balancer.idle_timeout_s = 45
    async with Client.connect(balancer.kubeconfig, namespace=space) as client:
        created = await client.secrets.create({"metadata": {"name": "a"}})
        async with contextlib.aclosing(client.secrets.watch(namespace=space)) as events:
            assert (await anext(events)).object == created
            waiting = asyncio.ensure_future(anext(events))
            await wait_for_watches(balancer, 3)
            await client.secrets.delete("a")
            assert (await waiting).type.name == "DELETED"


def test_a_write_is_repeated_only_if_it_was_rejected(balancer: Balancer, space: str) -> None:
    new = {"metadata": {"generateName": "s-"}}
    with SyncClient.connect(balancer.kubeconfig, namespace=space, patience_s=60) as client:
        with balancer.throttled("POST", code=503, count=1):
            client.secrets.create(new)
        with balancer.losing_responses("POST"), pytest.raises(ApiError, match="connection"):
            client.secrets.create(new)
        with balancer.losing_responses("GET", count=3):
            assert len(client.secrets.list(namespace=space).items) == 2
    assert balancer.count("POST") == 3


@pytest.mark.soak
def test_a_read_outlasts_a_forgotten_connection(balancer: Balancer) -> None:
    with SyncClient.connect(balancer.kubeconfig) as client:
        before = [client.namespaces.get("default") for _ in range(2)]
        balancer.forget()
        assert client.namespaces.get("default") in before


def test_a_forked_worker_can_connect_and_return_errors(balanced_argosy: BalancedCluster) -> None:
    command = [sys.executable, "-c", FORKING, balanced_argosy.backend.kubeconfig, balanced_argosy.name]
    assert subprocess.check_output(command, text=True, timeout=200).split() == ["404", "404", "404", "grpc"]
