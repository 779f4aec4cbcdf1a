"""Test how a cluster on this machine is found through its Unix sockets."""

import json
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from argosy._base import well_known
from argosy._kube.objects.errors import ApiError
from argosy._sdk import connection as connecting
from argosy._sdk.client import Client
from argosy._sdk.config.server import Impersonation, ServerConfig, UserConfig


def test_a_cluster_of_this_machine_is_reached_by_its_sockets(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(well_known, "RUN_ROOT", str(tmp_path))
    monkeypatch.setattr(well_known, "STATE_ROOT", str(tmp_path / "state"))
    (tmp_path / "mine").mkdir()
    for name in ("api.sock", "api-2.sock", "control.sock"):
        (tmp_path / "mine" / name).touch()
    sockets = [f"unix:{tmp_path}/mine/api-2.sock", f"unix:{tmp_path}/mine/api.sock"]
    own = ServerConfig("https://127.0.0.1:6443", UserConfig(certificate=b"c", key=b"k"), cluster_name="argosy-mine")
    access = connecting.socket_access(own)
    assert (list(access.addresses), access.tls.server_name) == (sockets, "localhost")
    for change in (
        {"cluster_name": "argosy-other"},
        {"url": "https://10.0.0.1:6443"},
        {"user": UserConfig(token="t")},
        {"impersonation": Impersonation("jane")},
    ):
        assert connecting.socket_access(replace(own, **change)) is None
    pki = tmp_path / "state" / "mine" / "pki"
    pki.mkdir(parents=True)
    for name in ("ca.crt", "admin.crt", "admin.key"):
        (pki / name).write_text(name)
    access = connecting.local_cluster_access("mine")
    assert (list(access.addresses), access.tls.key) == (sockets, b"admin.key")
    with pytest.raises(ApiError, match="cluster 'other' is not running on this machine") as caught:
        Client.from_cluster("other")
    assert caught.value.code == 503


def test_names_of_contexts() -> None:
    assert [well_known.context_name(name) for name in ("argosy", "x")] == ["argosy", "argosy-x"]
    assert [well_known.cluster_name_from_context(name) for name in ("argosy", "argosy-x", "kind-x")] == [
        "argosy",
        "x",
        "",
    ]


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the state directory of the running cluster `mine`."""
    for name in ("RUN_ROOT", "STATE_ROOT"):
        monkeypatch.setattr(well_known, name, str(tmp_path))
    (tmp_path / "mine/pki").mkdir(parents=True)
    for name in ("api.sock", "pki/ca.crt", "pki/admin.crt", "pki/admin.key"):
        (tmp_path / "mine" / name).write_text(name)
    return tmp_path / "mine"


@pytest.mark.parametrize(
    ("listening", "host"), [("", "127.0.0.1"), ("::", "127.0.0.1"), ("::1", "[::1]"), ("127.0.0.2", "127.0.0.2")]
)
def test_a_forked_process_uses_the_https_port_of_a_local_cluster(
    state: Path, monkeypatch: pytest.MonkeyPatch, listening: str, host: str
) -> None:
    monkeypatch.setattr("argosy._sdk.client.is_grpc_usable", lambda: False)
    (state / "cluster.json").write_text(json.dumps({"listen_address": listening, "port": 1}))
    client = Client.from_cluster("mine")
    assert (client.server, client.transport) == (f"https://{host}:1", "rest")


def test_sockets_are_not_used_with_a_token_file_or_without_permission(
    state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    user = UserConfig(certificate=b"c", key=b"k")
    own = ServerConfig("https://127.0.0.1:6443", user, server_name="api.test", cluster_name="argosy-mine")
    assert connecting.socket_access(own).tls.server_name == "api.test"
    assert connecting.socket_access(replace(own, user=replace(user, token_file="token"))) is None
    monkeypatch.setattr(well_known, "api_sockets", Mock(side_effect=PermissionError))
    assert connecting.socket_access(own) is None


def test_a_client_from_a_kubeconfig_never_uses_a_service_account(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "absent"))
    with pytest.raises(ValueError, match="absent; set KUBECONFIG"):
        Client.from_kubeconfig()
