"""The links and routes of this network namespace, as iproute2 shows them, and the tools that change them."""

from __future__ import annotations

import contextlib
import ipaddress
import json
import subprocess
from collections.abc import Iterable, Sequence
from typing import Any, Final

from argosy.base.errors import UserError
from argosy.base.places import TUNNEL
from argosy.pod_network.plan import Address, Range

TIMEOUT_S: Final = 60.0
SHOWN_CHARS: Final = 1000
USUAL_MTU: Final = 1500
PROTOCOL: Final = 184
"""Marks the routes that are ours among others' (rtm_protocol; unassigned in iproute2's table)."""

Shown = dict[str, Any]
"""A link, route or neighbour of `ip -json`."""


class KernelError(UserError):
    """A tool failed; the message says which, and what it printed."""


def run(arguments: Sequence[str], lines: Iterable[str] = ()) -> str:
    """Raises KernelError."""
    text = "".join(f"{line}\n" for line in lines)
    try:
        done = subprocess.run(arguments, input=text, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise KernelError(f"{arguments[0]}: {error}") from None
    if done.returncode != 0:
        raise KernelError(f"{arguments[0]}: {done.stderr.strip()[:SHOWN_CHARS]}")
    return done.stdout


def change(tool: str, lines: Sequence[str]) -> None:
    """One that fails holds up no other. Raises KernelError, which names them."""
    if not lines:
        return
    try:
        run([tool, "-force", "-batch", "-"], lines)
    except KernelError as error:
        said = str(error).splitlines()
        numbers = [line.rpartition(":")[2] for line in said if line.startswith("Command failed")]
        failed = [lines[int(number) - 1] for number in numbers if number.isdecimal()]
        raise KernelError(f"{'; '.join(failed or lines[:1])}: {said[0]}") from None


def show(tool: str, *commands: str) -> list[list[Shown]]:
    """What each command lists. Raises KernelError."""
    printed = run([tool, "-json", "-batch", "-"], commands)
    try:
        return [json.loads(line) for line in printed.splitlines() if line]
    except ValueError as error:
        raise KernelError(f"{tool} {commands[0]}: what it prints is no JSON: {error}") from None


class Kernel:
    """As it was when this was made. Raises KernelError."""

    def __init__(self) -> None:
        links, routes = show("ip", "addr show", "route show table all")
        self.links: dict[str, Shown] = {link["ifname"]: link for link in links}
        self.own_routes = [route for route in routes if route.get("protocol") == str(PROTOCOL)]
        self._on_link: dict[Range, bool] = {}
        for route in routes:  # of two for one range the better comes first
            if table_of(route) == "main" and route.get("protocol") != str(PROTOCOL):
                with contextlib.suppress(ValueError):  # `default`, or not of IP
                    self._on_link.setdefault(ipaddress.ip_network(route["dst"]), self._leads_to_neighbours(route))
        self._prefixes = sorted({(item.prefixlen, item.version) for item in self._on_link}, reverse=True)

    def _leads_to_neighbours(self, route: Shown) -> bool:
        """A VPN's device has no gateway either, but takes no packet to a neighbour on behalf of others."""
        link = self.links.get(route.get("dev", ""), {})
        has_gateway = "gateway" in route or "via" in route
        return not has_gateway and link.get("link_type") in ("ether", "infiniband") and "NOARP" not in link["flags"]

    def is_on_link(self, address: Address) -> bool:
        """Whether the best route to it passes no router."""
        for length, version in self._prefixes:
            if version == address.version:
                found = self._on_link.get(ipaddress.ip_network((address, length), strict=False))
                if found is not None:
                    return found
        return False

    def link_mtu(self, address: Address) -> int:
        """Of the link that has this address."""
        for name, link in self.links.items():
            if name != TUNNEL and "LOOPBACK" not in link["flags"] and address in addresses_of(link):
                return int(link["mtu"])
        return USUAL_MTU


def addresses_of(link: Shown) -> set[Address]:
    return {ipaddress.ip_address(item["local"]) for item in link["addr_info"] if item.get("scope") != "link"}


def table_of(route: Shown) -> str:
    return str(route.get("table", "main"))
