"""Test that experiments run although the add-on's CRDs come and go."""

from __future__ import annotations

import pytest

from argosy.chaos_mesh import api, crds
from argosy.objects import meta
from argosy.objects.errors import ApiError
from tests.scene import scene
from tests.unit.argosy.chaos_mesh.manifests import DELAY, HTTP, experiment, schedule
from tests.unit.control_plane.controllers.chaos_mesh.mesh_world import MeshWorld, install, true_conditions, with_mesh


@scene(with_mesh)
async def test_experiment_runs_after_the_garbage_collector_saw_its_crd_recreated(world: MeshWorld) -> None:
    await world.cluster.crash(world.manager)
    world.start_controllers("garbage-collector-controller")
    await world.cluster.settle(2)
    await world.cluster.client.customresourcedefinitions.delete(api.crd_name("NetworkChaos"))
    await world.cluster.settle(40)
    await install(world.cluster.client)
    await world.cluster.settle(2)
    assert "AllInjected" in true_conditions(await world.apply(experiment("NetworkChaos", **DELAY)))


@scene(with_mesh)
async def test_missing_crd_does_not_keep_the_other_kinds_from_starting(world: MeshWorld) -> None:
    await world.cluster.crash(world.manager)
    await world.cluster.client.customresourcedefinitions.delete(api.crd_name("DNSChaos"))
    await world.cluster.settle(2)
    world.start_controllers()
    await world.apply(schedule(experiment("NetworkChaos", **DELAY), "@every 1s"))
    await world.cluster.settle(3)
    assert len(world.node.addresses()) == 2


@scene(with_mesh)
async def test_placeholder_crd_of_an_earlier_release_is_upgraded(world: MeshWorld) -> None:
    placeholder = next(each for each in crds.CRDS if each["spec"]["names"]["kind"] == "TimeChaos")
    old = meta.copy_object(next(each for each in crds.CRDS if each["spec"]["names"]["kind"] == "HTTPChaos"))
    old["metadata"]["annotations"][api.CRD_ANNOTATION] = "1"
    old["spec"]["versions"] = placeholder["spec"]["versions"]
    await world.cluster.client.customresourcedefinitions.delete(meta.name(old))
    await world.cluster.settle(2)
    await world.cluster.client.customresourcedefinitions.create(old, field_manager="argosy-up")
    await world.cluster.settle(1)
    abort = experiment("HTTPChaos", **HTTP, abort=True)
    with pytest.raises(ApiError, match="argosy addons add chaos-mesh"):
        await world.apply(abort)
    await install(world.cluster.client)
    await world.cluster.settle(1)
    assert "AllInjected" in true_conditions(await world.apply(abort))
