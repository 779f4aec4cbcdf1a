"""Tests that a resizing pod counts as the maximum of its desired, allocated and actual resources."""

import asyncio

import pytest

from argosy._base.host import Host
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling import resources
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run


def resizing_pod(asked: str, allocated: str, actual: str, reason: str = "", name: str = "p") -> JsonObject:
    made = pod(name, asked, nodeName="n")
    status = {"name": "c", "allocatedResources": {"cpu": allocated}, "resources": {"requests": {"cpu": actual}}}
    pending = [{"type": "PodResizePending", "status": "True", "reason": reason}] if reason else []
    return {**made, "status": {"phase": "Running", "containerStatuses": [status], "conditions": pending}}


@pytest.mark.parametrize(
    ("asked", "allocated", "actual", "reason", "counted"),
    [
        ("1", "1", "1", "", 1000),
        ("2", "1", "1", "Deferred", 2000),
        ("2", "2", "1", "", 2000),
        ("1", "2", "2", "", 2000),
        ("1", "1", "2", "", 2000),
        ("3", "1", "2", "Infeasible", 2000),
    ],
)
def test_requests_while_resizing(asked: str, allocated: str, actual: str, reason: str, counted: int) -> None:
    made = resizing_pod(asked, allocated, actual, reason)
    assert resources.pod_requests(made)["cpu"] == counted
    assert resources.spec_requests(made)["cpu"] == resources.parse_amount("cpu", asked)
    whole = {
        "spec": {"resources": {"requests": {"cpu": asked}}, "overhead": {"cpu": "100m"}},
        "status": {
            "allocatedResources": {"cpu": f"{allocated}100m"},
            "resources": {"requests": {"cpu": f"{actual}100m"}},
            "conditions": made["status"]["conditions"],
        },
    }
    assert resources.pod_requests(whole)["cpu"] == counted + 100


def test_container_without_status_resources_counts_by_its_spec() -> None:
    made = {**pod("p", "1"), "status": {"containerStatuses": [{"name": "c", "state": {"waiting": {}}}]}}
    assert resources.pod_requests(made) == {"cpu": 1000}
    assert resources.allocated_resources(made) == {}


@scene(run)
async def test_capacity_is_held_until_a_downsize_completes(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("n", cpu="4"))
    api.put("pods", resizing_pod("1", "3", "3"))
    api.put("pods", pod("waits", "2"))
    await asyncio.sleep(1)
    assert api.node_of("waits") == ""
    api.put("pods", resizing_pod("1", "1", "1"))
    await asyncio.sleep(5)
    assert api.node_of("waits") == "n"
