"""Tests which pods count as a loss in a drain, which are those that `kubectl drain` refuses."""

import pytest

from argosy.deploy.nodes.evictions import describe_loss, describe_reboot_loss


@pytest.mark.parametrize(
    ("owner", "phase", "source", "said"),
    [
        ("", "Running", "configMap", "pod shop/p, which no controller replaces"),
        ("", "Pending", "emptyDir", "pod shop/p, which no controller replaces"),
        ("", "Succeeded", "emptyDir", ""),
        ("ReplicaSet", "Running", "emptyDir", "pod shop/p with the data in its emptyDir v"),
        ("ReplicaSet", "Running", "configMap", ""),
        ("DaemonSet", "Running", "emptyDir", ""),
    ],
)
def test_a_loss_is_an_unfinished_pod_without_a_controller_or_with_an_empty_dir(
    owner: str, phase: str, source: str, said: str
) -> None:
    about = {"name": "p", "namespace": "shop", "ownerReferences": [{"kind": owner, "controller": True}] * bool(owner)}
    pod = {"metadata": about, "spec": {"volumes": [{"name": "v", source: {}}]}, "status": {"phase": phase}}
    assert describe_loss(pod) == said


@pytest.mark.parametrize(
    ("policy", "medium", "said"),
    [("Always", "", ""), ("Never", "", "nor replaced"), ("Always", "Memory", "in memory")],
)
def test_a_reboot_loses_only_memory_and_pods_that_do_not_restart(policy: str, medium: str, said: str) -> None:
    spec = {"restartPolicy": policy, "volumes": [{"name": "v", "emptyDir": {"medium": medium}}]}
    loss = describe_reboot_loss({"metadata": {"name": "p", "namespace": "shop"}, "spec": spec})
    assert " ".join(loss.split()[-2:]) == said
