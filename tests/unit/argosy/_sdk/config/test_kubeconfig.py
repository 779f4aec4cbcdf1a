"""Tests the less common settings of a kubeconfig, and that credentials stay out of logs."""

import json
import sys
from pathlib import Path

import pytest

from argosy import ApiError
from argosy._sdk import connection
from argosy._sdk.config import exec_plugin
from argosy._sdk.config.credentials import Credential, CredentialSource
from argosy._sdk.config.kubeconfig import EXEC_EXTENSION, EXEC_VERSIONS
from argosy._sdk.config.search import resolve_source
from argosy._sdk.config.server import Impersonation, ServerConfig, UserConfig
from argosy._sdk.transport.http_rules import common_headers
from argosy._sdk.transport.tls import build_context
from tests.support.clock import ManualClock
from tests.support.scene import real_time, scene
from tests.unit.argosy._sdk.kubeconfigs import encoded, kubeconfig

PLUGIN = {"apiVersion": EXEC_VERSIONS[0], "command": "./absent"}
CERTIFICATE = {"client-certificate-data": encoded(b"c"), "client-key-data": encoded(b"k")}


def resolve(cluster: dict | None = None, user: dict | None = None) -> ServerConfig:
    return resolve_source(kubeconfig(cluster, user), "", {})


@pytest.mark.parametrize(
    ("cluster", "user", "message"),
    [
        ({"server": []}, {}, "server must be a string"),
        ({"server": "https://a:0"}, {}, "not an https URL"),
        ({"certificate-authority-data": "YQ==!"}, {}, "not valid base64"),
        ({"proxy-url": "http://a:b"}, {}, "proxy-url of cluster c is not"),
        ({"proxy-url": "http://a:0"}, {}, "proxy-url of cluster c is not"),
        ({}, {"token": "a", "password": "b"}, "cannot be combined"),
        ({}, {"as-uid": "1"}, "need `as`"),
        ({}, {"as-user-extra": {"a": []}}, "need `as`"),
        ({}, {"auth-provider": {"name": "oidc"}}, "not supported"),
        ({}, {"auth-provider": {"name": "gcp", "config": {"id-token": "a"}}}, "not supported"),
        ({}, {"auth-provider": {"name": "openstack", "config": {"id-token": "a"}}}, "not supported"),
        ({}, {"exec": PLUGIN | {"command": ""}}, "command is required"),
        ({}, {"exec": PLUGIN | {"interactiveMode": "Often"}}, "is not one of"),
        ({}, {"exec": PLUGIN | {"env": [{"value": "a"}]}}, "needs a name"),
    ],
)
def test_an_invalid_setting_is_named(cluster: dict, user: dict, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        resolve(cluster, user)


@pytest.mark.parametrize(
    ("cluster", "user", "port"),
    [
        ({}, {}, 80),
        ({"insecure-skip-tls-verify": True}, {}, 443),
        ({"certificate-authority-data": "YQ=="}, {}, 443),
        ({}, CERTIFICATE, 443),
    ],
)
def test_any_tls_setting_implies_https(cluster: dict, user: dict, port: int) -> None:
    assert resolve(cluster | {"server": "api.test"}, user).port == port


def test_a_plugin_gets_the_clusters_ca_and_its_own_extension() -> None:
    extensions = [{"name": name, "extension": name} for name in (EXEC_EXTENSION, "a", "z")]
    cluster = {"server": "https://a:1", "certificate-authority-data": "YQ=="}
    plugin = resolve(
        cluster | {"extensions": extensions}, {"exec": PLUGIN | {"provideClusterInfo": True, "args": [True, None]}}
    ).user.exec
    assert (plugin.cluster, plugin.args) == (cluster | {"config": EXEC_EXTENSION}, ["true", ""])
    assert [resolve({}, {"exec": PLUGIN} | other).user.exec for other in (CERTIFICATE, {"username": "a"})] == [
        None,
        None,
    ]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"interactiveMode": "Always"}, "not a terminal"),
        ({"command": "/"}, "cannot be run"),
        ({"command": "sleep", "args": [60]}, "did not finish"),
    ],
)
@scene(real_time)
async def test_a_plugin_that_cannot_work_is_explained(*, settings: dict, message: str, monkeypatch) -> None:
    monkeypatch.setattr(exec_plugin, "TIMEOUT_S", 0.01)
    monkeypatch.setattr(sys, "stdin", None)
    with pytest.raises(ApiError, match=message):
        await exec_plugin.run(resolve({}, {"exec": PLUGIN | settings}).user.exec)


