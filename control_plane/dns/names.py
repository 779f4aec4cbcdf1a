"""Names as the index has them: lower case, without the last dot. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Collection


def normal(name: str) -> str:
    return name.rstrip(".").lower()


def checked(name: str) -> str:
    """`normal` of what somebody wrote, with other scripts as they travel (IDNA). Raises ValueError."""
    found = normal(name).encode("idna").decode("ascii")
    if len(found) > 253:
        raise ValueError("a name has at most 253 characters")
    return found


def closest(name: str, zones: Collection[str]) -> str | None:
    """The longest of the zones that has the name; the root is empty."""
    while name not in zones:
        if not name:
            return None
        name = name.partition(".")[2]
    return name


def within(name: str, zones: Collection[str]) -> bool:
    return closest(name, zones) is not None


def reverse(ip: str) -> str:
    """The PTR name of an address: `10.0.96.10.in-addr.arpa`. Raises ValueError."""
    return ipaddress.ip_address(ip).reverse_pointer


def address_label(ip: str) -> str:
    """An address as a label: `10-244-1-7`; IPv6 with dashes for colons, and a 0 where it would end in one."""
    label = ip.replace(".", "-").replace(":", "-")
    return f"{label}0" if label.endswith("-") else label


def label_address(label: str) -> str:
    """The address that a pod's label means; empty for none."""
    if "%" in label:
        return ""  # it would pass for an address with a zone
    for candidate in (label.replace("-", "."), label.replace("-", ":")):
        try:
            return str(ipaddress.ip_address(candidate))
        except ValueError:
            continue
    return ""
