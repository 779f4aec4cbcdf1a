"""Tests for pods that the kubelet rejects although the scheduler chose its node."""

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.hollow.hollow_agent import HollowFacts
from argosy.node_agent.pod.admission import check_admission
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE, World, make_pod, run_on_node


def container_with_resources(**lists: JsonObject) -> JsonObject:
    return {"name": "main", "image": "busybox:1", "resources": lists}


def test_admission() -> None:
    ported = make_pod(containers=[{"name": "main", "ports": [{"containerPort": 80, "hostPort": 80}]}])
    full = {"cpu": "1", "memory": "1Gi", "pods": "2", "ephemeral-storage": "1Gi"}
    assert check_admission(ported, [], full, None) is None
    assert (check_admission(ported, [ported], full, None) or ("",))[0] == "NodePorts"
    assert (check_admission(make_pod(), [make_pod("a"), make_pod("b")], full, None) or ("",))[0] == "OutOfpods"
    gpu = make_pod(containers=[container_with_resources(limits={"example.com/gpu": "1"})])
    assert check_admission(gpu, [gpu], full, None) is None, "a resource of the whole cluster"
    node = {"metadata": {"name": "n", "labels": {"disk": "hdd"}}, "status": {"allocatable": {"example.com/gpu": "1"}}}
    assert check_admission(gpu, [], full, node) is None, "somebody told the node of one"
    assert (check_admission(gpu, [gpu], full, node) or ("",))[0] == "OutOfexample.com/gpu"
    assert check_admission(make_pod(nodeSelector={"disk": "ssd"}), [], full, node) == (
        "NodeAffinity", "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
    )  # fmt: skip
    required = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "ssd", "operator": "Exists"}]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
    assert (check_admission(make_pod(affinity=affinity), [], full, node) or ("",))[0] == "NodeAffinity"
    tainted = {"metadata": {"name": "n"}, "spec": {"taints": [{"key": "k", "effect": "NoExecute"}]}}
    assert (check_admission(make_pod(), [], full, tainted) or ("",))[0] == "TaintToleration"
    assert check_admission(make_pod(tolerations=[{"key": "k", "operator": "Exists"}]), [], full, tainted) is None
    assert (check_admission(make_pod(os={"name": "windows"}), [], full, None) or ("",))[0] == "PodOSNotSupported"
    strict = make_pod(securityContext={"supplementalGroupsPolicy": "Strict"})
    assert (check_admission(strict, [], full, None) or ("",))[0] == "SupplementalGroupsPolicyNotSupported"


def test_zero_request_fits_an_overcommitted_node() -> None:
    large = make_pod("large", containers=[container_with_resources(requests={"cpu": "2"})])
    modest = make_pod(containers=[container_with_resources(requests={"cpu": "0", "memory": "1Mi"})])
    assert check_admission(modest, [large], {"cpu": "1", "memory": "1Gi"}, None) is None


def test_a_pod_labelled_for_another_system_is_refused() -> None:
    pod = make_pod()
    pod["metadata"]["labels"] = {"kubernetes.io/os": "windows"}
    assert (check_admission(pod, [], {}, None) or ("",))[0] == "PodOSSelectorNodeLabelDoesNotMatch"


CONFINED = {"appArmorProfile": {"type": "RuntimeDefault"}}
ANNOTATION = "container.apparmor.security.beta.kubernetes.io/main"


@pytest.mark.parametrize(
    ("spec", "is_refused"),
    [
        ({"securityContext": CONFINED}, True),
        ({"containers": [{**container_with_resources(), "securityContext": CONFINED}]}, True),
        ({"annotations": {ANNOTATION: "localhost/mine"}}, True),
        ({"annotations": {ANNOTATION: "unconfined"}}, False),
        ({"securityContext": {"appArmorProfile": {"type": "Unconfined"}}}, False),
    ],
)
@scene(run_on_node)
async def test_a_node_without_apparmor_refuses_pods_that_ask_for_it(
    world: World, *, spec: JsonObject, is_refused: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    await world.stop()
    monkeypatch.setattr(HollowFacts, "has_apparmor", lambda _self: False)
    world.start()
    world.api.put("pods", make_pod(**spec))
    await world.wait_until(lambda: world.status("default/web")["phase"] != "Pending")
    refusal = "Pod was rejected: Cannot enforce AppArmor: AppArmor is not enabled on the host"
    status = world.status("default/web")
    assert (status.get("reason"), status.get("message")) == (("AppArmor", refusal) if is_refused else (None, None))


@scene(run_on_node)
async def test_stale_node_labels_do_not_reject_a_pod(world: World) -> None:
    assert world.agent is not None
    stale = world.agent.registration.cached_node()
    setattr(world.agent.registration, "cached_node", lambda: stale)  # noqa: B010
    world.api.change("nodes", NODE, {"metadata": {"labels": {"disk": "ssd"}}})
    world.api.put("pods", make_pod(nodeSelector={"disk": "ssd"}))
    await world.wait_for_ready("default/web")


@scene(run_on_node)
async def test_rejected_pod_keeps_its_qos_class_and_is_deleted_after_a_restart(world: World) -> None:
    pod = make_pod(containers=[container_with_resources(requests={"cpu": "1000000000000"})])
    world.api.put("pods", {**pod, "status": {"phase": "Pending", "qosClass": "Burstable"}})
    await world.wait_until(lambda: world.status("default/web").get("reason") == "OutOfcpu")
    assert world.status("default/web")["qosClass"] == "Burstable"
    await world.stop()
    world.api.put("pods", make_pod("unjudged", nodeSelector={"disk": "ssd"}))
    await world.delete("web")
    await world.delete("unjudged")
    world.start()
    await world.wait_until(lambda: not world.api.all("pods"), limit_s=5)
