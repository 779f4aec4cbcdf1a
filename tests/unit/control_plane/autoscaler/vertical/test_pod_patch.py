"""Tests for applying a recommendation to a new pod."""

from typing import Any

from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.vertical.pod_patch import build_admission_patch, build_resize_patch
from tests.unit.control_plane.autoscaler.vertical_world import autoscaler

RECOMMENDED = {"containerRecommendations": [{"containerName": "app", "target": {"cpu": "200m", "memory": "300"}}]}


def pod(**resources: Any) -> JsonObject:
    containers = [{"name": "side"}, {"name": "app", "resources": resources}]
    return {"metadata": {"name": "p", "labels": {"app": "web"}}, "spec": {"containers": containers}}


def test_a_new_pod_gets_requests_and_limits_in_proportion() -> None:
    item = {**autoscaler("Initial"), "status": {"recommendation": RECOMMENDED}}
    note, change = build_admission_patch(pod(requests={"cpu": "100m"}, limits={"cpu": "150m"}), item)
    assert change == {
        "op": "add",
        "path": "/spec/containers/1/resources",
        "value": {"requests": {"cpu": "200m", "memory": "300"}, "limits": {"cpu": "300m"}},
    }
    assert note["path"] == "/metadata/annotations"
    assert note["value"]["vpaUpdates"] == (
        "Pod resources updated by web: container 1: cpu request, memory request, cpu limit"
    )
    assert (
        build_admission_patch(pod(), {**item, "spec": {**item["spec"], "updatePolicy": {"updateMode": "Off"}}}) == []
    )


def test_requests_only_leaves_limits_alone() -> None:
    policy = {"containerPolicies": [{"containerName": "*", "controlledValues": "RequestsOnly"}]}
    item = {**autoscaler(resourcePolicy=policy), "status": {"recommendation": RECOMMENDED}}
    change = build_admission_patch(pod(limits={"cpu": "150m"}), item)[-1]
    assert change["value"] == {"limits": {"cpu": "150m"}, "requests": {"cpu": "150m", "memory": "300"}}


def test_the_patch_changes_what_is_recommended_and_nothing_else() -> None:
    item = {**autoscaler("InPlaceOrRecreate"), "status": {"recommendation": RECOMMENDED}}
    made = pod(requests={"cpu": "100m"}, limits={"cpu": "150m"})
    change = build_resize_patch(made, item, ())
    assert change is not None
    assert change["spec"]["containers"] == [
        {"name": "app", "resources": {"requests": {"cpu": "200m", "memory": "300"}, "limits": {"cpu": "300m"}}}
    ]
    assert build_resize_patch(made, autoscaler("InPlaceOrRecreate"), ()) is None
