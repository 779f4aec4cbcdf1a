"""Helpers for DNS names in the form that the zone index uses: lowercase, without the trailing dot."""

import ipaddress
from collections.abc import Collection


def normalize_name(name: str) -> str:
    """Return a DNS name in lowercase and without its trailing dot."""
    return name.rstrip(".").lower()


def validate_name(name: str) -> str:
    """Normalize and IDNA-encode a user-written name. Raises ValueError if it is invalid or too long."""
    found = normalize_name(name).encode("idna").decode("ascii")
    if len(found) > 253:
        raise ValueError("a DNS name must not be longer than 253 characters")
    return found


def longest_matching_zone(name: str, zones: Collection[str]) -> str | None:
    """Return the longest zone that contains the name, or None. The root zone is the empty string."""
    while name not in zones:
        if not name:
            return None
        name = name.partition(".")[2]
    return name


def is_in_zones(name: str, zones: Collection[str]) -> bool:
    """Return whether one of a few zones contains the name."""
    for zone in zones:  # noqa: SIM110 - A query asks this several times, and `any` takes twice as long.
        if name.endswith(zone) and (not zone or name == zone or name[-len(zone) - 1] == "."):
            return True
    return False


def ptr_name(ip: str) -> str:
    """Return an IP's PTR name, such as `10.0.96.10.in-addr.arpa`. Raises ValueError if the IP is invalid."""
    return ipaddress.ip_address(ip).reverse_pointer


def ip_to_label(ip: str) -> str:
    """Convert an IP to a DNS label such as `10-244-1-7`. An IPv6 label that would end in a dash gets a 0."""
    label = ip.replace(".", "-").replace(":", "-")
    return f"{label}0" if label.endswith("-") else label


def label_to_ip(label: str) -> str:
    """Return the IP that a pod's DNS label encodes, or "" if it encodes none."""
    if "%" in label:
        return ""  # It would parse as an IPv6 address with a zone ID.
    for candidate in (label.replace("-", "."), label.replace("-", ":")):
        try:
            return str(ipaddress.ip_address(candidate))
        except ValueError:
            continue
    return ""
