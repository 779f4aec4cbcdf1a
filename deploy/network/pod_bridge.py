"""Sets up a node's pod bridge so that traffic between its pods passes through the node's IP rules.

Bridged packets bypass those rules, so NetworkPolicies would not apply within a node and Service replies would come
from the wrong address. br_netfilter fixes that, but for every bridge on the host, including libvirt's and Docker's.
Instead, such packets are readdressed to the bridge itself, so that they are routed like all others.
"""

import contextlib
import json
from collections.abc import Sequence
from typing import Final

from argosy._base.ip_families import IPV6, first_in_family, ip_family
from argosy._base.well_known import POD_BRIDGE
from argosy._servers.pod_network.fixed_tables import BR_NETFILTER_SYSCTL, BRIDGE_TABLE, bridge_table
from argosy.deploy.linux import netns

BRIDGE_MAC: Final = "02:00:0a:f4:00:01"
BR_NETFILTER_IPV6_SYSCTL: Final = "/proc/sys/net/bridge/bridge-nf-call-ip6tables"
KERNEL_UNSUPPORTED_MESSAGE: Final = (
    "network policies and Services would not work between pods on the same node: this kernel lacks nftables' "
    "bridge family (CONFIG_NF_TABLES_BRIDGE), and the br_netfilter module is missing or disabled "
    "(net.bridge.bridge-nf-call-iptables); your distribution's standard kernel has both"
)


def check_kernel_support() -> None:
    """Check that the kernel supports the pod bridge's packet rules, by trying them in a temporary network namespace.

    Raises CommandError naming what the kernel lacks.
    """
    _apply(["unshare", "--net", "--"], ["10.0.0.0/8"], BRIDGE_MAC)


def ensure_pod_bridge(path: str, pods: Sequence[str]) -> None:
    """Create a node's pod bridge and its packet rules if they are missing. Raises CommandError.

    `path` is the node's network namespace, or empty for this process's own. `pods` holds the pod CIDRs.
    """
    inside = ["nsenter", f"--net={path}", "--"] if path else []
    with contextlib.suppress(netns.CommandError):
        netns.run_command([*inside, "ip", "link", "add", POD_BRIDGE, "address", BRIDGE_MAC, "type", "bridge"])
    (link,) = json.loads(netns.run_command([*inside, "ip", "-j", "link", "show", POD_BRIDGE]))
    if first_in_family(pods, IPV6):
        # Duplicate address detection would delay the first pod, and pods must not advertise routes.
        own = {f"ipv6/conf/{POD_BRIDGE}/{name}": "0" for name in ("disable_ipv6", "accept_dad", "accept_ra")}
        netns.set_sysctls(path or "/proc/self/ns/net", own)
    _apply(inside, pods, link["address"])


def check_no_foreign_bridge() -> None:
    """Raise CommandError if the host has a pod bridge that is not Argosy's, which a node would delete."""
    for link in json.loads(netns.run_command(["ip", "-j", "link", "show"])):
        if link["ifname"] == POD_BRIDGE and link.get("address") != BRIDGE_MAC:
            raise netns.CommandError(
                f"this machine has a network device {POD_BRIDGE} that Argosy did not make; remove it, or the cluster "
                "that it belongs to"
            )


def is_left_over() -> bool:
    """Return whether the host has a pod bridge that Argosy made, and that no pod is attached to."""
    links = json.loads(netns.run_command(["ip", "-j", "link", "show"]))
    is_own = any(link["ifname"] == POD_BRIDGE and link.get("address") == BRIDGE_MAC for link in links)
    return is_own and all(link.get("master") != POD_BRIDGE for link in links)


def _apply(inside: list[str], pods: Sequence[str], address: str) -> None:
    try:
        netns.run_command([*inside, "nft", "-f", "-"], stdin=bridge_table(pods, address).replace_script)
    except netns.CommandError as error:
        _load_br_netfilter()
        switches = [BR_NETFILTER_IPV6_SYSCTL if ip_family(cidr) == IPV6 else BR_NETFILTER_SYSCTL for cidr in pods]
        if not all(_is_on(inside, switch) for switch in switches):
            raise netns.CommandError(f"{KERNEL_UNSUPPORTED_MESSAGE} ({error})") from None


def _load_br_netfilter() -> None:
    """Try to load br_netfilter, which has no effect in a container or if it is built in."""
    with contextlib.suppress(netns.CommandError):
        netns.run_command(["modprobe", "br_netfilter"])


def _is_on(inside: list[str], switch: str) -> bool:
    """Return whether the br_netfilter sysctl file `switch` is 1. `inside` is the command prefix that enters the
    namespace to check.
    """
    with contextlib.suppress(netns.CommandError):
        return netns.run_command([*inside, "cat", switch]).strip() == "1"
    return False


def remove_bridge_rules() -> None:
    """Delete the pod bridge's nftables table from the current network namespace.

    Errors are ignored, because the kernel may not support such tables at all.
    """
    with contextlib.suppress(netns.CommandError):
        netns.delete_nft_table(BRIDGE_TABLE)
