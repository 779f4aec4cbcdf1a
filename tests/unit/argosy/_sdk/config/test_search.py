"""Test that the server and user are found by kubectl's rules, and that unusable settings are named."""

import json
import os
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

from argosy._sdk.config import search
from argosy._sdk.config.search import find_server
from argosy._sdk.config.server import Impersonation, UserConfig
from tests.unit.argosy._sdk.kubeconfigs import encoded, kubeconfig, write

PLUGIN = {"apiVersion": "client.authentication.k8s.io/v1", "command": "bin/login"}


def test_the_first_file_to_define_a_name_wins_and_paths_are_relative_to_it(tmp_path: Path) -> None:
    first = {"current-context": "x", "users": [{"name": "u", "user": {"tokenFile": "token"}}]}
    second = kubeconfig({"certificate-authority": "ca"}, {"token": "loses"}, namespace="team")
    paths = [write(tmp_path / "a", first), "", "absent", write(tmp_path / "b", {**second, "current-context": "y"})]
    (tmp_path / "a" / "token").write_text("t")
    (tmp_path / "b" / "ca").write_text("authority")
    (tmp_path / "empty").touch()
    found = find_server("", "", {"KUBECONFIG": os.pathsep.join([str(tmp_path / "empty"), *paths])})
    assert (found.url, found.ca, found.namespace) == ("https://api.test:6443", b"authority", "team")
    assert found.user == UserConfig(token_file=str(tmp_path / "a" / "token"))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_written_on_windows_is_read(tmp_path: Path, encoding: str) -> None:
    path = Path(write(tmp_path, kubeconfig()))
    path.write_bytes((path.read_text() + "\r\n").encode(encoding))
    assert find_server(str(path), "", {}).port == 6443


@pytest.mark.parametrize(
    ("cluster", "url", "token"),
    [
        ({"server": "https://[fd00::1]/k8s/one/"}, "https://[fd00::1]/k8s/one", "t"),
        ({"server": "api.test:443", "insecure-skip-tls-verify": True}, "https://api.test:443", "t"),
        ({"server": "localhost:8001"}, "http://localhost:8001", ""),
    ],
)
def test_credentials_are_used_only_with_tls(tmp_path: Path, cluster: dict, url: str, token: str) -> None:
    user = {"token": "t", "as": "jane", "as-groups": ["g"], "as-user-extra": {"a/b": ["c"]}}
    found = find_server(write(tmp_path, kubeconfig(cluster, user)), "", {})
    assert (found.url, found.user.token) == (url, token)
    assert found.impersonation == Impersonation("jane", "", ["g"], {"a/b": ["c"]})


def test_a_plugin_is_found_beside_the_file_and_yields_to_other_credentials(tmp_path: Path) -> None:
    def plugin_of(user: dict):
        return find_server(write(tmp_path, kubeconfig(user=user)), "", {}).user.exec

    assert plugin_of({"exec": PLUGIN}).command == str(tmp_path / "bin/login")
    assert plugin_of({"exec": {**PLUGIN, "command": "aws"}}).command == "aws"
    assert plugin_of({"exec": PLUGIN, "token": "t"}) is None


def test_a_pod_uses_its_service_account_unless_it_has_a_kubeconfig(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(search, "SERVICE_ACCOUNT_DIR", str(tmp_path))
    with pytest.raises(ValueError, match=r"no cluster is configured.*this is not a pod"):
        find_server("", "", {"HOME": str(tmp_path)})
    pod = {"HOME": str(tmp_path), "KUBERNETES_SERVICE_HOST": "fd00::1", "KUBERNETES_SERVICE_PORT": "443"}
    with pytest.raises(ValueError, match="automountServiceAccountToken"):
        find_server("", "", pod)
    for name in ("token", "ca.crt", "namespace"):
        (tmp_path / name).write_text(name)
    found = find_server("", "", pod)
    assert (found.url, found.ca, found.namespace) == ("https://[fd00::1]:443", b"ca.crt", "namespace")
    assert found.user.token_file == str(tmp_path / "token")
    assert find_server("", "", {**pod, "KUBECONFIG": write(tmp_path, kubeconfig())}).host == "api.test"


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ([], "is not a kubeconfig file"),
        ({}, "no current context"),
        ({**kubeconfig(), "current-context": "z"}, r"context 'z' not found \(defined: x\)"),
        ({**kubeconfig(), "clusters": None}, "cluster 'c' not found"),
        ({**kubeconfig(), "users": "u"}, "users must be a list"),
        (kubeconfig({"server": "https://api.test:port"}), "is not an https URL"),
        (kubeconfig({"server": ""}), "is not an https URL"),
        (kubeconfig({"insecure-skip-tls-verify": "false"}), "must be true or false"),
        (kubeconfig({"insecure-skip-tls-verify": True, "certificate-authority-data": encoded(b"a")}), "combined"),
        (kubeconfig(user={"client-certificate-data": "%"}), "client-certificate-data is not valid base64"),
        (kubeconfig(user={"client-certificate": "absent"}), "client-certificate: "),
        (kubeconfig(user={"client-certificate-data": encoded(b"c")}), "needs client-key"),
        (kubeconfig(user={"tokenFile": "absent"}), "tokenFile: "),
        (kubeconfig(user={"token": "t", "username": "u"}), "cannot be combined"),
        (kubeconfig(user={"as-groups": ["g"]}), "the user to impersonate"),
        (kubeconfig(user={"auth-provider": {"name": "gcp"}}), "auth-provider 'gcp' is not supported"),
        (kubeconfig(user={"exec": {"command": "x"}}), "apiVersion '' is not supported"),
        (kubeconfig(user={"exec": {**PLUGIN, "args": "a b"}}), "args must be a list"),
    ],
)
def test_unusable_settings_are_rejected_with_their_file(tmp_path: Path, content: object, message: str) -> None:
    path = write(tmp_path, content)
    with pytest.raises(ValueError, match=message) as caught:
        find_server(path, "", {})
    assert path in str(caught.value)


