"""Test that leader election has one leader at a time, even in a partition, and hands over quickly on exit."""

import asyncio

import pytest

from argosy._base.host import SeededRng
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import errors
from argosy._sdk.client import Client
from argosy._sdk.controllers.election import LeaderElector, LeaseConfig
from argosy._wire.memory import MemoryNetwork
from tests.support.memory_api import MemoryApi
from tests.support.scene import scene, virtual_time


class ElectionHarness:
    def __init__(self) -> None:
        self.host = virtual.virtual_host(asyncio.get_running_loop(), 1)
        self.api = MemoryApi(self.host)
        self.network = MemoryNetwork(SeededRng(1), latency_s=0.001)
        self.leading: list[str] = []
        self.most = 0
        self.electors: dict[str, LeaderElector] = {}

    async def start(self) -> None:
        await self.network.host("server").serve("api:6444", self.api.methods())

    def start_candidate(self, name: str) -> asyncio.Task[None]:
        client = Client(self.network.host(name), ["api:6444"])
        elector = self.electors[name] = LeaderElector(client, self.host, LeaseConfig("test", name))

        async def lead() -> None:
            self.leading.append(name)
            self.most = max(self.most, len(self.leading))
            try:
                await asyncio.get_running_loop().create_future()
            finally:
                self.leading.remove(name)

        return asyncio.get_running_loop().create_task(elector.run(lead))


