"""Tests for matching registry credentials to images."""

import base64
import json

import pytest

from argosy.node_agent.pod.images import keyring
from argosy.node_agent.pod.images.keyring import Credential
from argosy.node_agent.runtime.interface import RegistryAuth


@pytest.mark.parametrize(
    ("place", "reference", "fits"),
    [
        ("127.0.0.*:5000", "127.0.0.1:5000/a:1", True),
        ("127.0.0.*:5000", "127.0.0.1:5001/a:1", False),
        ("*.example.com", "a.example.com/x", True),
        ("*.example.com", "a.b.example.com/x", False),
        ("*.example.com", "example.com/x", False),
        ("https://reg.example.com/v2/", "reg.example.com/a:1", True),
        ("reg.example.com/team", "reg.example.com/team/a:1", True),
        ("reg.example.com/team", "reg.example.com/other/a:1", False),
        ("reg[12].example.com", "reg2.example.com/a", True),
        ("reg[^12].example.com", "reg2.example.com/a", False),
        ("https://index.docker.io/v1/", "busybox", True),
        ("docker.io", "docker.io/me/app:1", True),
        ("localhost:5000", "localhost:5000/a/b", True),
    ],
)
def test_credentials_are_matched_to_images(place: str, reference: str, fits: bool) -> None:
    """This follows upstream's `URLsMatch` and `BasicDockerKeyring` (pkg/credentialprovider/keyring.go)."""
    auths = base64.b64encode(json.dumps({place: {"username": "u"}}).encode()).decode()
    listed = keyring.parse_pull_secret({"metadata": {"name": "s"}, "data": {".dockercfg": auths}})
    assert bool(keyring.match_credentials(listed, reference)) is fits


def test_the_longest_path_is_tried_first() -> None:
    names = ["quay.io", "quay.io/coreos/etcd", "quay.io/coreos", "gcr.io"]
    listed = [(name, Credential(RegistryAuth(name))) for name in names]
    found = keyring.match_credentials(listed, "quay.io/coreos/etcd:v3")
    assert [item.auth.username for item in found] == ["quay.io/coreos/etcd", "quay.io/coreos", "quay.io"]


def test_credentials_of_a_secret() -> None:
    config = b'{"auths": {"https://reg.example.com/v2/": {"auth": "dTpw"}, "other.io": {"username": "x"}}}'
    listed = keyring.parse_pull_secret(
        {"metadata": {}, "data": {".dockerconfigjson": base64.b64encode(config).decode()}}
    )
    (found,) = keyring.match_credentials(listed, "reg.example.com/a:1")
    assert (found.auth.username, found.auth.password) == ("u", "p")
    assert found.auth.server == "", "containerd would hold it against a mirror's host"
    assert keyring.match_credentials(listed, "busybox:1") == []


def _with_auth(auth: str) -> list[tuple[str, Credential]]:
    config = json.dumps({"auths": {"reg.example.com": {"auth": auth}}}).encode()
    return keyring.parse_pull_secret(
        {"metadata": {}, "data": {".dockerconfigjson": base64.b64encode(config).decode()}}
    )


@pytest.mark.parametrize("password", ["p", "pw", "p:w"])
def test_auth_is_taken_with_padding_and_without(password: str) -> None:
    padded = base64.b64encode(f"u:{password}".encode()).decode()
    for auth in (padded, padded.rstrip("="), padded + "\n"):
        assert _with_auth(auth)[0][1].auth == RegistryAuth("u", password, "", "")


def test_auth_without_a_colon_is_refused() -> None:
    with pytest.raises(ValueError, match=r"base64\(username:password\)"):
        _with_auth("dXNlcg==")
