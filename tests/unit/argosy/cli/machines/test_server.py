"""Test `argosy server` on a machine that already has a control plane."""

from typing import Any

import pytest

from argosy.cli.machines import join, server
from argosy.deploy.join import cluster_info
from argosy.deploy.spec.cluster import ClusterConfig

EXISTING_CONFIG = ClusterConfig("unit", stores=1, port=6443, address="192.0.2.10")


@pytest.mark.parametrize(
    ("asked", "said"),
    [
        ({"advertise_address": "192.0.2.11"}, "--advertise-address 192.0.2.10, not 192.0.2.11"),
        ({"etcd_servers": "http://192.0.2.9:2379"}, "--etcd-servers .built-in., not http://192.0.2.9:2379"),
        ({"upstream_timing": True}, "a different --upstream-timing setting"),
        ({"stores": 3}, "--stores 1, not 3"),
        ({"port": 7443}, "--port 6443, not 7443"),
    ],
)
def test_changing_an_immutable_setting_is_rejected(asked: dict[str, Any], said: str) -> None:
    server._check_same(EXISTING_CONFIG, server.ServerOptions(advertise_address="192.0.2.10", stores=1, port=6443))
    with pytest.raises(ValueError, match=f"already exists with {said};"):
        server._check_same(EXISTING_CONFIG, server.ServerOptions(**asked))


@pytest.mark.parametrize(("of_cluster", "of_node"), [(False, False), (True, False), (False, True)])
def test_a_joining_node_gets_upstream_timing_from_its_cluster_or_its_flag(*, of_cluster: bool, of_node: bool) -> None:
    info = cluster_info.ClusterInfo("", "", (), "", "", "", upstream_timing=of_cluster)
    published = cluster_info.build_config_map(info)
    own = ClusterConfig("a", upstream_timing=of_node)
    joined = join._member_config(own, cluster_info.parse_config_map(published))
    assert joined.upstream_timing == (of_cluster or of_node)
