"""Property tests: scale-down respects group minimums and removes only nodes whose pods fit elsewhere."""

from functools import partial
from operator import eq

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from argosy.control_plane.autoscaler.node_config import Settings
from argosy.control_plane.autoscaler.nodes.cluster_state import GroupState
from argosy.control_plane.autoscaler.nodes.down import scale_down
from argosy.control_plane.autoscaler.nodes.down.drain import Budgets
from argosy.control_plane.autoscaler.nodes.down.scale_down import Going, Waiting
from argosy.control_plane.autoscaler.nodes.simulation import Simulation
from argosy.control_plane.autoscaler.nodes.totals import Totals
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.objects.types import JsonObject
from tests.unit.control_plane.autoscaler.nodes_world import group, node, pod

pytest.importorskip("numpy")
CPUS = st.integers(1, 40).map(lambda tenths: f"{tenths}00m")


@example([["1600m"], ["100m", "500m"], ["100m", "1800m"], ["100m", "2400m"]], 0, 0)
@given(
    st.lists(st.lists(CPUS, max_size=5), min_size=1, max_size=7),
    st.integers(0, 7),
    st.integers(0, 3),
)
def test_pods_of_removed_nodes_fit_on_the_remaining_nodes(use: list[list[str]], least: int, going: int) -> None:
    """Each node has 4 CPUs. Any set of nodes removed together must leave room for all their pods."""
    nodes = [node(f"n-{number}", cpu="4") for number in range(len(use))]
    pods_on: dict[str, list[JsonObject]] = {}
    for number, cpus in enumerate(use):
        name = f"n-{number}"
        fitting = Simulation([nodes[number]], [])
        pods_on[name] = []
        for index, cpu in enumerate(cpus):
            made = pod(f"p-{number}-{index}", cpu=cpu)
            if fitting.place(PodInfo.of(made)):
                pods_on[name].append({**made, "spec": {**made["spec"], "nodeName": name}})
    placed = [(PodInfo.of(item), name) for name, items in pods_on.items() for item in items]
    options = Settings(scale_down_unneeded_time=0, max_drain_parallelism=3)
    state = GroupState(group("g", min(least, len(nodes)), 9, len(nodes)), settings=options, ready=nodes)
    waiting = Waiting(options)
    verdict = scale_down.judge({"g": state}, pods_on, Budgets([]), Simulation(nodes, placed), options, 0.0)
    waiting.look(verdict.unneeded, 0.0)
    batches = waiting.due(verdict, {"g": state}, Going(min(going, 3), going), Totals(options, "", nodes), 0.0)
    due = [item for batch in batches for item in batch]

    assert len(nodes) - len(due) >= state.group.min_size
    assert sum(not item.move.empty for item in due) <= 3 - min(going, 3)
    gone = {item.name for item in due}
    left = Simulation(
        [item for item in nodes if item["metadata"]["name"] not in gone],
        [(info, name) for info, name in placed if name not in gone],
    )
    moved = [
        PodInfo.of({**made, "spec": {key: value for key, value in made["spec"].items() if key != "nodeName"}})
        for item in due
        for made in item.move.pods
    ]
    stay = [item["metadata"]["name"] for item in nodes if item["metadata"]["name"] not in gone]
    assert have_places(sorted(moved, key=lambda info: -info.requests["cpu"]), left, stay)


def have_places(pods: list[PodInfo], simulation: Simulation, nodes: list[str]) -> bool:
    """Return whether any placement of all the pods on these nodes exists."""
    if not pods:
        return True
    for name in nodes:
        if simulation.place(pods[0], partial(eq, name)):
            if have_places(pods[1:], simulation, nodes):
                return True
            simulation.take(pods[0])
    return False
