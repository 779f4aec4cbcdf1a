"""Applies Service rules with nftables (`--proxy-mode=nftables`): one table, one transaction per change.

It implements the `RuleApplier` of iptables.py. `nftables_rules.py` builds the rules.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Mapping, Sequence
from typing import Final

from argosy import logs
from argosy.node_agent.network.command import CommandError, run
from argosy.node_agent.proxy import nftables_rules
from argosy.node_agent.proxy.iptables import PortsByService
from argosy.node_agent.proxy.service_ports import IpFamily, ProxyNodeInfo, ServicePort

log = logs.get("node_agent.proxy.nftables")


class NftablesApplier:
    """Writes the Service proxy's rules to nftables for one IP family."""

    def __init__(self, family: IpFamily = "IPv4", prefix: Sequence[str] = ()) -> None:
        """Create the applier. `prefix` is prepended to commands, such as `nsenter --net=…` in tests."""
        self._family: Final = family
        self._nft = [*prefix, "nft"]
        self._table = ("ip" if family == "IPv4" else "ip6", nftables_rules.TABLE_NAME)
        self._held = nftables_rules.ServiceTableState(family)

    async def sync_all(self, services: PortsByService, node: ProxyNodeInfo) -> None:
        """Rewrite the proxy's whole nftables table, keeping only the session affinity sets."""
        held = nftables_rules.ServiceTableState(self._family)
        pieces = {key: self._piece(ports, node) for key, ports in services.items()}
        lines = self._base_rules(node) + held.diff_to(pieces)
        remembered = [name for piece in pieces.values() for name in piece.affinity_sets]
        found = await self._present() if remembered else []
        try:
            await self._apply(nftables_rules.render_table_reset(self._family, found, remembered) + lines)
        except CommandError as error:
            if not found:
                raise
            log.warning("cannot preserve session affinity, recreating the nftables table", error=error)
            await self._apply(nftables_rules.render_table_reset(self._family, (), ()) + lines)
        self._held = held

    async def _present(self) -> list[Mapping[str, Mapping[str, object]]]:
        """Return nft's JSON listing of the chains, maps and sets in the proxy's table, or an empty list if there is
        no table.

        It lists each kind of object across all tables, because listing one table reads all of its rules. An old nft
        crashes on sets that nft 1.1.3 created in other tables, so it falls back to listing the table.
        """
        family, table = self._table
        for questions in ([(kind, family) for kind in ("chains", "maps", "sets")], [("table", family, table)]):
            found: list[Mapping[str, Mapping[str, object]]] = []
            with contextlib.suppress(CommandError, ValueError, KeyError):
                for question in questions:
                    found += json.loads(await run([*self._nft, "-j", "-t", "list", *question]))["nftables"]
                kinds = ("chain", "map", "set")
                return [item for item in found if any(item.get(kind, {}).get("table") == table for kind in kinds)]
        return []

    async def sync(self, changed: PortsByService, node: ProxyNodeInfo) -> None:
        """Update the nftables rules of only the changed Services."""
        lines = self._held.diff_to({key: self._piece(ports, node) for key, ports in changed.items()})
        if lines:
            await self._apply(lines)

    async def is_intact(self) -> bool:
        """Return whether the proxy's nftables table is still in place, judged by the jump in its `nat-prerouting`
        chain.
        """
        try:
            found = await run([*self._nft, "list", "chain", *self._table, "nat-prerouting"])
        except CommandError:
            return False
        return "jump find" in found

    async def remove(self) -> None:
        """Delete the proxy's nftables table if it exists."""
        family, name = self._table
        await self._apply([f"add table {family} {name}", f"delete table {family} {name}"])

    async def _apply(self, lines: Sequence[str]) -> None:
        await run([*self._nft, "-f", "-"], "\n".join(lines) + "\n")

    def _base_rules(self, node: ProxyNodeInfo) -> list[str]:
        return nftables_rules.render_base_rules(self._family, node)

    def _piece(self, ports: Sequence[ServicePort], node: ProxyNodeInfo) -> nftables_rules.ServiceRules:
        return nftables_rules.build_service_rules([port for port in ports if port.family == self._family], node)
