"""Tests that a node's pod network adapts to the node's network interface."""

import json
from dataclasses import replace

import pytest

from argosy._base.well_known import VXLAN_DEVICE
from argosy.node_agent.hollow.hollow_agent import build_hollow_config
from argosy.node_agent.network import cni
from argosy.node_agent.network.node_network import CniNetwork
from tests.unit.node_agent.proxy.conftest import NODE_IP, lan, run_in_namespace

__all__ = ["lan"]


def config_in(folder):
    return replace(
        build_hollow_config("n", "127.0.0.1"), cni_conf_dir=str(folder), cni_data_dir=str(folder / "leases")
    )


def test_other_users_cannot_lock_the_leases(tmp_path) -> None:
    """Older plugins make their lock file world-readable, and whoever locks it blocks every pod from starting."""
    (tmp_path / "leases").mkdir(0o755)
    CniNetwork(config_in(tmp_path)).configure(["10.244.1.0/24"])
    assert (tmp_path / "leases").stat().st_mode & 0o777 == 0o700


@pytest.mark.root
def test_pods_get_the_mtu_of_the_nodes_link_unless_a_flag_says_another(lan, tmp_path) -> None:
    def mtu(address: str, flag: int = 0) -> int | None:
        config = replace(config_in(tmp_path), node_ip=address, pod_mtu=flag)
        run_in_namespace(lan.node, lambda: CniNetwork(config).configure(["10.244.1.0/24"]))
        return json.loads((tmp_path / cni.CONFLIST_FILE_NAME).read_text())["plugins"][0].get("mtu")

    lan.run("ip", "link", "set", "lan", "mtu", "1460")
    assert (mtu(NODE_IP), mtu(NODE_IP, 1400)) == (1460, 1400)
    assert (mtu("127.0.0.1"), mtu("192.0.2.1")) == (None, None)


@pytest.mark.root
def test_new_pods_leave_room_for_the_tunnel_while_there_is_one(lan, tmp_path) -> None:
    config = replace(config_in(tmp_path), node_ip=NODE_IP)
    network = CniNetwork(config)

    def mtu(step) -> int:
        run_in_namespace(lan.node, step)
        return json.loads((tmp_path / cni.CONFLIST_FILE_NAME).read_text())["plugins"][0]["mtu"]

    assert mtu(lambda: network.configure(["10.244.1.0/24"])) == 1500
    lan.run("ip", "link", "add", VXLAN_DEVICE, "type", "bridge")
    assert mtu(network.sync_tunnel_mtu) == 1450
    lan.run("ip", "link", "del", VXLAN_DEVICE)
    assert mtu(network.sync_tunnel_mtu) == 1500
    assert mtu(lambda: CniNetwork(replace(config, tunnel_expected=True)).configure(["10.244.1.0/24"])) == 1450
