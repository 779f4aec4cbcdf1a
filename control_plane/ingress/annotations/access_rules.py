"""Translates the source IP range and basic auth annotations into nginx directives.

A setting that cannot be honoured is refused through the `Reader`, which makes the route respond with 503.
"""

from __future__ import annotations

import ipaddress
import re
from typing import Final

from argosy.control_plane.ingress.annotations.reader import Reader
from argosy.control_plane.ingress.secret_files import PASSWORD_MAP, PASSWORDS

FILES: Final = {"auth-file": PASSWORDS, "auth-map": PASSWORD_MAP}
_RANGE: Final = re.compile(r"[0-9a-fA-F.:]+(/[0-9]{1,3})?")
_REALM: Final = re.compile(r'[^"$\\\x00-\x1f\x7f]*')


def read(reader: Reader) -> tuple[str, ...]:
    lines = [f"deny {item}" for item in _ranges(reader, "denylist-source-range")]
    allowed = "allowlist-source-range"
    if not reader.text(allowed) and reader.text("whitelist-source-range"):
        allowed = "whitelist-source-range"
    if ranges := _ranges(reader, allowed):
        lines += [*(f"allow {item}" for item in ranges), "deny all"]
    lines += _password(reader)
    if reader.choice("satisfy", "all", ("any", "all")) == "any":
        lines.append("satisfy any")
    return tuple(lines)


def _ranges(reader: Reader, name: str) -> list[str]:
    text = reader.text(name)
    if not text:
        if reader.has(name) and not name.startswith("whitelist"):
            reader.refuse(name, "the value is empty")
        return []
    result: dict[str, None] = {}
    for item in (part.strip() for part in text.split(",")):
        try:
            if not _RANGE.fullmatch(item):
                raise ValueError
            result[str(ipaddress.ip_network(item, strict=False))] = None
        except ValueError:
            reader.refuse(name, f"{item!r} is not an IP address or CIDR")
            return []
    return sorted(result)


def _password(reader: Reader) -> list[str]:
    kind = reader.text("auth-type")
    if not kind:
        return []
    if kind != "basic":
        reader.refuse("auth-type", f"{kind!r} is not supported, only basic")
        return []
    form = reader.text("auth-secret-type", "auth-file")
    if form not in FILES:
        reader.refuse("auth-secret-type", f"{form!r} is not one of {', '.join(FILES)}")
        return []
    path = reader.file("auth-secret", FILES[form])
    realm = reader.matching("auth-realm", "", _REALM, "realm: it contains a character that is not allowed")
    # A realm of `off` would disable authentication.
    return [f'auth_basic "{realm if realm != "off" else "off "}"', f"auth_basic_user_file {path}"]
