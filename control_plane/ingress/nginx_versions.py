"""Adapts nginx's configuration to the installed version: Ubuntu 22.04 and Debian 11 have 1.18.

Only the two directives below are newer than 1.18. The newest of everything else that is written is a variable in
`grpc_pass`, from 1.17.8.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

Version = tuple[int, ...]

OLDEST: Final = (1, 18, 0)


@dataclass(frozen=True)
class Substitute:
    """A replacement for a directive that older nginx versions lack."""

    since: Version
    pattern: str
    """Matches the directive only where we write it, never inside a user's quoted value."""
    replacement: str
    effect: str
    """The difference in behaviour that users notice."""


SUBSTITUTES: Final = (
    Substitute(
        (1, 19, 4),
        r"^( +)ssl_reject_handshake on;$",
        # A certificate with a variable is loaded during the handshake. This one never loads, so the handshake fails.
        r"\1ssl_certificate data:$nginx_version; ssl_certificate_key data:$nginx_version;",
        'TLS for a host without a certificate fails with "internal error" instead of "unrecognized name"',
    ),
    Substitute(
        (1, 21, 4),
        r"^( +server \{(?: listen \S+;)+) proxy_half_close on;",
        r"\1",
        "a TCPRoute's connection closes when either side stops sending",
    ),
)


def lacking(version: Version) -> list[Substitute]:
    """Return the substitutes that this version needs. An unknown version, which is empty, is taken to be new."""
    return [item for item in SUBSTITUTES if version and version < item.since]


def adapt(text: str, version: Version) -> str:
    """Return the configuration without the directives that this version lacks."""
    for item in lacking(version):
        text = re.sub(item.pattern, item.replacement, text, flags=re.MULTILINE)
    return text


def too_old(version: Version) -> str:
    """Return why this version cannot be used, or an empty string if it can."""
    if not version or version >= OLDEST:
        return ""
    found, oldest = (".".join(map(str, item)) for item in (version, OLDEST))
    return f"nginx {found} is too old for Ingresses and Gateways, which need {oldest} or newer"
