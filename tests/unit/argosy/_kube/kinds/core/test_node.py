"""Test Node resource defaults and table columns."""

from tests.unit.argosy._kube.kinds.rules import kind_of, table_cells


def test_node_columns() -> None:
    obj = {
        "metadata": {"name": "n", "labels": {"node-role.kubernetes.io/control-plane": "", "kubernetes.io/role": "a"}},
        "spec": {"unschedulable": True},
        "status": {
            "conditions": [{"type": "Ready", "status": "Unknown"}],
            "addresses": [{"type": "InternalIP", "address": "10.0.0.1"}],
            "nodeInfo": {"kubeletVersion": "v1", "osImage": "Debian"},
        },
    }
    shown = table_cells("Node", obj)
    assert shown["Status"] == "NotReady,SchedulingDisabled"
    assert shown["Roles"] == "a,control-plane"
    assert (shown["Internal-IP"], shown["External-IP"]) == ("10.0.0.1", "<none>")
    assert (shown["OS-Image"], shown["Kernel-Version"]) == ("Debian", "<unknown>")
    assert table_cells("Node", {"metadata": {"name": "n"}})["Status"] == "Unknown"
    assert kind_of("Node").fields["spec.unschedulable"](obj) == "true"


def test_allocatable_defaults_to_capacity() -> None:
    obj = {"metadata": {"name": "n"}, "status": {"capacity": {"cpu": "4000m", "memory": "1024Mi"}}}
    kind_of("Node").default(obj)
    assert obj["status"]["allocatable"] == obj["status"]["capacity"] == {"cpu": "4", "memory": "1Gi"}