def test_a_missing_or_malformed_file_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "torn").write_text("a: [")
    for name in ("absent", "torn"):
        with pytest.raises(ValueError, match="cannot read"):
            find_server(str(tmp_path / name), "", {})


@pytest.mark.parametrize("encode", [dict, json.dumps, yaml.safe_dump, lambda content: json.dumps(content).encode()])
def test_a_kubeconfig_in_memory(encode: Callable) -> None:
    config = search.resolve_source(encode(kubeconfig(user={"token": "t"})), "", {"HTTPS_PROXY": "proxy.test"})
    assert (config.url, config.user.token, config.proxy_url) == ("https://api.test:6443", "t", "http://proxy.test")


@pytest.mark.parametrize("content", [{}, b"", "token: [secret\n", "secret\n"])
def test_an_unusable_kubeconfig_in_memory_is_neither_quoted_nor_replaced_by_the_default(content: object) -> None:
    with pytest.raises(ValueError, match=r"^the given kubeconfig(?!.*secret)"):
        search.resolve_source(content, "", {})


def test_an_undefined_user_has_no_credentials() -> None:
    assert search.resolve_source({**kubeconfig(), "users": []}, "", {}).user == UserConfig()


@pytest.fixture
def pod(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """Return the environment of a pod that has a token, but no kubeconfig and no file with its namespace."""
    monkeypatch.setattr(search, "SERVICE_ACCOUNT_DIR", str(tmp_path))
    (tmp_path / "token").write_text("t")
    return {"HOME": str(tmp_path), "KUBERNETES_SERVICE_HOST": "api.test", "KUBERNETES_SERVICE_PORT": "443"}


def test_a_service_account_needs_both_variables_and_no_request_for_a_context(pod: dict[str, str]) -> None:
    assert [search.resolve_source("", "", pod | more).namespace for more in ({}, {"POD_NAMESPACE": "a"})] == [
        "default",
        "a",
    ]
    for name in ("KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"):
        with pytest.raises(ValueError, match="this is not a pod"):
            find_server("", "", pod | {name: ""})
    for context, in_cluster in (("x", True), ("", False)):
        with pytest.raises(ValueError, match=r"no cluster is configured.*config; set KUBECONFIG"):
            search.resolve_source(None, context, pod, in_cluster=in_cluster)


@pytest.mark.parametrize(
    ("content", "context", "message"),
    [
        ({}, "x", r"context 'x' not found \(defined: none\)"),
        ({"current-context": "y"}, "", "context 'y' not found"),
        ({"users": [{"name": "u"}]}, "", "no current context"),
    ],
)
def test_only_an_empty_kubeconfig_yields_to_the_service_account(
    pod: dict[str, str], tmp_path: Path, content: dict, context: str, message: str
) -> None:
    assert find_server("", "", pod | {"KUBECONFIG": write(tmp_path, {})}).url == "https://api.test:443"
    with pytest.raises(ValueError, match=message):
        find_server("", context, pod | {"KUBECONFIG": write(tmp_path, content)})


@pytest.mark.parametrize("name", ["~/kubeconfig", "|"])
def test_a_string_on_one_line_is_a_path_unless_it_starts_like_json(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    Path("|").symlink_to(write(tmp_path, kubeconfig({"server": "https://api.test:1"})))
    assert search.resolve_source(name, "", {"HTTPS_PROXY": "http://proxy.test:1"}).port == 1


def test_an_error_lists_only_the_names_of_its_own_section() -> None:
    with pytest.raises(ValueError, match=r"cluster 'other' not found \(defined: c\)"):
        search.resolve_source(kubeconfig() | {"contexts": [{"name": "x", "context": {"cluster": "other"}}]}, "", {})
