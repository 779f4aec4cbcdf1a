"""Test deriving a pod's QoS class from its requests and limits."""

import pytest

from argosy._kube.objects.pod_qos import qos_class
from argosy._kube.objects.types import JsonObject
from tests.unit.node_agent.node_world import make_pod


def build_container(**lists: JsonObject) -> JsonObject:
    return {"name": "main", "image": "busybox:1", "resources": lists}


GUARANTEED_RESOURCES: JsonObject = {side: {"cpu": "1", "memory": "1Gi"} for side in ("limits", "requests")}


@pytest.mark.parametrize(
    ("containers", "wanted"),
    [
        ([build_container()], "BestEffort"),
        ([build_container(**GUARANTEED_RESOURCES)], "Guaranteed"),
        ([build_container(**GUARANTEED_RESOURCES), {"name": "b"}], "Burstable"),
        ([build_container(requests={"cpu": "1"})], "Burstable"),
        ([build_container(limits={"cpu": "1", "memory": "1Gi"}, requests={"cpu": "500m"})], "Burstable"),
    ],
)
def test_qos(containers: list[JsonObject], wanted: str) -> None:
    assert qos_class(make_pod(containers=containers)) == wanted
    assert qos_class({"spec": {"containers": containers, "resources": GUARANTEED_RESOURCES}}) == "Guaranteed"
