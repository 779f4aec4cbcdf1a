"""Reads and changes the links and routes of this network namespace with iproute2."""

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
"""The route protocol (rtm_protocol) that marks Argosy's routes. It is unassigned in iproute2's table."""

Shown = dict[str, Any]
"""A link, route or neighbor as `ip -json` prints it."""


class KernelError(UserError):
    """A network tool such as `ip` or `nft` failed. The message names the tool and includes its output."""


def run(arguments: Sequence[str], lines: Iterable[str] = ()) -> str:
    """Run a command with `lines` as its input and return its output. Raises KernelError if it fails."""
    text = "".join(f"{line}\n" for line in lines)
    try:
        done = subprocess.run(arguments, input=text, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise KernelError(f"{arguments[0]}: {error}") from None
    if done.returncode != 0:
        raise KernelError(f"{arguments[0]}: {done.stderr.strip()[:SHOWN_CHARS]}")
    return done.stdout


def change(tool: str, lines: Sequence[str]) -> None:
    """Run a batch of commands, continuing after failures. Raises a KernelError that names the failed ones."""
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
    """Run a batch of commands and return the parsed JSON output of each. Raises KernelError on failure."""
    printed = run([tool, "-json", "-batch", "-"], commands)
    try:
        return [json.loads(line) for line in printed.splitlines() if line]
    except ValueError as error:
        raise KernelError(f"{tool} {commands[0]}: the output is not valid JSON: {error}") from None


class Kernel:
    """A snapshot of the links and routes. Creating it raises KernelError if they cannot be read."""

    def __init__(self) -> None:
        links, routes = show("ip", "addr show", "route show table all")
        self.links: dict[str, Shown] = {link["ifname"]: link for link in links}
        self.own_routes = [route for route in routes if route.get("protocol") == str(PROTOCOL)]
        self._on_link: dict[Range, bool] = {}
        for route in routes:  # Of two routes to one CIDR, the preferred one is listed first.
            if table_of(route) == "main" and route.get("protocol") != str(PROTOCOL):
                with contextlib.suppress(ValueError):  # The destination is `default`, or is not IP.
                    self._on_link.setdefault(ipaddress.ip_network(route["dst"]), self._leads_to_neighbours(route))
        self._prefixes = sorted({(item.prefixlen, item.version) for item in self._on_link}, reverse=True)

    def _leads_to_neighbours(self, route: Shown) -> bool:
        """Return whether a route is on-link. A VPN device has no gateway either, but cannot carry pod traffic."""
        link = self.links.get(route.get("dev", ""), {})
        has_gateway = "gateway" in route or "via" in route
        return not has_gateway and link.get("link_type") in ("ether", "infiniband") and "NOARP" not in link["flags"]

    def is_on_link(self, address: Address) -> bool:
        """Return whether the best route to the address has no gateway."""
        for length, version in self._prefixes:
            if version == address.version:
                found = self._on_link.get(ipaddress.ip_network((address, length), strict=False))
                if found is not None:
                    return found
        return False

    def link_mtu(self, address: Address) -> int:
        """Return the MTU of the link that has this address, or `USUAL_MTU` if none has it."""
        for name, link in self.links.items():
            if name != TUNNEL and "LOOPBACK" not in link["flags"] and address in addresses_of(link):
                return int(link["mtu"])
        return USUAL_MTU


def addresses_of(link: Shown) -> set[Address]:
    return {ipaddress.ip_address(item["local"]) for item in link["addr_info"] if item.get("scope") != "link"}


def table_of(route: Shown) -> str:
    return str(route.get("table", "main"))
