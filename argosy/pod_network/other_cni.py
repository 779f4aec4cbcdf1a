"""What a network plug-in that others install finds on a node, and what the Node tells of it."""

from __future__ import annotations

import contextlib
import gzip
import os
from collections.abc import Sequence
from typing import Final

from argosy.objects import conditions, meta
from argosy.objects.types import JsonObject

NOT_INSTALLED: Final = "NetworkPluginNotReady"
"""The runtime's reason, which the message of the condition Ready repeats."""
KERNEL_LACKS: Final = "argosy.dev/kernel-lacks"
"""An annotation of nodes that leave their network to others: keys of `FEATURES`, with commas."""
FEATURES: Final = {
    "VXLAN": ("CONFIG_VXLAN", "the tunnels of flannel, Cilium and calico-vxlan.yaml"),
    "IPIP": ("CONFIG_NET_IPIP", "the tunnel of calico.yaml; calico-vxlan.yaml does without"),
    "Geneve": ("CONFIG_GENEVE", "Cilium's tunnel-protocol geneve"),
    "WireGuard": ("CONFIG_WIREGUARD", "encryption by Calico, Cilium or flannel"),
    "IPVS": ("CONFIG_IP_VS", "kube-proxy's mode ipvs, and kube-router"),
    "ipset": ("CONFIG_IP_SET", "Calico's policies"),
    "br_netfilter": ("CONFIG_BRIDGE_NETFILTER", "flannel"),
    "BPF": ("CONFIG_NET_CLS_BPF", "Cilium, and calico-bpf.yaml"),
}
"""Of the kernel: its option, and what needs it."""


def is_awaited(node: JsonObject) -> bool:
    """Whether the node is not Ready because it has no CNI configuration."""
    ready = conditions.get(node, "Ready") or {}
    return ready.get("status") == "False" and NOT_INSTALLED in ready.get("message", "")


def lacked_by(node: JsonObject) -> list[str]:
    return [name for name in meta.annotations(node).get(KERNEL_LACKS, "").split(",") if name in FEATURES]


def kernel_lacks(paths: Sequence[str] = ()) -> list[str]:
    """By the kernel's configuration; nothing where that is not to be found.

    To try a feature would load its module, and some of those put a device into the machine's own network.
    """
    for path in paths or ("/proc/config.gz", f"/boot/config-{os.uname().release}"):
        with contextlib.suppress(OSError), (gzip.open if path.endswith(".gz") else open)(path, "rb") as file:
            present = {line.partition(b"=")[0].decode(errors="replace") for line in file if b"=" in line}
            return [name for name, (option, _) in FEATURES.items() if option not in present]
    return []


def described(name: str) -> str:
    option, use = FEATURES[name]
    return f"{name} ({option}), for {use}"
