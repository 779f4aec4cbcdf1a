"""Tests for many hollow nodes in one process, which share watches but run their own pods."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from argosy._base.host import SeededRng
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import conditions, meta, storage
from argosy._wire.memory import MemoryNetwork
from argosy.node_agent.hollow.nodes import Config, container_lifetime_s, run
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NodeApi, make_pod

CONFIG = Config(
    count=3, first_ip="10.77.16.255", api_servers=("api:6444",), labels=("of=mine",), taints=("of=mine:NoSchedule",)
)
DOWN = "fake.argosy.dev/down"


async def wait_until(what: Callable[[], Any], limit_s: float = 60.0) -> None:
    async with asyncio.timeout(limit_s):
        while not what():  # virtual time
            await asyncio.sleep(0.05)


def run_with_hollow_nodes(scene: Callable[[NodeApi], Awaitable[None]]) -> None:
    """Run `scene` with three nodes that are Ready, in virtual time."""

    async def main() -> None:
        host = virtual.virtual_host(asyncio.get_running_loop(), "hollow")
        api = NodeApi(host)
        client = await api.client(MemoryNetwork(SeededRng(1)).host("hollow"))
        running = asyncio.get_running_loop().create_task(run(CONFIG, host, client))
        try:
            await wait_until(
                lambda: len([node for node in api.all("nodes") if conditions.is_true(node, "Ready")]) == 3
            )
            await scene(api)
        finally:
            running.cancel()
            await asyncio.gather(running, return_exceptions=True)

    virtual.run(main())


def phase(api: NodeApi, name: str) -> str:
    return str(meta.status(api.one("pods", f"default/{name}") or {}).get("phase"))


@scene(run_with_hollow_nodes)
async def test_nodes_are_what_the_command_line_says(api: NodeApi) -> None:
    nodes = {meta.name(node): node for node in api.all("nodes")}
    assert sorted(nodes) == ["hollow-1", "hollow-2", "hollow-3"]
    last = nodes["hollow-3"]
    assert last["status"]["addresses"][0] == {"type": "InternalIP", "address": "10.77.17.1"}
    assert meta.labels(last)["of"] == "mine"
    assert last["spec"]["taints"] == [{"key": "of", "value": "mine", "effect": "NoSchedule"}]


@scene(run_with_hollow_nodes)
async def test_each_hollow_node_runs_its_own_pods(api: NodeApi) -> None:
    for number in (1, 2, 3):
        api.put("pods", make_pod(f"web-{number}", nodeName=f"hollow-{number}"))
    await wait_until(lambda: all(phase(api, f"web-{number}") == "Running" for number in (1, 2, 3)))
    ips = [meta.status(pod)["hostIP"] for pod in api.all("pods")]
    assert sorted(ips) == ["10.77.16.255", "10.77.17.0", "10.77.17.1"]


@scene(run_with_hollow_nodes)
async def test_pods_that_must_not_be_root_run_too(api: NodeApi) -> None:
    api.put("pods", make_pod("web", nodeName="hollow-1", securityContext={"runAsNonRoot": True}))
    await wait_until(lambda: phase(api, "web") == "Running")


@scene(run_with_hollow_nodes)
async def test_hollow_nodes_share_one_watch_per_resource(api: NodeApi) -> None:
    assert api.lists == 7, "pods, nodes, services, claims, volumes, and PodFaults after checking that they exist"


@scene(run_with_hollow_nodes)
async def test_a_node_without_power_renews_nothing_and_comes_back(api: NodeApi) -> None:
    def renewals(node: str) -> int:
        return len([call for call in api.calls if call[1] == "leases" and call[2].endswith(f"/{node}")])

    api.put("pods", make_pod("web", nodeName="hollow-1"))
    await wait_until(lambda: phase(api, "web") == "Running")
    api.change("nodes", "hollow-1", {"metadata": {"annotations": {DOWN: "true"}}})
    await asyncio.sleep(5)
    off, other = renewals("hollow-1"), renewals("hollow-2")
    await asyncio.sleep(60)
    assert renewals("hollow-1") == off
    assert renewals("hollow-2") > other
    api.change("nodes", "hollow-1", {"metadata": {"annotations": {DOWN: None}}})
    await wait_until(lambda: renewals("hollow-1") > off)
    await wait_until(lambda: api.all("pods")[0]["status"]["containerStatuses"][0]["restartCount"] == 1)


INIT = {"name": "init", "image": "busybox:1"}


@pytest.mark.parametrize(
    ("restart", "container", "expected"),
    [("Always", "main", None), ("Never", "main", 2.0), ("OnFailure", "main", 2.0), ("Always", "init", 2.0)]
    + [(restart, "side", None) for restart in ("Always", "Never")],
)
def test_only_job_and_init_containers_exit(restart: str, container: str, expected: float | None) -> None:
    """Long-running containers and sidecars keep running."""
    pod = make_pod(restartPolicy=restart, initContainers=[INIT, {**INIT, "name": "side", "restartPolicy": "Always"}])
    assert container_lifetime_s(pod, container, 2.0) == expected


@scene(run_with_hollow_nodes)
async def test_invalid_annotation_is_reported_in_pod_status(api: NodeApi) -> None:
    api.put("pods", make_pod("web", nodeName="hollow-1", annotations={"fake.argosy.dev/exit-after-s": "soon"}))
    await wait_until(lambda: meta.status(api.one("pods", "default/web") or {}).get("containerStatuses"))
    await wait_until(lambda: "'soon' is not a number" in str(api.one("pods", "default/web")))


@scene(run_with_hollow_nodes)
async def test_a_job_ends(api: NodeApi) -> None:
    api.put("pods", make_pod("sums", nodeName="hollow-2", restartPolicy="Never"))
    await wait_until(lambda: phase(api, "sums") == "Succeeded")


@scene(run_with_hollow_nodes)
async def test_no_driver_is_asked_to_attach_volumes_to_a_hollow_node(api: NodeApi) -> None:
    assert not any(storage.CONTROLLER_ATTACH_ANNOTATION in meta.annotations(node) for node in api.all("nodes"))
