"""IPv4 and IPv6 side by side: which one an address belongs to, and how each is written next to a port. Pure.

These take addresses and ranges that were checked before, and tell the families apart by the colon.
"""

from __future__ import annotations

import contextlib
import ipaddress
from collections.abc import Iterable, Sequence
from typing import Final, Literal

Family = Literal["IPv4", "IPv6"]
IPV4: Final = "IPv4"
IPV6: Final = "IPv6"


def family_of(address: str) -> Family:
    """Of an address or a range."""
    return IPV6 if ":" in address else IPV4


def of_family(addresses: Iterable[str], family: str) -> str:
    """The first address or range of that family; empty when there is none."""
    return next((item for item in addresses if item and family_of(item) == family), "")


def in_order(addresses: Sequence[str], families: Iterable[str]) -> tuple[str, ...]:
    """One address for each of the families that has one."""
    return tuple(filter(None, (of_family(addresses, family) for family in families)))


def url_host(host: str) -> str:
    """As a URL has it: IPv6 in brackets."""
    return f"[{host}]" if ":" in host else host


def host_port(host: str, port: int | str) -> str:
    """`10.0.0.1:80`, `[fd00::1]:80`."""
    return f"{url_host(host)}:{port}"


def canonical(host: str) -> str:
    """An IPv6 address in its one short spelling (RFC 5952); anything else as it is."""
    if ":" in host:
        with contextlib.suppress(ValueError):
            return str(ipaddress.IPv6Address(host))
    return host
