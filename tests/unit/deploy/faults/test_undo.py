"""Test that a run's changes can be undone, by itself or after its death, without harming anybody else's."""

import contextlib
import itertools
import json
from types import SimpleNamespace

import pytest

from argosy._kube.objects import meta
from argosy._sdk.resource import PatchType
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.undo import leftovers, records
from argosy.deploy.faults.undo.journal import Journal, Locked
from argosy.deploy.faults.undo.records import Address, RunRecord, read_records
from argosy.deploy.linux import locks
from tests.root import ROOT
from tests.support.scene import scene
from tests.unit.argosy._faults.engine.simulated import World, in_cluster

API = Address("apps", "v1", "deployments", "Deployment", "default", "api")
PDB = Address("policy", "v1", "poddisruptionbudgets", "PodDisruptionBudget", "default", "api")
HOOK = {"lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}
TCP = {"livenessProbe": {"httpGet": None, "tcpSocket": {"port": 80}}}


async def apply(world: World, replicas: int = 3, **container) -> dict:
    """Apply the Deployment as Helm 4 does, which fails on a conflict."""
    container = {"name": "api", "image": "api:1", "livenessProbe": {"httpGet": {"port": 80}}, **container}
    template = {"metadata": {"labels": {"app": "api"}}, "spec": {"containers": [container]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "api"}}, "template": template}
    obj = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "api"}, "spec": spec}
    return await world.client.deployments.patch("api", obj, type=PatchType.APPLY, field_manager="helm")


def edit(**container) -> dict:
    return {"spec": {"template": {"spec": {"containers": [{"name": "api", **container}]}}}}


async def read(world: World) -> tuple[dict, list]:
    obj = await world.client.deployments.get("api")
    return obj["spec"], [each for each in obj["metadata"]["managedFields"] if each.get("subresource") != "status"]


async def read_container(world: World) -> dict:
    return (await read(world))[0]["template"]["spec"]["containers"][0]


async def heal(world: World) -> leftovers.Undone:
    undone = leftovers.Undone()
    for record in (await read_records(world.client)).values():
        await leftovers._undo_steps(world.client, record, undone)
    return undone


@scene(in_cluster)
async def test_what_a_killed_run_has_left_is_undone_with_its_field_managers(world: World) -> None:
    await apply(world)
    before, journal = await read(world), world.open_journal()
    for time in ("1", "2"):
        restart = {"spec": {"template": {"metadata": {"annotations": {"restartedAt": time}}}}}
        await journal.keep(await journal.patch("a restart", API, restart))
    await journal.patch("a fix", API, edit(**HOOK, **TCP), patch_type=PatchType.STRATEGIC)
    await journal.patch("a scale-down", API, {"spec": {"replicas": 0}}, subresource="scale")
    await journal.create("a PDB", PDB, {"metadata": {"name": "api"}, "spec": {"maxUnavailable": 1}})
    assert len((await read_records(world.client))["one"].steps) == 4
    await heal(world)
    assert await read(world) == before
    assert not (await world.client.poddisruptionbudgets.list()).items and not await read_records(world.client)
    assert (await apply(world, 4))["spec"]["replicas"] == 4


class Killed(BaseException):
    """Nothing catches this, and no write follows it."""


@scene(in_cluster)
async def test_a_run_can_be_killed_before_each_of_its_writes(world: World) -> None:
    await apply(world)
    before, client = await read(world), world.cluster.client()
    call, left = client.call, 0

    async def call_or_die(method: str, *arguments, **named):
        nonlocal left
        if method not in ("Get", "List") and (left := left - 1) < 0:
            raise Killed
        return await call(method, *arguments, **named)

    client.call = call_or_die
    for allowed in itertools.count():
        left, journal = allowed, Journal(client, RunRecord("one", "argosy check", "noon"), "argosy")
        with contextlib.suppress(Killed):
            await journal.lock(["default:deployment/api"])
            await journal.patch("a fix", API, edit(**HOOK, **TCP), patch_type=PatchType.STRATEGIC)
            await journal.create("a PDB", PDB, {"metadata": {"name": "api"}, "spec": {"maxUnavailable": 1}})
            await journal.undo(await journal.patch("a scale", API, {"spec": {"replicas": 2}}, subresource="scale"))
            await journal.close()
        await heal(world)
        assert await read(world) == before and not (await world.client.poddisruptionbudgets.list()).items, allowed
        if left >= 0:
            break
    assert allowed > 15


@scene(in_cluster)
async def test_an_upgrade_during_a_trial_stays_and_is_noticed(world: World) -> None:
    await apply(world)
    await (journal := world.open_journal()).others.watch([API])
    step = await journal.patch("a fix", API, edit(**HOOK), patch_type=PatchType.STRATEGIC)
    assert await journal.others.take_changes() is None
    await apply(world, 4, image="api:2", lifecycle={"postStart": {"exec": {"command": ["true"]}}})
    await journal.undo(step)
    container = await read_container(world)
    assert (container["image"], list(container["lifecycle"])) == ("api:2", ["postStart"])
    assert [each["manager"] for each in (await read(world))[1]] == ["helm"]
    assert "spec.replicas, spec.template.spec.containers[api].image" in await journal.others.take_changes()
    assert await journal.others.take_changes() is None


