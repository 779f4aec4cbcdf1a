"""Property tests: scale-up respects group maximums, and the pods it counts as helped really fit."""

import functools

from hypothesis import example, given
from hypothesis import strategies as st

from argosy.control_plane.autoscaler.node_config import NodeAutoscalerConfig
from argosy.control_plane.autoscaler.nodes.simulation import ClusterSimulation
from argosy.control_plane.autoscaler.nodes.up import scale_up
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from tests.unit.control_plane.autoscaler.nodes.down.test_scale_down_properties import CPUS
from tests.unit.control_plane.autoscaler.nodes_world import group, pod


@example(["300m", "300m", "300m", "400m", "3200m", "3400m"], [(4, 1, 3), (4, 1, 3)], 2)
@given(
    st.lists(CPUS, min_size=1, max_size=25),
    st.lists(st.tuples(st.integers(1, 4), st.integers(0, 6), st.integers(0, 6)), min_size=1, max_size=3),
    st.integers(0, 6),
)
def test_no_group_grows_above_its_maximum(cpus: list[str], sizes: list[tuple[int, int, int]], room: int) -> None:
    groups = {
        f"g{number}": group(f"g{number}", most=max(target, most), target=target, cpu=str(cpu))
        for number, (cpu, target, most) in enumerate(sizes)
    }
    candidates = [scale_up.ScaleUpCandidate(item, item.template, room) for item in groups.values()]
    infos = [PodInfo.from_pod(pod(f"p-{number}", cpu=cpu, owner="")) for number, cpu in enumerate(cpus)]
    plan = scale_up.plan_scale_up(infos, candidates, [], [], ClusterSimulation([], []), NodeAutoscalerConfig())
    for option in plan.options:
        chosen = option.group
        assert 1 <= option.node_count <= min(room, chosen.max_size - chosen.target_size)
        room_of_one = int(chosen.template["status"]["capacity"]["cpu"]) * 1000
        wanted = sorted((info.requests["cpu"] for info in option.pods), reverse=True)
        assert can_pack(wanted, [room_of_one] * option.node_count), "what is counted as helped fits on the new nodes"


def can_pack(wanted: list[int], rooms: list[int]) -> bool:
    """Return whether items of the `wanted` sizes can be packed into bins of the `rooms` sizes."""

    @functools.cache
    def rest(index: int, left: tuple[int, ...]) -> bool:
        return index == len(wanted) or any(
            rest(index + 1, tuple(sorted([*left[:at], room - wanted[index], *left[at + 1 :]])))
            for at, room in enumerate(left)
            if room >= wanted[index] and left.index(room) == at
        )

    return rest(0, tuple(rooms))
