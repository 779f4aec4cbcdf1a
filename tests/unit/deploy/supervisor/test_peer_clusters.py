"""Test how a supervisor writes the names of the nodes on its shared network."""

from __future__ import annotations

from pathlib import Path

import pytest

from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.supervisor import peer_clusters


def test_a_name_that_two_clusters_have_means_the_own_node() -> None:
    nodes = (NodeConfig("node-1", 1, 1, 1 << 30),)
    own, peer = ClusterConfig("a", nodes=nodes), ClusterConfig("b", nodes=nodes, lan="10.78.0.0/16")
    found = peer_clusters.list_node_addresses(own, [peer])
    assert (found["node-1"], found["node-1.b"]) == (("10.77.3.1",), ("10.78.3.1",))


def test_the_hosts_file_keeps_other_lines_and_loses_removed_nodes(tmp_path: Path) -> None:
    hosts = tmp_path / "etc/hosts"
    hosts.parent.mkdir()
    hosts.write_text("192.0.2.7 mine\n")
    peer_clusters.update_hosts_file(str(tmp_path), {"mine": ["10.78.3.1"], "other": ["10.78.3.2"]})
    assert hosts.read_text() == "192.0.2.7 mine\n10.78.3.2 other # shared network\n"
    peer_clusters.update_hosts_file(str(tmp_path), {})
    assert hosts.read_text() == "192.0.2.7 mine\n"


def test_a_symlink_in_a_node_is_not_followed(tmp_path: Path) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "outside").touch()
    (tmp_path / "etc/hosts").symlink_to(tmp_path / "outside")
    with pytest.raises(OSError, match="symbolic links"):
        peer_clusters.update_hosts_file(str(tmp_path), {"other": ["10.78.3.2"]})
