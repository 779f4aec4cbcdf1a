"""Test that the host's kubeconfig takes an address as Docker and shells pass it."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from argosy._base.well_known import cluster_name_from_context
from argosy.deploy.container.kubeconfig import build_host_kubeconfig, parse_address


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("127.0.0.1:6443", "127.0.0.1:6443"),
        ("0.0.0.0:32768\r\n[::]:32768\r\n", "127.0.0.1:32768"),
        ("0.0.0.0:32768 :::32768", "127.0.0.1:32768"),
        (":::32768", "[::1]:32768"),
        ("7443", "127.0.0.1:7443"),
        ("https://Docker:7443/", "Docker:7443"),
    ],
)
def test_addresses(text: str, address: str) -> None:
    assert parse_address(text) == address


@pytest.mark.parametrize("text", ["", " \n", "docker", "host:0", "host:65536", "a/b:1", "user@host:1"])
def test_a_bad_address_says_what_to_pass(text: str) -> None:
    with pytest.raises(ValueError, match=r"docker (port|run)"):
        parse_address(text)


def test_it_fits_the_certificate_and_is_not_taken_for_a_cluster_of_the_host(tmp_path: Path) -> None:
    for name in ("ca.crt", "admin.crt", "admin.key"):
        (tmp_path / name).touch()
    layout = SimpleNamespace(name="argosy", pki_dir=tmp_path)
    [remote] = build_host_kubeconfig(layout, "docker:1")["clusters"]
    assert remote["cluster"]["tls-server-name"] == "localhost"
    assert cluster_name_from_context(remote["name"]) == ""
