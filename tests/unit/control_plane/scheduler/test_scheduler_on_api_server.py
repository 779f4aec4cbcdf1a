"""Tests for the scheduler against a real API server: RBAC, bindings, conditions, Events and its Lease."""

import asyncio
from pathlib import Path

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler.config import Config
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import real_time, scene
from tests.support.waiting import wait_until
from tests.unit.control_plane.apiserver.conftest import RunningApiServer, run_api_server
from tests.unit.control_plane.scheduler.world import node, pod

TIMEOUT_S = 20.0


def without_uid(obj: JsonObject) -> JsonObject:
    metadata = {key: value for key, value in obj["metadata"].items() if key != "uid"}
    return {**obj, "metadata": metadata}


@scene(real_time)
async def test_pods_are_bound_with_conditions_and_events(*, tmp_path: Path) -> None:
    async with run_api_server(tmp_path) as api:
        await api.account()
        scheduler = await _started(api)
        nodes = api.client().resource("", "v1", "nodes")
        await nodes.create(without_uid(node("small", cpu="1")))
        await _status(api, "small", "1")
        await api.pods.create(without_uid(pod("fits", "500m")), namespace="default")

        async def bound(name: str) -> str:
            return str((await api.pods.get(name, namespace="default"))["spec"].get("nodeName", ""))

        assert await wait_until(lambda: bound("fits"), TIMEOUT_S) == "small"
        found = await api.pods.get("fits", namespace="default")
        assert conditions.is_true(found, "PodScheduled")

        await api.pods.create(without_uid(pod("large", "2")), namespace="default")

        async def told() -> JsonObject | None:
            return conditions.get(await api.pods.get("large", namespace="default"), "PodScheduled")

        condition = await wait_until(told, TIMEOUT_S)
        assert (condition["status"], condition["reason"]) == ("False", "Unschedulable")
        assert condition["observedGeneration"] == 1
        assert condition["message"].startswith("0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes")
        await nodes.create(without_uid(node("big", cpu="4")))
        await _status(api, "big", "4")
        assert await wait_until(lambda: bound("large"), TIMEOUT_S) == "big"

        events = api.client().resource("", "v1", "events")

        async def said() -> list[str] | None:
            found = [event["reason"] for event in (await events.list(namespace="default")).items]
            return sorted(found) if found.count("Scheduled") >= 2 else None

        # The large pod may fail once more, between the big node's creation and its first status.
        reasons = ["FailedScheduling", "Scheduled", "Scheduled"]
        assert await wait_until(said, TIMEOUT_S) in (reasons, ["FailedScheduling", *reasons])
        lease = (
            await api.client()
            .resource("coordination.k8s.io", "v1", "leases")
            .get("kube-scheduler", namespace="kube-system")
        )
        assert lease["spec"]["holderIdentity"] == "scheduler-1"
        scheduler.cancel()
        await asyncio.gather(scheduler, return_exceptions=True)


async def _status(api: RunningApiServer, name: str, cpu: str) -> None:
    """Report a node's capacity and remove its initial taint, as the kubelet and node controller do."""
    nodes = api.client().resource("", "v1", "nodes")
    found = await nodes.get(name)
    found = await nodes.update({**found, "spec": {**meta.spec(found), "taints": []}})
    amounts = {"cpu": cpu, "memory": "8Gi", "pods": "110"}
    await nodes.update_status({**found, "status": {"capacity": amounts, "allocatable": amounts}})
    assert meta.status(await nodes.get(name))["allocatable"]["cpu"] == cpu


async def _started(api: RunningApiServer) -> asyncio.Task[None]:
    config = Config(api_servers=(api.address,), identity="scheduler-1")
    return asyncio.create_task(Scheduler(config, api.host, api.client("system:kube-scheduler", "x")).run())


@scene(real_time)
async def test_preemption_works_against_a_real_api_server(*, tmp_path: Path) -> None:
    async with run_api_server(tmp_path) as api:
        await api.account()
        classes = api.client().resource("scheduling.k8s.io", "v1", "priorityclasses")
        await classes.create(
            {
                "apiVersion": "scheduling.k8s.io/v1",
                "kind": "PriorityClass",
                "metadata": {"name": "high"},
                "value": 9,
            }
        )
        nodes = api.client().resource("", "v1", "nodes")
        await nodes.create(without_uid(node("only", cpu="1")))
        await _status(api, "only", "1")
        scheduler = await _started(api)
        await api.pods.create(without_uid(pod("low", "1")), namespace="default")

        async def low_bound() -> bool:
            found = await api.pods.get("low", namespace="default")
            return found["spec"].get("nodeName") == "only"

        await wait_until(low_bound, TIMEOUT_S)
        await api.pods.create(without_uid(pod("high", "1", priorityClassName="high")), namespace="default")

        async def low_leaves() -> JsonObject | None:
            found = await api.pods.get("low", namespace="default")
            return found if meta.is_deleting(found) else None

        leaving = await wait_until(low_leaves, TIMEOUT_S)
        assert conditions.is_true(leaving, "DisruptionTarget")
        assert conditions.is_true(leaving, "PodScheduled")
        await api.pods.delete("low", namespace="default", grace_period_s=0)

        async def high_bound() -> JsonObject | None:
            found = await api.pods.get("high", namespace="default")
            return found if found["spec"].get("nodeName") else None

        placed = await wait_until(high_bound, TIMEOUT_S)
        assert meta.spec(placed)["priority"] == 9
        scheduler.cancel()
        await asyncio.gather(scheduler, return_exceptions=True)
