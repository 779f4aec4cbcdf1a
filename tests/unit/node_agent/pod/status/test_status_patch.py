"""Tests for computing the patch between two pod statuses."""

from argosy._kube.api_types import empty_values
from argosy._kube.objects import meta
from argosy.node_agent.pod.status.pod_status import build_pod_status
from argosy.node_agent.pod.status.status_patch import apply_status, status_patch
from argosy.node_agent.runtime.interface import ContainerState
from tests.unit.node_agent.node_world import make_pod, strategic_merge
from tests.unit.node_agent.pod.seen_pods import container, inputs, make_pod_state


def test_patch_gives_the_exact_status_and_is_then_empty() -> None:
    pod = make_pod()
    pod["metadata"]["uid"] = "u"
    theirs = {"type": "example.com/gate", "status": "True"}
    pod["status"]["conditions"] = [theirs]
    pod["status"]["podIPs"] = [{"ip": "1.1.1.1"}]
    pod["status"]["message"] = "old"
    pod["status"]["nominatedNodeName"] = "a"
    shown = make_pod_state(container("a", ContainerState.RUNNING))
    new = build_pod_status(pod, inputs(shown, ready={"a": True}, started={"a": True}))
    patch = status_patch(pod, new)
    assert patch is not None and patch["metadata"] == {"uid": "u"}
    patched = strategic_merge(pod, patch)
    assert theirs in patched["status"]["conditions"] and "message" not in patched["status"]
    assert "nominatedNodeName" not in patched["status"]
    assert patched["status"]["podIPs"] == [{"ip": "10.244.1.2"}]
    assert status_patch(patched, new) is None
    local = meta.status(apply_status(pod, new))
    assert {item["type"] for item in local["conditions"]} == {
        item["type"] for item in patched["status"]["conditions"]
    }


def test_the_nulls_that_the_api_server_adds_need_no_patch() -> None:
    ended = {"name": "a", "state": {"terminated": {"exitCode": 128}}, "lastState": {}}
    ended |= {"ready": False, "restartCount": 0, "image": "i", "imageID": ""}
    status = {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [ended]}
    stored = make_pod() | {"apiVersion": "v1", "kind": "Pod", "status": meta.copy(status)}
    assert empty_values.complete(stored) and stored["status"] != status
    assert status_patch(stored, status) is None
