"""Tests for building a container's environment from all its sources."""

import asyncio
import base64

import pytest

from argosy._kube.objects.types import JsonObject
from argosy._kube.variables import expand_variables
from argosy.node_agent.pod_spec.environment import (
    ContainerConfigError,
    PodRuntimeInfo,
    build_environment,
    service_variables,
)
from tests.unit.node_agent.node_world import make_pod

SURROUNDINGS = PodRuntimeInfo(("10.244.1.2",), ("10.77.3.1",), {"cpu": "4", "memory": "8Gi"}, ())


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        ("a $(X) b", "a 1 b"),
        ("$(UNKNOWN)", "$(UNKNOWN)"),
        ("$$(X)", "$(X)"),
        ("$X $", "$X $"),
        ("$(X", "$(X"),
        ("$$", "$"),
        ("$(X)$(Y)", "12"),
    ],
)
def test_expansion(given: str, wanted: str) -> None:
    assert expand_variables(given, {"X": "1", "Y": "2"}) == wanted


def variables(container: JsonObject, objects: dict[tuple[str, str], JsonObject], **more: object) -> dict[str, str]:
    async def lookup(kind: str, namespace: str, name: str) -> JsonObject | None:
        assert namespace == "default"
        return objects.get((kind, name))

    pod = make_pod(containers=[container], **more)
    services = [
        {"metadata": {"name": "kubernetes", "namespace": "default"},
         "spec": {"clusterIP": "10.96.0.1", "ports": [{"name": "https", "port": 443}]}},
        {"metadata": {"name": "my-db", "namespace": "default"},
         "spec": {"clusterIP": "10.96.0.9", "ports": [{"port": 5432, "protocol": "TCP"}]}},
        {"metadata": {"name": "headless", "namespace": "default"},
         "spec": {"clusterIP": "None", "ports": [{"port": 1}]}},
        {"metadata": {"name": "elsewhere", "namespace": "other"},
         "spec": {"clusterIP": "10.96.0.8", "ports": [{"port": 1}]}},
    ]  # fmt: skip
    around = PodRuntimeInfo(SURROUNDINGS.pod_ips, SURROUNDINGS.host_ips, SURROUNDINGS.allocatable, services)
    return dict(asyncio.run(build_environment(pod, pod["spec"]["containers"][0], around, lookup)))


def test_variables_from_everywhere() -> None:
    container = {
        "name": "main",
        "resources": {"limits": {"cpu": "1500m"}},
        "envFrom": [
            {"prefix": "P_", "configMapRef": {"name": "cfg"}},
            {"secretRef": {"name": "no", "optional": True}},
        ],
        "env": [
            {"name": "PLAIN", "value": "x-$(P_a)-$(MY_DB_SERVICE_PORT)"},
            {"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}},
            {"name": "CPU", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu"}}},
            {"name": "MEMORY", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Gi"}}},
            {"name": "SECRET", "valueFrom": {"secretKeyRef": {"name": "key", "key": "k"}}},
            {"name": "ABSENT", "valueFrom": {"secretKeyRef": {"name": "key", "key": "no", "optional": True}}},
        ],
    }
    objects = {
        ("configmaps", "cfg"): {"metadata": {"name": "cfg"}, "data": {"a": "1", "bad=key": "2"}},
        ("secrets", "key"): {"metadata": {"name": "key"}, "data": {"k": base64.b64encode(b"s").decode()}},
    }
    found = variables(container, objects)
    assert found["P_a"] == "1" and "P_bad=key" not in found
    assert found["PLAIN"] == "x-1-5432"
    assert (found["NODE"], found["CPU"], found["MEMORY"], found["SECRET"]) == ("node-1", "2", "8", "s")
    assert "ABSENT" not in found
    assert found["KUBERNETES_SERVICE_PORT_HTTPS"] == "443"
    assert found["MY_DB_PORT_5432_TCP_ADDR"] == "10.96.0.9" and found["MY_DB_PORT"] == "tcp://10.96.0.9:5432"
    assert not any(name.startswith(("HEADLESS", "ELSEWHERE")) for name in found)


def test_service_links_can_be_turned_off_but_for_the_api() -> None:
    found = variables({"name": "main"}, {}, enableServiceLinks=False)
    assert "KUBERNETES_SERVICE_HOST" in found and "MY_DB_SERVICE_HOST" not in found


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ({"configMapKeyRef": {"name": "no", "key": "k"}}, 'configmap "no" not found'),
        ({"secretKeyRef": {"name": "no", "key": "k"}}, 'secret "no" not found'),
        ({"configMapKeyRef": {"name": "cfg", "key": "z"}}, "couldn't find key z in ConfigMap default/cfg"),
        (
            {"fileKeyRef": {"volumeName": "v", "path": "x", "key": "K"}},
            'environment variable key "K" not found in file "v/x"',
        ),
        ({"other": {}}, "env valueFrom is not supported: other"),
        ({"fieldRef": {"fieldPath": "spec.secret"}}, "unsupported fieldPath: spec.secret"),
    ],
)
def test_unresolvable_variable_raises_a_config_error(source: JsonObject, message: str) -> None:
    objects = {("configmaps", "cfg"): {"metadata": {"name": "cfg"}, "data": {}}}
    with pytest.raises(ContainerConfigError) as caught:
        variables({"name": "main", "env": [{"name": "A", "valueFrom": source}]}, objects)
    assert str(caught.value) == message


def test_ipv6_services_are_bracketed() -> None:
    service = {"metadata": {"name": "six"}, "spec": {"clusterIP": "fd00::1", "ports": [{"port": 80}]}}
    assert service_variables([service])["SIX_PORT"] == "tcp://[fd00::1]:80"


def test_binary_data_of_a_config_map_gives_no_variables() -> None:
    objects = {("configmaps", "cfg"): {"metadata": {"name": "cfg"}, "data": {"a": "1"}, "binaryData": {"b": "AAE="}}}
    found = variables({"name": "main", "envFrom": [{"configMapRef": {"name": "cfg"}}]}, objects)
    assert "a" in found and "b" not in found
    variable = {"name": "B", "valueFrom": {"configMapKeyRef": {"name": "cfg", "key": "b"}}}
    with pytest.raises(ContainerConfigError, match="couldn't find key b"):
        variables({"name": "main", "env": [variable]}, objects)


@pytest.mark.parametrize("order", [1, -1])
def test_a_service_named_kubernetes_in_the_pods_namespace_hides_the_default_one(order: int) -> None:
    services = [
        {"metadata": {"name": "kubernetes", "namespace": space}, "spec": {"clusterIP": ip, "ports": [{"port": port}]}}
        for space, ip, port in (("default", "10.96.0.1", 443), ("own", "10.96.0.7", 80))
    ]

    async def lookup(*_key: str) -> None:
        return None

    pod = {"metadata": {"namespace": "own"}, "spec": {}}
    found = dict(asyncio.run(build_environment(pod, {}, PodRuntimeInfo((), (), {}, services[::order]), lookup)))
    assert found["KUBERNETES_SERVICE_HOST"] == "10.96.0.7"
    assert "KUBERNETES_PORT_443_TCP" not in found
