"""Tests for the node's CNI configuration and the addresses it assigns."""

import json
import os
from pathlib import Path

import pytest

from argosy.node_agent.network import cni


def test_cni_configuration(tmp_path: Path) -> None:
    content = cni.build_conflist(["10.244.1.0/24"], "/run/x", 1400)
    bridge, portmap, _ = content["plugins"]
    assert bridge["ipam"]["ranges"] == [[{"subnet": "10.244.1.0/24"}]] and bridge["mtu"] == 1400
    assert bridge["forceAddress"], "a node's range may change while its bridge is there"
    assert portmap["capabilities"] == {"portMappings": True}
    assert cni.write_conflist(str(tmp_path), content) and not cni.write_conflist(str(tmp_path), content)
    assert json.loads((tmp_path / cni.CONFLIST_FILE_NAME).read_text()) == content
    with pytest.raises(ValueError, match="bits"):
        cni.build_conflist(["10.244.1.1/24"], "", 0)


def test_addresses_are_held_in_files_until_they_are_freed(tmp_path: Path) -> None:
    folder = tmp_path / "argosy"
    folder.mkdir()
    (folder / "10.244.1.2").write_text("alive\r\neth0")
    (folder / "10.244.1.3").write_text("dead\r\neth0")
    (folder / "last_reserved_ip.0").write_text("10.244.1.3")
    assert cni.read_ip_leases(str(tmp_path)) == {"10.244.1.2": "alive", "10.244.1.3": "dead"}
    cni.release_ip_lease(str(tmp_path), "10.244.1.3")
    cni.release_ip_lease(str(tmp_path), "10.244.1.3")
    assert sorted(os.listdir(folder)) == ["10.244.1.2", "last_reserved_ip.0"]
    assert cni.read_ip_leases(str(tmp_path / "none")) == {}
