"""What is planned for a pod whose sandbox has stopped before the kubelet observed that."""

from types import SimpleNamespace

import pytest

from argosy.node_agent.faults.planning import Planner

EFFECTS = [{"diskFull": {"volumePath": "/data"}}, {"cpuStress": {}}, {"httpAbort": {}}]


def plan(effect, cgroup_dirs, *, is_stopping):
    state = SimpleNamespace(
        ready_sandbox=SimpleNamespace(id="sandbox"),
        ips=["10.244.0.2"],
        running_containers=lambda: [SimpleNamespace(id="container", name="main")],
    )
    pod = {"metadata": {}, "spec": {"containers": [{"name": "main", "volumeMounts": [{"mountPath": "/data"}]}]}}
    worker = SimpleNamespace(uid="pod", pod=pod, is_stopping=is_stopping, observer=SimpleNamespace(last_state=state))
    planner = Planner(SimpleNamespace(cluster_domain="cluster.local"), lambda _uid: cgroup_dirs, has_other_cni=False)
    return planner.plan({"metadata": {"uid": "fault"}, "spec": {"target": {}, "effect": effect}}, worker, None)


@pytest.mark.parametrize("effect", EFFECTS)
def test_nothing_is_planned_once_the_containers_are_gone(effect, tmp_path):
    assert plan(effect, [str(tmp_path)], is_stopping=False) == []
    assert plan(effect, [], is_stopping=True) == []


@pytest.mark.parametrize("effect", EFFECTS)
def test_a_terminating_pod_keeps_its_faults_while_a_container_exists(effect, tmp_path):
    (tmp_path / "container").mkdir()
    assert len(plan(effect, [str(tmp_path)], is_stopping=True)) == 1
