"""The registered webhooks follow the leader's version through upgrades and rollbacks."""

import asyncio
import contextlib
from types import SimpleNamespace

import pytest

from argosy import Operator, OperatorOptions
from argosy._base.host import SeededRng
from argosy._base.tasks import background
from argosy._faults.simulation.core import virtual
from argosy._kube.objects.merge_patch import without_nulls
from argosy._sdk.operators.operator import declaration_of
from argosy._sdk.operators.runtime import Runtime
from argosy._sdk.operators.webhooks import configurations, takeover
from argosy._sdk.operators.webhooks.certificates import ServingCertificate
from argosy._sdk.operators.webhooks.handlers import Webhooks
from argosy._sdk.operators.webhooks.registration import ROLLOUT_S, Registrar
from argosy._wire.memory import MemoryNetwork
from tests.support.memory_api import MemoryApi
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World
from tests.unit.argosy._sdk.operators.test_manifests import Base, grants
from tests.unit.argosy._sdk.operators.webhooks.test_handlers import Two, Widget

ENDPOINT = configurations.Endpoint("op-webhook", "ns")


def version(*resources: str, verb: str = "validate", operation: str = "CREATE") -> Webhooks:
    webhooks = Webhooks()
    for resource in resources:
        webhooks.admission(verb, resource, [operation], "", "Fail")(lambda _: None)
    return webhooks


def manifest(webhooks: Webhooks) -> dict:
    return configurations.admission("op", webhooks, ENDPOINT, ())[0]


async def connect():
    host = virtual.virtual_host(asyncio.get_running_loop(), 1)
    return await MemoryApi(host).client(MemoryNetwork(SeededRng(1)).host("operator"))


@contextlib.asynccontextmanager
async def leading(client, webhooks: Webhooks):
    host = virtual.virtual_host(asyncio.get_running_loop(), 1)
    server = SimpleNamespace(endpoint=ENDPOINT, webhooks=webhooks, is_serving=True, use_certificate=lambda *_: None)
    registrar = Registrar(client, host, "op", "ns", (), server)
    tasks = [
        asyncio.create_task(each.run()) for each in (ServingCertificate(client, host, "op", "ns", server), registrar)
    ]
    await asyncio.sleep(10)
    try:
        assert registrar.is_done
        yield
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)


async def registered(handle) -> list[str]:
    await asyncio.sleep(100)
    hooks = (await handle.get("op"))["webhooks"]
    assert all(hook["clientConfig"]["caBundle"] for hook in hooks)
    return [hook["rules"][0]["resources"][0] for hook in hooks]


@scene(virtual_time)
async def test_a_leader_leaves_new_manifests_alone_until_their_rollout_has_failed() -> None:
    client = await connect()
    handle = client.validatingwebhookconfigurations
    async with leading(client, version("pods", "secrets")):
        for _ in range(2):
            await handle.patch("op", manifest(version("pods", "services")))
            assert await registered(handle) == ["pods", "services"]
            await asyncio.sleep(ROLLOUT_S)
            assert await registered(handle) == ["pods", "secrets"]
    async with leading(client, version("pods", verb="mutate")):
        assert await registered(handle) == []
        assert await registered(client.mutatingwebhookconfigurations) == ["pods"]


@scene(virtual_time)
async def test_a_rollback_and_a_second_upgrade_keep_the_changes_of_an_administrator() -> None:
    client = await connect()
    handle, new = client.validatingwebhookconfigurations, version("pods", "secrets", operation="UPDATE")
    installed, theirs = manifest(new), {"name": "audit.example.com", "clientConfig": {}}
    for hook in installed["webhooks"]:
        hook.update(failurePolicy="Ignore", timeoutSeconds=3)
    await handle.create({**installed, "webhooks": [*installed["webhooks"], theirs]})
    async with leading(client, version("pods")):
        ours, other = (await handle.get("op"))["webhooks"]
        assert (ours["rules"][0]["operations"], ours["timeoutSeconds"], without_nulls(other)) == (
            ["CREATE"],
            3,
            theirs,
        )
    async with leading(client, new):
        hooks = (await handle.get("op"))["webhooks"][:-1]
        assert [(each["rules"][0]["operations"], each["failurePolicy"]) for each in hooks] == [
            (["UPDATE"], "Ignore")
        ] * 2


def test_a_configuration_without_digests_keeps_its_settings_and_loses_removed_webhooks() -> None:
    found = {**manifest(version("pods", "secrets")), "metadata": {"name": "op"}}
    found["webhooks"][0]["failurePolicy"] = "Ignore"
    assert takeover.take_over(found, manifest(version("pods")))["webhooks"] == found["webhooks"][:1]


@scene(virtual_time)
async def test_a_leader_does_not_restore_a_conversion_that_an_upgrade_removed() -> None:
    client, webhooks = await connect(), Webhooks()
    webhooks.conversion(Widget, Two)(lambda old: old)
    crds, name = client.customresourcedefinitions, Two.definition.name
    await crds.create(Widget.crd(Two))
    async with leading(client, webhooks):
        assert (await crds.get(name))["spec"]["conversion"]["strategy"] == "Webhook"
        await crds.patch(name, {"spec": {**Two.crd()["spec"], "conversion": None}})
        await asyncio.sleep(10)
        assert "conversion" not in (await crds.get(name))["spec"]


@pytest.mark.parametrize(("namespace", "left"), [("ns", 0), ("another-installation", 1)])
@scene(virtual_time)
async def test_a_version_without_webhooks_removes_those_of_its_predecessor(*, namespace: str, left: int) -> None:
    world = World()
    world.put("validatingwebhookconfigurations", manifest(version("pods")))
    world.put("leases", {"metadata": {"name": "op", "namespace": namespace}, "spec": {}})
    options = OperatorOptions(own_namespace=namespace)
    runtime = Runtime(declaration_of(Operator("op", [Base])), options, await world.connect(), world.host)
    task = asyncio.create_task(runtime.campaign())
    await asyncio.sleep(30)
    assert not task.done()
    await background.cancel_and_wait(task)
    assert len(world.one("validatingwebhookconfigurations", "op")["webhooks"]) == left


def test_the_permission_to_remove_webhooks_outlasts_manifests_without_them() -> None:
    operator = Operator("op", [Base])
    without = operator.manifests()
    operator.validate("pods")(lambda pod: None)
    applied = {(each["kind"], each["metadata"]["name"]): each for each in operator.manifests() + without}
    assert grants(list(applied.values())) - grants(without) == {
        f"* {each} op: list patch" for each in configurations.PLURALS
    }
    assert applied["ClusterRoleBinding", "op:webhooks"]["roleRef"]["name"] == "op:webhooks"
