"""Test that healing a killed run never removes what the user has deployed since, and says what it did."""

import asyncio
import base64
import gzip
import json
from collections.abc import Awaitable, Callable
from types import SimpleNamespace

import pytest

from argosy._base import yaml_io
from argosy._base.well_known import LAST_APPLIED_ANNOTATION
from argosy._kube.objects import meta
from argosy._sdk.resource import PatchType
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.undo import leftovers, records
from tests.support.scene import scene
from tests.unit.argosy._faults.engine.simulated import World, in_cluster
from tests.unit.deploy.faults.test_undo import API, HOOK, PDB, TCP, edit, heal, read, read_container

type Deploy = Callable[[World, dict], Awaitable[object]]
PROBE = {"readinessProbe": {"tcpSocket": {"port": 80}}}
HELM_ANNOTATIONS = {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "default"}


def build(replicas: int = 3, spec: dict | None = None, **container) -> dict:
    container = {"name": "api", "image": "api:1", "livenessProbe": {"httpGet": {"port": 80}}, **container}
    template = {"metadata": {"labels": {"app": "api"}}, "spec": {"containers": [container]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "api"}}, "template": template, **(spec or {})}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "api"}, "spec": spec}


async def create_or_patch(world: World, obj: dict, annotations: dict) -> None:
    obj, handle = {**obj, "metadata": {"name": "api", "annotations": annotations}}, world.client.deployments
    if (await handle.list(fields="metadata.name=api")).items:
        await handle.patch("api", obj, type=PatchType.STRATEGIC, field_manager="tool")
    else:
        await handle.create(obj, field_manager="tool")


async def client_side(world: World, obj: dict) -> None:
    await create_or_patch(world, obj, {LAST_APPLIED_ANNOTATION: json.dumps(obj)})


async def server_side(world: World, obj: dict) -> None:
    await world.client.deployments.patch("api", obj, type=PatchType.APPLY, field_manager="tool", force=True)


async def helm_3(world: World, obj: dict) -> None:
    version = 9 + len((await world.client.secrets.list(labels="owner=helm")).items)  # 10 sorts before 9 as text.
    other = {**build(), "metadata": {"name": "other"}}
    manifest = "".join(f"---\n# Source: a.yaml\n{yaml_io.dump(each).decode()}" for each in (other, obj))
    release = base64.b64encode(gzip.compress(json.dumps({"manifest": manifest}).encode())).decode()
    labels = {"owner": "helm", "name": "shop", "version": str(version)}
    metadata = {"name": f"sh.helm.release.v1.shop.v{version}", "labels": labels}
    await world.client.secrets.create({"metadata": metadata, "stringData": {"release": release}})
    await create_or_patch(world, obj, HELM_ANNOTATIONS)


async def replace(world: World, obj: dict) -> None:
    handle = world.client.deployments
    await (handle.update if (await handle.list(fields="metadata.name=api")).items else handle.create)(obj)


TOOLS = pytest.mark.parametrize("deploy", [client_side, server_side, helm_3, replace])


async def leave_fix(world: World, patch: dict) -> None:
    await world.open_journal().patch("a fix", API, patch, patch_type=PatchType.STRATEGIC)


@TOOLS
@scene(in_cluster)
async def test_a_deployed_fix_stays(world: World, *, deploy: Deploy) -> None:
    await deploy(world, build())
    await leave_fix(world, edit(**HOOK, **TCP, **PROBE))
    await deploy(world, build(**HOOK, **PROBE, livenessProbe={"tcpSocket": {"port": 80}}))
    wanted, undone = (await read(world))[0], await heal(world)
    assert (await read(world))[0] == wanted
    assert undone.texts[0].startswith("the lock") and undone.kept[0].startswith("a fix, because")
    assert not meta.labels(await world.client.deployments.get("api"))


@TOOLS
@scene(in_cluster)
async def test_what_the_deployment_lacks_is_still_undone(world: World, *, deploy: Deploy) -> None:
    await deploy(world, build())
    await leave_fix(world, edit(**HOOK, **PROBE))
    await deploy(world, build(image="api:2", **HOOK))
    await heal(world)
    container = await read_container(world)
    assert (container["image"], container["lifecycle"]) == ("api:2", HOOK["lifecycle"])
    assert "readinessProbe" not in container


