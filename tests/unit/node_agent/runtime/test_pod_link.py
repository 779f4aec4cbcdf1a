"""Tests for a pod's network interface as newer CNI plugins create it."""

import json
import os

import pytest

from argosy.node_agent.runtime import cni_results, pod_link
from tests.unit.argosy._servers.pod_network import site


@pytest.mark.root
@pytest.mark.skipif(os.geteuid() != 0, reason="needs network namespaces")
def test_pod_link_has_a_tx_queue_and_keeps_its_ipv6_address(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(cni_results, "RESULT_CACHE_DIR", str(tmp_path))
    with site.create_network() as made:
        pod = made.add_host(1, 1)
        pod.ip("link set eth0 txqueuelen 0")
        result = {"result": {"interfaces": [{"name": "cni0"}, {"name": "eth0", "sandbox": pod.path}]}}
        (tmp_path / "others-1-eth0").write_text(json.dumps(result))
        pod_link.set_pod_interface_options("1")
        assert "qlen" not in pod.ip("link show eth0")
        (tmp_path / "argosy-1-eth0").write_text(json.dumps(result))
        pod_link.set_pod_interface_options("1")
        assert "qlen 1000" in pod.ip("link show eth0")
        pod.ip("link set eth0 down")
        assert pod.ips[6] in pod.ip("addr show eth0")
