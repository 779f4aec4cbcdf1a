"""Maintains the iptables rules that send the packets of faulty pods to the injector's queue.

The rules are in the node's mangle table, after a ClusterIP has been translated and before any masquerading. Both ends
of a packet are therefore real addresses, also between pods of one node. Without an injector the rules do nothing.
"""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import Sequence
from typing import Final

from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.packet_queue import QUEUE_NUMBER

CHAIN: Final = "ARGOSY-FAULTS"
DUPLICATE_MARK: Final = 0x0A000000
"""The mark of packets that the injector sends itself, which must not be queued again."""
TIMEOUT_S: Final = 20.0
_MATCH_FLAGS: Final = {"Egress": ("s", "d"), "Ingress": ("d", "s")}
"""The iptables flags that match the address of the pod and of its peer, by direction."""
_QUEUE: Final = f"-j NFQUEUE --queue-num {QUEUE_NUMBER} --queue-bypass"


def build_rules(injections: Sequence[Injection], *, ipv6: bool) -> list[str]:
    """Return the `iptables-restore` lines that send the packets affected by these PodFault injections to the
    netfilter queue.

    The rules are for IPv6 if `ipv6` is set, and otherwise for IPv4. The list is empty if no injection has an address
    in that family.
    """
    rules: list[str] = []
    chains: dict[tuple[str, tuple[str, ...]], str] = {}
    for each in injections:
        ways = [way for name, way in _MATCH_FLAGS.items() if each.direction in (name, "Both")]
        match = "-p udp --sport 53 " if "dnsError" in each.effects else ""
        for own, other in ways:
            action = _QUEUE
            addresses = [address for address in each.addresses if (":" in address) == ipv6]
            if addresses and each.peers is not None:
                if (other, each.peers) not in chains:
                    chain = chains[other, each.peers] = f"{CHAIN}-{len(chains)}"
                    rules += [f"-A {chain} -{other} {peer} {_QUEUE}" for peer in each.peers if (":" in peer) == ipv6]
                action = f"-j {chains[other, each.peers]}"
            rules += [f"-A {CHAIN} -{own} {address} {match}{action}" for address in addresses]
    if not rules:
        return []
    exempt = [f"-m mark --mark {DUPLICATE_MARK:#x}"]
    # Losing neighbor discovery would also cut off traffic that the fault does not select.
    exempt += [f"-p ipv6-icmp --icmpv6-type {kind}" for kind in (135, 136) if ipv6]
    return [
        *(f":{chain} - [0:0]" for chain in (CHAIN, *chains.values())),
        *(f"-A {CHAIN} {match} -j RETURN" for match in exempt),
        *rules,
        *(f"-I {hook} -j {CHAIN}" for hook in ("INPUT", "POSTROUTING")),
    ]


def replace_rules(rules: Sequence[str], *, ipv6: bool) -> None:
    """Atomically replace the fault rules of one IP family. Raises OSError on failure."""
    program = "ip6tables" if ipv6 else "iptables"
    program += "-nft" if shutil.which(f"{program}-nft-restore") else ""
    if not rules and not shutil.which(f"{program}-save"):
        return
    saved = _run([f"{program}-save"]).partition("*mangle\n")[2].partition("\nCOMMIT")[0]
    old = re.findall(rf"^:({CHAIN}\S*)", saved, re.MULTILINE)
    unused = [chain for chain in old if f":{chain} - [0:0]" not in rules]
    lines = [
        *(f":{chain} - [0:0]" for chain in unused),
        *(f"-D {hook} -j {CHAIN}" for hook in re.findall(rf"^-A (\w+) -j {CHAIN}$", saved, re.MULTILINE)),
        *rules,
        *(f"-X {chain}" for chain in unused),
    ]
    if lines:
        _run([f"{program}-restore", "--noflush", "-w", "5"], "\n".join(["*mangle", *lines, "COMMIT", ""]))


def remove_rules() -> None:
    """Remove the fault rules of both IP families. Raises OSError on failure."""
    for ipv6 in (False, True):
        replace_rules([], ipv6=ipv6)


def _run(command: list[str], text: str = "") -> str:
    try:
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    except subprocess.TimeoutExpired:
        raise OSError(f"{command[0]} did not finish within {TIMEOUT_S:g} s") from None
    if done.returncode:
        raise OSError(f"{command[0]} failed: {done.stderr.strip()[:500]}")
    return done.stdout
