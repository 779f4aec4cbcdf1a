# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test Service defaults, validation and table columns, and which allocations an update keeps."""

import pytest

from argosy._kube.kinds import KINDS
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import create_errors, kind_of, prepare_for_create, table_cells, update_errors


def test_service_defaults() -> None:
    spec = prepare_for_create("Service", {"spec": {"ports": [{"port": 80}], "selector": {"a": "b"}}})["spec"]
    assert spec["type"] == "ClusterIP"
    assert spec["sessionAffinity"] == "None"
    assert spec["internalTrafficPolicy"] == "Cluster"
    assert "externalTrafficPolicy" not in spec
    assert spec["ports"] == [{"port": 80, "protocol": "TCP", "targetPort": 80}]
    node_port = prepare_for_create(
        "Service", {"spec": {"type": "NodePort", "sessionAffinity": "ClientIP", "ports": [{"port": 80}]}}
    )
    assert node_port["spec"]["externalTrafficPolicy"] == "Cluster"
    assert node_port["spec"]["sessionAffinityConfig"] == {"clientIP": {"timeoutSeconds": 10800}}


@pytest.mark.parametrize(
    ("spec", "failure"),
    [
        ({}, "spec.ports: Required value"),
        ({"ports": [{"port": 0}]}, "spec.ports[0].port: Invalid value: 0: must be between 1 and 65535, inclusive"),
        ({"ports": [{"port": 1}, {"port": 2, "name": "a"}]}, "spec.ports[0].name: Required value"),
        (
            {"ports": [{"port": 1, "name": "a"}, {"port": 2, "name": "a"}]},
            'spec.ports[1].name: Duplicate value: "a"',
        ),
        (
            {"ports": [{"port": 1, "name": "a"}, {"port": 1, "name": "b"}]},
            'spec.ports[1]: Duplicate value: {"port":1,"protocol":"TCP"}',
        ),
        (
            {"ports": [{"port": 1, "nodePort": 30000}]},
            "spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'",
        ),
        (
            {"ports": [{"port": 1, "protocol": "QUIC"}]},
            'spec.ports[0].protocol: Unsupported value: "QUIC": supported values: "SCTP", "TCP", "UDP"',
        ),
        (
            {"type": "Magic", "ports": [{"port": 1}]},
            'spec.type: Unsupported value: "Magic": supported values: "ClusterIP", "ExternalName", "LoadBalancer", '
            '"NodePort"',
        ),
        ({"type": "ExternalName"}, "spec.externalName: Required value"),
        (
            {"type": "NodePort", "clusterIP": "None", "ports": [{"port": 1}]},
            "spec.clusterIPs[0]: Invalid value: \"None\": may not be set to 'None' for NodePort services",
        ),
    ],
)  # fmt: skip
def test_service_rules(spec: JsonObject, failure: str) -> None:
    assert failure in create_errors("Service", {"spec": spec})


def test_update_keeps_allocated_service_fields() -> None:
    old = {
        "spec": {
            "type": "NodePort", "clusterIP": "10.96.0.9", "clusterIPs": ["10.96.0.9"], "ipFamilies": ["IPv4"],
            "ports": [{"port": 80, "protocol": "TCP", "nodePort": 30001}],
        }
    }  # fmt: skip
    new: JsonObject = {"spec": {"type": "NodePort", "ports": [{"port": 80, "protocol": "TCP"}]}}
    kind_of("Service").prepare_update(new, old)
    assert new["spec"] == old["spec"]
    assert update_errors("Service", new, old) == []
    moved = meta.copy_object(new)
    moved["spec"]["clusterIP"], moved["spec"]["clusterIPs"] = "10.96.0.10", ["10.96.0.10"]
    assert update_errors("Service", moved, old) == [
        'spec.clusterIPs[0]: Invalid value: ["10.96.0.10"]: may not change once set'
    ]


@pytest.mark.parametrize(
    ("spec", "status", "expected"),
    [
        ({"type": "ClusterIP", "clusterIPs": ["10.0.0.1"]}, {}, ("10.0.0.1", "<none>", "<none>")),
        (
            {"type": "NodePort", "clusterIP": "10.0.0.1", "ports": [{"port": 80, "nodePort": 30000, "protocol": "TCP"}]},
            {},
            ("10.0.0.1", "<none>", "80:30000/TCP"),
        ),
        ({"type": "LoadBalancer"}, {}, ("<none>", "<pending>", "<none>")),
        (
            {"type": "LoadBalancer", "ports": [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}]},
            {"loadBalancer": {"ingress": [{"ip": "1.2.3.4"}]}},
            ("<none>", "1.2.3.4", "53/UDP,53/TCP"),
        ),
        ({"type": "ExternalName", "externalName": "a.b"}, {}, ("<none>", "a.b", "<none>")),
    ],
)  # fmt: skip
def test_service_columns(spec: JsonObject, status: JsonObject, expected: tuple[str, ...]) -> None:
    shown = table_cells("Service", {"metadata": {"name": "s"}, "spec": spec, "status": status})
    assert (shown["Cluster-IP"], shown["External-IP"], shown["Port(s)"]) == expected


def test_update_keeps_node_ports_by_port_name() -> None:
    kind = KINDS.get_by_resource("", "services")
    assert kind is not None
    before, after = (
        {"metadata": {"name": "a"}, "spec": {"type": "NodePort", "ports": [{"port": port, **more}]}}
        for port, more in ((80, {"nodePort": 30001}), (81, {}))
    )
    kind.prepare_update(after, before)
    assert after["spec"]["ports"] == [{"port": 81, "nodePort": 30001}]
