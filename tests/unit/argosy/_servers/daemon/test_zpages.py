"""Tests for the forms of /flagz and /statusz."""

import json
from types import SimpleNamespace

import pytest

from argosy._servers.daemon.zpages import ZPages
from tests.support.clock import ManualClock

FLAGS = SimpleNamespace(max_pods=5, manifest_url_header=("Authorization:secret",))
PAGES = ZPages("kubelet", FLAGS, ManualClock(), ("/healthz",))


def test_flags_are_served_as_an_object_without_credentials() -> None:
    assert json.loads(PAGES.serve("/flagz", "application/json;g=config.k8s.io;v=v1beta1;as=Flagz").body) == {
        "kind": "Flagz",
        "apiVersion": "config.k8s.io/v1beta1",
        "metadata": {"name": "kubelet"},
        "flags": {"manifest-url-header": "CLASSIFIED", "max-pods": "5"},
    }


@pytest.mark.parametrize(
    ("accept", "code", "part"),
    [
        ("", 200, b"Up: 0 hr 00 min 00 sec"),
        ("application/json, */*", 200, b"Paths: /flagz /healthz"),
        ("text/plain;q=0.5, application/yaml;g=config.k8s.io;v=v1alpha1;as=Statusz", 200, b"kind: Statusz"),
        ("application/json", 406, b"NotAcceptable"),
        ("application/json;g=config.k8s.io;v=v1beta1;as=Flagz", 406, b"NotAcceptable"),
    ],
)
def test_the_accept_header_selects_the_form(accept: str, code: int, part: bytes) -> None:
    response = PAGES.serve("/statusz", accept)
    assert response.code == code
    assert part in response.body


def test_each_page_needs_its_gate(emulate) -> None:
    emulate("1.35", "ComponentStatusz=true")
    assert [PAGES.serve(path, "").code for path in ("/statusz", "/flagz", "/other")] == [200, 404, 404]
