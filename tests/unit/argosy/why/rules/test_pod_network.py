"""Nodes that wait for a network plug-in, and plug-ins that do not come up."""

from __future__ import annotations

from argosy.pod_network.condition import BLOCKED, with_fix
from argosy.pod_network.other_cni import KERNEL_LACKS
from tests.unit.argosy.why.objects import condition, crashing, ended, node, pod, told, waiting

AGENT = {"hostNetwork": True, "volumes": [{"name": "cni", "hostPath": {"path": "/etc/cni/net.d"}}]}


def bare() -> dict:
    ready = condition("Ready", "False", message="NetworkReady=false reason:NetworkPluginNotReady")
    return node(metadata={"annotations": {KERNEL_LACKS: "IPIP,Geneve"}}, status={"conditions": [ready]})


def test_pod_waiting_for_cni_blames_the_missing_or_crashing_plugin() -> None:
    held = pod(state=waiting("ContainerCreating"))
    (finding,) = told(held, bare()).findings
    assert "no CNI plugin has written a configuration to /etc/cni/net.d" in finding.cause
    (finding,) = told(held, bare(), pod("flannel", crashing(1), spec=AGENT)).findings
    assert finding.command == "argosy why pod/flannel -n shop"


def test_crashing_cni_pod_lists_missing_kernel_features() -> None:
    (finding,) = told(pod("flannel", crashing(1), spec=AGENT), bare()).findings
    assert "crashes" in finding.cause and "its node's kernel lacks IPIP, Geneve" in finding.evidence


def test_cni_mode_that_the_kernel_lacks_is_named() -> None:
    def cause(mode: str) -> str:
        asking = {"env": [{"name": "CALICO_IPV4POOL_IPIP", "value": mode}]}
        return told(pod("calico", crashing(1), container=asking, spec=AGENT), bare()).findings[0].cause

    assert cause("Always") == "it enables IPIP, which its node's kernel does not support"
    assert "crashes" in cause("Never")


def test_a_capability_that_the_machine_lacks_is_not_blamed_on_the_command() -> None:
    refused = waiting(
        "CrashLoopBackOff", lastState=ended(128, "StartError", message="capset: Operation not permitted")
    )
    (finding,) = told(pod("cilium", refused, spec=AGENT), bare()).findings
    assert "lacks a capability that the container adds" in finding.advice


def test_a_node_that_blocks_its_pods_is_the_cause_for_itself_and_for_them() -> None:
    message = with_fix("IPv4 forwarding is off", "sysctl -w net.ipv4.ip_forward=1")
    unavailable = condition("NetworkUnavailable", "True", reason=BLOCKED, message=message)
    blocked = node(status={"conditions": [condition("Ready", "True"), unavailable]})
    for explanation in (told(blocked), told(pod(), blocked), told(pod(state=crashing(1)), blocked)):
        finding = explanation.findings[0]
        assert (finding.evidence, finding.command) == (("IPv4 forwarding is off",), "sysctl -w net.ipv4.ip_forward=1")
    assert len(told(blocked).findings) == 1
    assert not told(pod(spec={"hostNetwork": True}), blocked).findings
