"""Test that a request which must go straight to a pod gets the port that its Service or route would choose."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods import probe_target
from argosy.deploy.faults.pods.probe_entries import read_ingress
from argosy.deploy.faults.pods.probe_request import parse_request

METADATA = {"name": "web", "namespace": "shop"}
PORTS = [{"name": "metrics", "port": 90, "targetPort": 9090}, {"name": "web", "port": 81, "targetPort": "http"}]
SERVICE = {"metadata": METADATA, "spec": {"clusterIP": "10.96.0.9", "selector": {"app": "web"}, "ports": PORTS}}
RULE = {"host": "shop.test", "http": {"paths": [{"backend": {"service": {"name": "web", "port": {"name": "web"}}}}]}}
INGRESS = {
    "metadata": METADATA,
    "spec": {"rules": [RULE], "tls": [{}]},
    "status": {"loadBalancer": {"ingress": [{"ip": "10.77.0.9"}]}},
}


def find(monkeypatch: pytest.MonkeyPatch, target: str, label: str = "web") -> tuple[str, str, int]:
    pod = {
        "metadata": {**METADATA, "labels": {"app": label}},
        "spec": {"containers": [{"ports": [{"containerPort": 9090}, {"name": "http", "containerPort": 8080}]}]},
        "status": {"podIP": "10.244.0.9"},
    }
    objects = {"pods": pod, "services": SERVICE, "ingresses": INGRESS}
    client = SimpleNamespace(
        **{key: SimpleNamespace(get=AsyncMock(return_value=one)) for key, one in objects.items()}
    )
    monkeypatch.setattr(probe_target, "list_entries", AsyncMock(return_value=list(read_ingress(INGRESS))))
    request = replace(parse_request(target), pod="shop/web")
    found = asyncio.run(probe_target.find_destination(client, None, request, "shop"))
    return found.url.geturl(), found.address, found.port


@pytest.mark.parametrize(
    ("target", "url", "port"),
    [
        ("service/web:81/items", "http://web:81/items", 8080),
        ("service/web:90/items", "http://web:90/items", 9090),
        ("ingress/web/items", "http://shop.test/items", 8080),
    ],
)
def test_it_keeps_its_host_and_path(monkeypatch: pytest.MonkeyPatch, target: str, url: str, port: int) -> None:
    assert find(monkeypatch, target) == (url, "10.244.0.9", port)


def test_it_is_not_sent_to_a_pod_of_another_service(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(FaultError, match="does not lead to a port of pod shop/web"):
        find(monkeypatch, "service/web:81/items", label="other")
