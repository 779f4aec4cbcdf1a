"""Several segments on one machine's LAN (`argosy up --segments`): subnets with the LAN's router between them.

The first is the LAN as ever, with store and control plane. Nodes of the others have a /24 and a default route. They
hang on the same bridge, so faults of links and load balancers' addresses work as without. The router leads the
control plane and the uplink to pods, but no node or pod: those need a tunnel, as behind any router.
"""

from __future__ import annotations

from typing import Final

from argosy.base.ip_families import IPV4, IPV6
from argosy.deploy.linux import netns
from argosy.deploy.spec.layout import GATEWAY, MAX_SEGMENTS, lan_ipv6, node_ip, on, twin
from argosy.pod_network.tunnel import MISSING, PORT

PREFIX_BITS: Final = {IPV4: 24, IPV6: 112}
_RULES: Final = """
table {ip} argosy-segments {{
  chain between {{
    type filter hook forward priority filter;
    iifname {bridge} oifname {bridge} {ip} daddr != {lan} jump to-pods
  }}
  chain to-pods {{
    {ip} saddr != {lan} drop
    {ip} saddr {{ {nodes} }} drop
  }}
}}
"""


def _ranges(lan: str, family: str) -> list[str]:
    """Of the nodes of each segment that there can be."""
    firsts = (node_ip(number, lan, MAX_SEGMENTS) for number in range(1, MAX_SEGMENTS + 1))
    return [_range_of(address, family) for address in firsts]


def _range_of(address: str, family: str) -> str:
    return f"{twin(address.rpartition('.')[0] + '.0', family)}/{PREFIX_BITS[family]}"


def confine(namespace: str, address: str, lan: str, *, ipv6: bool) -> None:
    """Have a member that was just plugged in reach other segments by the router. Raises CommandError."""
    is_further = _range_of(address, IPV4) in _ranges(lan, IPV4)[1:]
    commands = ["addr flush dev eth0 scope global"] if is_further else []
    for family in (IPV4, IPV6) if ipv6 else (IPV4,):
        gateway = twin(on(lan, GATEWAY), family)
        if is_further:
            commands.append(f"addr add {twin(address, family)}/{PREFIX_BITS[family]} dev eth0")
            commands.append(f"route replace default via {gateway} dev eth0 onlink")
        else:
            commands += [f"route add {further} via {gateway}" for further in _ranges(lan, family)[1:]]
    netns.batch(commands, namespace)


def part(path: str, lan: str, bridge: str, *, ipv6: bool) -> None:
    """Give the router, in the network namespace at `path`, its rules. Raises CommandError."""
    # Else br_netfilter, where it is loaded, shows the rules what neighbours send each other, too.
    netns.set_sysctls(path, {"bridge/bridge-nf-call-iptables": "0", "bridge/bridge-nf-call-ip6tables": "0"})
    rules = _RULES.format(ip="ip", bridge=bridge, lan=lan, nodes=", ".join(_ranges(lan, IPV4)))
    if ipv6:
        rules += _RULES.format(ip="ip6", bridge=bridge, lan=lan_ipv6(lan), nodes=", ".join(_ranges(lan, IPV6)))
    netns.tool(["nsenter", f"--net={path}", "--", "nft", "-f", "-"], stdin=rules)


def check_tunnel() -> None:
    """Changes nothing, as it tries in a network of its own. Raises CommandError."""
    try:
        netns.tool(["unshare", "--net", "--", "ip", "link", "add", "type", "vxlan", "id", "1", "dstport", str(PORT)])
    except netns.CommandError as error:
        raise netns.CommandError(f"{MISSING} ({error})") from None
