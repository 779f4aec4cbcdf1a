"""Tests for the swap that containers get under `LimitedSwap`."""

import pytest

from argosy.node_agent.pod.context import PodSettings
from argosy.node_agent.pod_spec import swap
from argosy.node_agent.runtime.cri_convert import resources_to_proto
from tests.unit.node_agent.node_world import make_pod

GIB = 1 << 30


def build_pod(request: str, limit: str = "", *, policy: str = "NotRequired", **spec) -> dict:
    resources = {name: {"memory": text} for name, text in (("requests", request), ("limits", limit)) if text}
    policies = [{"resourceName": "memory", "restartPolicy": policy}]
    return make_pod(containers=[{"name": "main", "resources": resources, "resizePolicy": policies}], **spec)


@pytest.mark.parametrize(
    ("pod", "swap_bytes", "expected"),
    [
        (build_pod("2Gi"), 4 * GIB, str(GIB)),
        (build_pod("2Gi", "3Gi"), 4 * GIB, str(GIB)),
        (build_pod("2Gi", "2048Mi"), 4 * GIB, "0"),
        (build_pod(""), 4 * GIB, "0"),
        (build_pod("9Gi"), 4 * GIB, "0"),
        (build_pod("2Gi", priority=2_000_000_000), 4 * GIB, "0"),
        (build_pod("2Gi"), 0, "0"),
        (build_pod("2Gi"), None, None),
    ],
)
def test_only_a_container_that_can_burst_gets_its_share(pod: dict, swap_bytes, expected) -> None:
    settings = PodSettings("node", (), memory_bytes=8 * GIB, swap_bytes=swap_bytes)
    resources = resources_to_proto(settings.container_resources(pod, pod["spec"]["containers"][0]))
    assert resources.unified.get("memory.swap.max") == expected


@pytest.mark.parametrize(
    ("old", "new", "policy", "expected"),
    [
        (("1Gi", "3Gi"), ("2Gi", "3Gi"), "NotRequired", True),
        (("1Gi", "3Gi"), ("3Gi", "3Gi"), "NotRequired", True),
        (("3Gi", "3Gi"), ("1Gi", "3Gi"), "NotRequired", True),
        (("1Gi", "3Gi"), ("2Gi", "3Gi"), "RestartContainer", False),
        (("1Gi", "3Gi"), ("1Gi", "4Gi"), "NotRequired", False),
        (("1Gi", "1Gi"), ("2Gi", "2Gi"), "NotRequired", False),
    ],
)
def test_a_swapping_containers_request_changes_only_with_a_restart(old, new, policy: str, expected: bool) -> None:
    assert swap.is_changed_in_place(build_pod(*new, policy=policy), build_pod(*old, policy=policy)) == expected
