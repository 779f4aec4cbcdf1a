"""Detects whether a netfilter change removed Service rules, in either proxy mode."""

from __future__ import annotations

from typing import Final

from argosy.node_agent.network.repair import Damage
from argosy.node_agent.proxy import iptables_rules, nftables_rules
from argosy.node_agent.proxy.service_ports import NodeFacts
from argosy.pod_network.firewall.watch import ANYTHING, Change

_FRAME: Final = iptables_rules.frame("IPv4", NodeFacts(""))
_SHARED_CHAINS: Final = {(jump.table, jump.builtin) for jump in _FRAME.jumps}
"""Built-in chains, where Docker and others remove rules of their own as well."""


def notice(mode: str, damage: Damage, change: Change) -> None:
    """Report a possible or certain loss of rules if the netfilter change affects the rules of this proxy mode."""
    chain = (change.table, change.chain)
    if change == ANYTHING:
        damage.report(is_certain=False)
    elif not change.is_removal or change.family not in ("ip", "ip6"):
        return
    elif mode == "nftables":
        if change.table == nftables_rules.TABLE:
            damage.report(is_certain=True)
    elif chain in _FRAME.chains or (change.table == "nat" and change.chain.startswith(iptables_rules.OWNED_PREFIXES)):
        damage.report(is_certain=True)
    elif chain in _SHARED_CHAINS:
        damage.report(is_certain=False)
