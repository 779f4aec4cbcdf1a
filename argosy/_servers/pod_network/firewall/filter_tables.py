"""Reads the packet filters of this network namespace: iptables with either backend, and native nftables tables.

The kernel applies all of them, whichever backend the `iptables` command uses, and a packet must pass each one.
"""

import contextlib
import json
import shutil
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from argosy._servers.pod_network.firewall import iptables_format, nftables_format
from argosy._servers.pod_network.firewall.rules import FirewallTable
from argosy._servers.pod_network.kernel import KernelError, run_command

IPTABLES_COMMAND_BY_VERSION: Final = {4: "iptables", 6: "ip6tables"}
_LEGACY_NAMES: Final = {4: "/proc/thread-self/net/ip_tables_names", 6: "/proc/thread-self/net/ip6_tables_names"}
_SKIPPED_TABLES: Final = (
    "argosy",
    "argosy-faults",
    "argosy-metadata",
    "argosy-policy",
    "argosy-tunnel",
    "kube-proxy",
)
"""Argosy's own tables, some of which grow with the cluster."""


@dataclass(frozen=True)
class FilterTable:
    """The filter table of one iptables backend and IP version."""

    tool: str
    version: int
    policies: Mapping[str, str]
    chains: Mapping[str, Sequence[str]]

    @property
    def is_legacy(self) -> bool:
        """Whether the table belongs to the iptables-legacy backend rather than iptables-nft."""
        return not self.tool.endswith("-nft")


def legacy_table_names(version: int) -> list[str]:
    """Return the names of the iptables-legacy tables that the kernel has for IP version 4 or 6.

    The names are read from /proc, because running iptables-legacy to list a table would create that table.
    """
    try:
        return Path(_LEGACY_NAMES[version]).read_text(encoding="ascii").split()
    except OSError:
        return []


def read_filter_tables(versions: Collection[int] = (4, 6)) -> list[FilterTable]:
    """Return the filter tables that an installed iptables can read."""
    found = []
    for version in versions:
        name = IPTABLES_COMMAND_BY_VERSION[version]
        tools = [f"{name}-nft"]
        if "filter" in legacy_table_names(version):
            tools.append(f"{name}-legacy" if shutil.which(f"{name}-legacy") else name)
        for tool in tools:
            # iptables-nft fails on a table with native nftables rules; `read_nftables_tables` reads that one.
            with contextlib.suppress(KernelError):
                saved = run_command([f"{tool}-save", "-t", "filter"])
                if (policies := iptables_format.parse_policies(saved)) and (
                    tool != name or "(nf_tables)" not in saved
                ):
                    found.append(FilterTable(tool, version, policies, iptables_format.parse_chain_lines(saved)))
    return found


def may_be_host_firewall(family: str, table: str) -> bool:
    """Return whether an nftables table may belong to the host's firewall, judging by its address family and name.

    Tables of non-IP families, iptables' `nat` tables and the tables in `_SKIPPED_TABLES` are ruled out.
    """
    is_nat = family != "inet" and table == "nat"
    return family in ("ip", "ip6", "inet") and not is_nat and table not in _SKIPPED_TABLES


def read_nftables_tables(already_read: Sequence[FilterTable]) -> Iterator[FirewallTable]:
    """Yield a FirewallTable model of each nftables table that may belong to the host's firewall.

    iptables-nft keeps its rules in nftables too. So the built-in chains of the iptables tables in `already_read` are
    skipped, to avoid checking them twice.
    """
    shown = {"ip" if item.version == 4 else "ip6": item.policies for item in already_read if not item.is_legacy}
    try:
        names = [line.split()[1:3] for line in run_command(["nft", "list", "tables"]).splitlines()]
    except KernelError:
        return
    for family, name in names:
        # A table may be gone by now, and an old nft cannot print everything that a newer one wrote.
        with contextlib.suppress(KernelError, ValueError, KeyError, TypeError):
            if may_be_host_firewall(family, name):
                listed = json.loads(run_command(["nft", "--json", "list", "table", family, name]))["nftables"]
                table = nftables_format.build_table(family, name, listed)
                skipped = shown.get(family, ()) if name == "filter" else ()
                yield replace(table, hooks=[hook for hook in table.hooks if hook.chain not in skipped])