@pytest.mark.parametrize(
    ("user", "header"),
    [
        ({"username": "a"}, "Basic YTo="),
        ({"auth-provider": {"name": "oidc", "config": {"id-token": "a"}}}, "Bearer a"),
    ],
)
@scene(real_time)
async def test_older_kinds_of_credentials_work(*, user: dict, header: str) -> None:
    assert (await CredentialSource(resolve({}, user).user, ManualClock()).current()).authorization == header


@scene(real_time)
async def test_a_token_file_is_cached_for_ten_seconds(*, tmp_path: Path) -> None:
    clock = ManualClock()
    source = CredentialSource(UserConfig(token_file=str(tmp_path / "token")), clock)
    for passed_s, written, used in [(0, "a", "a"), (9.5, "b", "a"), (0.5, "c", "c"), (11, "d", "d")]:
        clock.time_s += passed_s
        (tmp_path / "token").write_text(written)
        assert (source.cached() is None) == (written == used)
        assert (await source.current()).authorization == f"Bearer {used}"


def test_no_repr_shows_a_secret() -> None:
    plugin = resolve({}, {"exec": PLUGIN | {"env": [{"name": "A", "value": "hidden"}]}})
    user = UserConfig("hidden", key=b"hidden", password="hidden")
    assert "hidden" not in repr(
        [plugin, user, Credential("hidden", b"", b"hidden"), exec_plugin.PluginResult("hidden", b"", b"hidden", 0)]
    )


def test_a_broken_client_certificate_is_an_authentication_error() -> None:
    with pytest.raises(ApiError, match="not a matching pair") as caught:
        build_context(resolve({"insecure-skip-tls-verify": True}), Credential("", b"c", b"k"))
    assert caught.value.code == 401


def test_arguments_override_only_their_part_of_an_impersonation() -> None:
    source = kubeconfig({}, {"as": "ann", "as-uid": "1", "as-groups": ["dev"]}, namespace="shop")
    assert connection.server_config(source, "", "", "bob", ()).impersonation == Impersonation("bob", "1", ["dev"])
    config = connection.server_config(source, "", "mine", "", "ops")
    assert (config.impersonation, config.namespace) == (Impersonation("ann", "1", ["ops"]), "mine")
    with pytest.raises(ValueError, match="needs as_user"):
        connection.server_config(kubeconfig(), "", "", "", ["ops"])


@pytest.mark.parametrize(
    ("program", "name"),
    [("/a/my tool.py", "mytool"), ("Tool.py", "Tool"), ("/a/package/__main__.py", "package"), ("-", "python")],
)
def test_the_user_agent_names_the_program(program: str, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", [program, "argument"])
    assert connection.default_user_agent() == f"{name} argosy-python"


def test_only_remote_responses_are_compressed() -> None:
    configs = [
        ServerConfig("https://api.test"),
        ServerConfig("https://localhost"),
        resolve({"disable-compression": True}),
    ]
    assert [dict(common_headers(each, ""))["Accept-Encoding"] for each in configs] == ["gzip", "identity", "identity"]


@pytest.mark.parametrize("users", [1, ["ann"]])
def test_a_section_must_be_a_list_of_entries(users: object) -> None:
    with pytest.raises(ValueError, match="users must be a list of named entries"):
        resolve_source(kubeconfig() | {"users": users}, "", {})


@pytest.mark.parametrize(
    ("printed", "message"),
    [
        ({"status": {"clientCertificateData": "a"}}, "together with its key"),
        ({"status": {"token": "a", "clientKeyData": "a"}}, "together with its key"),
        ({"status": {}, "apiVersion": EXEC_VERSIONS[1]}, "printed apiVersion"),
        ({}, "with a status"),
    ],
)
@scene(real_time)
async def test_an_incomplete_credential_is_rejected(*, printed: dict, message: str) -> None:
    plugin = PLUGIN | {"command": "echo", "args": [json.dumps({"apiVersion": EXEC_VERSIONS[0]} | printed)]}
    with pytest.raises(ApiError, match=message):
        await exec_plugin.run(resolve({}, {"exec": plugin}).user.exec)


@pytest.mark.parametrize(
    ("host", "no_proxy", "is_proxied"),
    [
        ("a.test", "a.test", False),
        ("a.test:8443", "a.test:443", True),
        ("10.96.0.1", "10.96.0.9/12", False),
        ("[fd00::1]", "[fd00::1]", False),
        ("b.a.test", "a.test", False),
    ],
)
def test_the_environments_proxy_applies_to_a_kubeconfig_in_memory(host: str, no_proxy: str, is_proxied: bool) -> None:
    source = json.dumps(kubeconfig({"server": f"https://{host}"}))
    assert (
        bool(resolve_source(source, "", {"HTTPS_PROXY": "proxy.test:1", "no_proxy": no_proxy}).proxy_url)
        == is_proxied
    )