@TOOLS
@pytest.mark.parametrize("is_deployed_since", [False, True])
@scene(in_cluster)
async def test_only_a_later_deployment_adopts_a_count(world: World, *, deploy: Deploy, is_deployed_since) -> None:
    await deploy(world, build(2))
    await world.client.deployments.scale("api", 3)
    await world.open_journal().patch("a scale-down", API, {"spec": {"replicas": 2}}, subresource="scale")
    if is_deployed_since:
        await deploy(world, build(2, image="api:2"))
    undone = await heal(world)
    assert (await read(world))[0]["replicas"] == (2 if is_deployed_since else 3)
    assert undone.texts[0].startswith("the lock" if is_deployed_since else "a scale-down")


@pytest.mark.parametrize("deploy", [client_side, helm_3, replace])
@scene(in_cluster)
async def test_a_fix_that_is_deployed_by_removing_a_field_stays(world: World, *, deploy: Deploy) -> None:
    await deploy(world, build(spec={"strategy": {"type": "Recreate"}}))
    await leave_fix(world, {"spec": {"strategy": {"type": "RollingUpdate"}}})
    await deploy(world, build())
    await heal(world)
    assert (await read(world))[0]["strategy"]["type"] == "RollingUpdate"


@pytest.mark.parametrize(
    "change",
    [
        edit(readinessProbe={"periodSeconds": 1}),
        edit(readinessProbe={"initialDelaySeconds": 1}),
        edit(lifecycle={"preStop": {"sleep": {"seconds": 50}}}),
    ],
)
@scene(in_cluster)
async def test_a_fix_that_the_user_has_tuned_stays_whole(world: World, *, change: dict) -> None:
    await client_side(world, build())
    fix = edit(**HOOK, **PROBE)
    fix["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 60
    await leave_fix(world, fix)
    wanted = (await world.client.deployments.patch("api", change, type=PatchType.STRATEGIC))["spec"]
    await heal(world)
    assert (await read(world))[0] == wanted


@scene(in_cluster)
async def test_a_created_object_that_the_user_has_replaced_stays(world: World) -> None:
    pdb = {"metadata": {"name": "api"}, "spec": {"maxUnavailable": 1}}
    await world.open_journal().create("a PDB", PDB, pdb)
    handle = world.client.poddisruptionbudgets
    version = meta.resource_version(await handle.get("api"))
    await handle.update({**pdb, "metadata": {"name": "api", "resourceVersion": version}})
    assert (await heal(world)).kept and await handle.get("api")


@pytest.mark.parametrize("text", ["hello", '{"id": "one", "command": "", "started": ""}', '{"format": 99}'])
@scene(in_cluster)
async def test_an_unreadable_key_stays_and_hides_no_other_record(world: World, *, text: str) -> None:
    await client_side(world, build())
    await leave_fix(world, edit(**HOOK))
    await world.client.configmaps.patch(records.NAME, {"data": {"note": text}}, namespace=records.NAMESPACE)
    with pytest.raises(FaultError, match="the key note of the ConfigMap"):
        await world.open_journal("two").lock()
    await heal(world)
    assert "lifecycle" not in await read_container(world)
    assert (await world.client.configmaps.get(records.NAME, namespace=records.NAMESPACE))["data"] == {"note": text}


def test_status_names_both_the_damage_and_the_killed_run(monkeypatch: pytest.MonkeyPatch, tmp_path) -> None:
    async def list_config_maps(**_) -> SimpleNamespace:
        record = {"id": "one", "command": "argosy check", "started": "noon"}
        return SimpleNamespace(items=[{"data": {"note": "hello", "one": json.dumps(record)}}])

    client = SimpleNamespace(configmaps=SimpleNamespace(list=list_config_maps))
    objects = SimpleNamespace(is_running=lambda: True, call=lambda read, _: asyncio.run(read(client)))
    monkeypatch.setattr(leftovers.FaultObjects, "of_cluster", lambda _: objects)
    layout = SimpleNamespace(name="argosy", run_lock_file=lambda run: f"{tmp_path}/{run}")
    damage, killed = leftovers.describe_leftovers(layout)
    assert "the key note" in damage and "was killed" in killed