async def stop(*tasks: asyncio.Task[None]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


@scene(virtual_time)
async def test_one_candidate_leads_and_releases_the_lease_on_exit() -> None:
    world = ElectionHarness()
    await world.start()
    first, second = world.start_candidate("a"), world.start_candidate("b")
    await asyncio.sleep(60)
    assert world.leading == ["a"]
    assert world.electors["b"].leader == "a"
    await stop(first)
    await asyncio.sleep(4)
    assert world.leading == ["b"]
    lease = world.api.one("leases", "kube-system/test")
    assert lease is not None and lease["spec"]["leaseTransitions"] == 1
    await stop(second)


@scene(virtual_time)
async def test_a_leader_cut_off_stops_before_another_begins() -> None:
    world = ElectionHarness()
    await world.start()
    first = world.start_candidate("a")
    await asyncio.sleep(1)
    second = world.start_candidate("b")
    await asyncio.sleep(10)
    world.network.partition("a", "server")
    await asyncio.sleep(11)
    assert world.leading == []
    await asyncio.sleep(20)
    assert world.leading == ["b"]
    world.network.heal()
    await asyncio.sleep(60)
    assert world.leading == ["b"]
    assert world.most == 1
    await stop(first, second)


@pytest.mark.parametrize("margin_s", [0.6, 1.0, 1.7])
@scene(virtual_time)
async def test_a_server_that_is_back_just_before_the_deadline_keeps_the_leader(*, margin_s: float, caplog) -> None:
    world = ElectionHarness()
    await world.start()
    first = world.start_candidate("a")
    await asyncio.sleep(11)
    world.api.fail = lambda _verb, _resource, _obj: errors.unavailable("away")
    await asyncio.sleep(world.electors["a"].leads_for_s - margin_s)
    world.api.fail = lambda _verb, _resource, _obj: None
    await asyncio.sleep(30)
    assert (world.leading, "lost the lease" in caplog.text) == (["a"], False)
    await stop(first)


@scene(virtual_time)
async def test_api_outage_shorter_than_the_renew_deadline_keeps_the_leader() -> None:
    world = ElectionHarness()
    await world.start()
    first = world.start_candidate("a")
    await asyncio.sleep(10)
    world.api.fail = lambda _verb, _resource, _obj: errors.unavailable("away")
    await asyncio.sleep(7)
    world.api.fail = lambda _verb, _resource, _obj: None
    await asyncio.sleep(30)
    assert world.leading == ["a"]
    world.api.fail = lambda _verb, _resource, _obj: errors.unavailable("away")
    await asyncio.sleep(13)
    assert world.leading == []
    assert not world.electors["a"].is_leader
    await stop(first)


@scene(virtual_time)
async def test_lease_is_released_when_the_leaders_work_ends_or_fails() -> None:
    world = ElectionHarness()
    await world.start()
    client = Client(world.network.host("a"), ["api:6444"])

    async def fail() -> None:
        raise RuntimeError("lead failed")

    with pytest.raises(RuntimeError, match="lead failed"):
        await LeaderElector(client, world.host, LeaseConfig("test", "a")).run(fail)
    lease = world.api.one("leases", "kube-system/test")
    assert lease is not None and lease["spec"]["holderIdentity"] == ""


def test_renew_deadline_must_be_shorter_than_the_lease() -> None:
    with pytest.raises(ValueError, match="renew deadline"):
        LeaseConfig("test", "a", lease_s=10, renew_s=10)


@scene(virtual_time)
async def test_leader_renews_without_a_get_unless_there_is_a_conflict() -> None:
    world = ElectionHarness()
    await world.start()
    first = world.start_candidate("a")
    await asyncio.sleep(1)
    reads = 0

    def count(source: str, _target: str, method: str, _message: bytes) -> None:
        nonlocal reads
        reads += source == "a" and method.endswith("/Get")

    world.network.observer = count
    await asyncio.sleep(30)
    assert (world.leading, reads) == (["a"], 0)
    leases = Client(world.network.host("b"), ["api:6444"]).resource("coordination.k8s.io", "v1", "leases")
    await leases.patch("test", {"metadata": {"labels": {"by": "b"}}}, namespace="kube-system")
    await asyncio.sleep(30)
    assert (world.leading, reads) == (["a"], 1)  # the conflict causes only one read
    lease = world.api.one("leases", "kube-system/test")
    assert lease is not None and lease["metadata"]["labels"] == {"by": "b"}
    await stop(first)


@scene(virtual_time)
async def test_the_lease_is_released_although_the_response_to_the_last_renewal_was_lost() -> None:
    world = ElectionHarness()
    await world.start()
    leader = world.start_candidate("a")
    await asyncio.sleep(5)
    world.api.change("leases", "kube-system/test", {"spec": {"renewTime": "2026-01-01T00:00:00.000000Z"}})
    await stop(leader)
    assert world.api.one("leases", "kube-system/test")["spec"]["holderIdentity"] == ""


@pytest.mark.parametrize("hangs_from_s", [0, 10])
@scene(virtual_time)
async def test_a_request_that_hangs_is_repeated_in_time(*, hangs_from_s: int) -> None:
    world = ElectionHarness()
    await world.start()
    client = Client(world.network.host("a"), ["api:6444"])
    call = client.call
    hung, terms = [], []

    async def hanging_once(*args: object, **named: object) -> object:
        if not hung and world.host.clock.monotonic() >= hangs_from_s:
            hung.append(args)
            await asyncio.Event().wait()
        await asyncio.sleep(1.5)
        return await call(*args, **named)

    async def lead() -> None:
        terms.append(world.host.clock.monotonic())
        await asyncio.Event().wait()

    client.call = hanging_once
    config = LeaseConfig("test", "a", lease_s=20, renew_s=12)
    leader = asyncio.create_task(LeaderElector(client, world.host, config).run(lead))
    await asyncio.sleep(60)
    assert (len(hung), len(terms)) == (1, 1)
    await stop(leader)


@scene(virtual_time)
async def test_the_lease_is_renewed_while_the_leaders_work_cleans_up() -> None:
    world = ElectionHarness()
    await world.start()

    async def lead() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(60)

    client = Client(world.network.host("a"), ["api:6444"])
    first = asyncio.create_task(LeaderElector(client, world.host, LeaseConfig("test", "a")).run(lead))
    await asyncio.sleep(1)
    second = world.start_candidate("b")
    first.cancel()
    await asyncio.sleep(59)
    assert world.leading == []
    await asyncio.sleep(5)
    assert world.leading == ["b"]
    await stop(first, second)


@scene(virtual_time)
async def test_a_candidate_leads_although_its_credential_plugin_is_slow() -> None:
    world = ElectionHarness()
    await world.start()
    client = Client(world.network.host("a"), ["api:6444"])
    call = client.call

    async def logging_in(*args: object, **named: object) -> object:
        await asyncio.sleep(15)
        client.call = call
        return await call(*args, **named)

    async def lead() -> None:
        assert elector.leads_for_s > 0

    client.call = logging_in
    elector = LeaderElector(client, world.host, LeaseConfig("test", "a"))
    await asyncio.wait_for(elector.run(lead), 60)


@scene(virtual_time)
async def test_leader_stops_at_its_next_renewal_if_etcd_is_corrupt() -> None:
    async def reject(*_: object, **__: object) -> None:
        raise errors.internal("etcd: DATA_LOSS: etcdserver: corrupt cluster")

    world = ElectionHarness()
    await world.start()
    candidate = world.start_candidate("a")
    await asyncio.sleep(5)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(world.electors["a"]._leases, "update", reject)
        await asyncio.sleep(2.5)
        assert world.leading == []
    await asyncio.sleep(3)
    assert world.leading == ["a"]
    await stop(candidate)