@scene(in_cluster)
async def test_a_field_stays_if_somebody_has_changed_or_adopted_it(world: World) -> None:
    await apply(world)
    journal = world.open_journal()
    await journal.patch("a hook", API, edit(**HOOK), patch_type=PatchType.STRATEGIC)
    await apply(world, **HOOK)
    await journal.patch("a probe", API, edit(**TCP), patch_type=PatchType.STRATEGIC)
    await world.client.deployments.patch(
        "api", edit(livenessProbe={"tcpSocket": {"port": 81}}), type=PatchType.STRATEGIC
    )
    await journal.patch("a scale-down", API, {"spec": {"replicas": 2}}, subresource="scale")
    await world.client.deployments.scale("api", 5)
    await journal.close()
    container = await read_container(world)
    assert (await read(world))[0]["replicas"] == 5 and container["lifecycle"] == HOOK["lifecycle"]
    assert container["livenessProbe"]["tcpSocket"] == {"port": 81} and "httpGet" not in container["livenessProbe"]
    assert not journal.unrestored and not await read_records(world.client)


@scene(in_cluster)
async def test_an_object_of_the_same_name_is_not_ours(world: World) -> None:
    await apply(world)
    journal, pdb = world.open_journal(), {"metadata": {"name": "api"}, "spec": {"maxUnavailable": 1}}
    await journal.patch("a scale-down", API, {"spec": {"replicas": 2}})
    await journal.create("a PDB", PDB, pdb)
    for handle in (world.client.deployments, world.client.poddisruptionbudgets):
        await handle.delete("api")
    await apply(world, 2)
    theirs = await world.client.poddisruptionbudgets.create(pdb)
    await heal(world)
    assert (await read(world))[0]["replicas"] == 2
    assert meta.uid(await world.client.poddisruptionbudgets.get("api")) == meta.uid(theirs)


@scene(in_cluster)
async def test_an_hpa_is_nobody_else(world: World) -> None:
    await apply(world)
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "api"}
    hpa = {"metadata": {"name": "api"}, "spec": {"scaleTargetRef": target, "maxReplicas": 9}}
    await world.client.horizontalpodautoscalers.create(hpa)
    await (others := world.open_journal().others).watch([API])
    await world.client.deployments.scale("api", 5)
    assert await others.take_changes() is None


@scene(in_cluster)
async def test_a_second_run_on_the_same_workloads_or_nodes_names_the_first(world: World) -> None:
    first, second = world.open_journal("one"), world.open_journal("two")
    await first.lock(["default:deployment/api"], ["node-1"])
    with pytest.raises(Locked, match=r"`argosy check one` \(run one.* is using deployment/api"):
        await second.lock(["default:deployment/api"])
    with pytest.raises(Locked, match="is using node-1"):
        await second.lock(disturbed_nodes=["node-1"])
    await second.lock(["other:deployment/api"], ["node-1"], ["node-2"])
    with pytest.raises(Locked, match=r"`argosy check two`.* is using node-2"):
        await first.lock(nodes=["node-2"])
    await first.close()
    await second.lock(["default:deployment/api"])


@scene(in_cluster)
async def test_only_a_run_without_its_process_has_ended(world: World, *, tmp_path) -> None:
    layout = SimpleNamespace(run_lock_file=lambda run: f"{tmp_path}/{run}")
    await world.open_journal().lock()
    with locks.hold_file_lock(layout.run_lock_file("one")):
        assert not await leftovers.list_ended(world.client, layout, ["one"])
    assert [each.id for each in await leftovers.list_ended(world.client, layout)] == ["one"]
    assert not await leftovers.list_ended(world.client, None)
    assert await leftovers.list_ended(world.client, None, ["one"])


def test_a_record_of_a_later_release_is_refused() -> None:
    record = {"id": "a", "command": "", "started": "", "format": records.FORMAT + 1}
    with pytest.raises(FaultError, match="a later release"):
        records.decode_records({"data": {"a": json.dumps(record)}}).check_is_readable()


@scene(in_cluster)
async def test_a_stored_record_is_undone(world: World) -> None:
    stored = json.loads((ROOT / "tests/stored/run-record-1.json").read_text())
    created = await apply(world, 2)
    stored["steps"][0]["uid"] = meta.uid(created)
    data = {stored["id"]: json.dumps(stored)}
    await world.client.configmaps.create(
        {"metadata": {"name": records.NAME, "namespace": "kube-system"}, "data": data}
    )
    await heal(world)
    assert (await read(world))[0]["replicas"] == 3
