"""Upstreams and variables that servers refer to: each is written once, under a name made of what it is. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from argosy.control_plane.ingress.nginx_text import quote

PARTS: Final = 10_000
"""nginx divides by hundredths of a percent."""


def digest(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:16]


class Shared:
    """Of the `http` block, or of `stream`."""

    def __init__(self) -> None:
        self._blocks: dict[str, str] = {}

    @property
    def lines(self) -> Iterable[str]:
        return self._blocks.values()

    def upstream(self, name: str, addresses: Sequence[str], *more: str) -> str:
        """Gives its name, which no Ingress's has: no namespace has a capital."""
        name = f"G_{name}"
        body = " ".join([*(f"server {address} max_fails=0;" for address in addresses), *more])
        self._blocks[name] = f"  upstream {name} {{ {body} }}"
        return name

    def mapped(self, source: str, entries: Mapping[str, str], *more: str) -> str:
        """A variable that is one of these values, by what `source` is. All are words of nginx."""
        return self._variable("map", source, [*more, *(f"{key} {value};" for key, value in entries.items())])

    def by_host(self, source: str, values: Mapping[str, str]) -> str:
        """A variable with the value of the most specific host name that covers `source`; empty when none does."""
        # The backslash keeps a host called `include` or `default` from being taken for nginx's own word.
        entries = {quote(f"\\{name}") if name else "default": quote(value) for name, value in values.items()}
        return self.mapped(source, entries, "hostnames;")

    def weighted(self, chance: str, choices: Sequence[tuple[float, str]]) -> str:
        """One of the values, or a variable that is each as often as its weight says; `chance` differs every time."""
        *lesser, (_, largest) = sorted(choices, key=lambda each: each[0])
        if not lesser:
            return largest
        total = sum(weight for weight, _ in choices)
        shares = [(max(1, round(PARTS * weight / total)), value) for weight, value in lesser]
        entries = [f"{share / 100:.2f}% {quote(value)};" for share, value in shares]
        return self._variable("split_clients", quote(chance), [*entries, f"* {quote(largest)};"])

    def _variable(self, directive: str, source: str, entries: Sequence[str]) -> str:
        name = f"$gateway_{digest(directive, source, entries)}"
        self._blocks[name] = f"  {directive} {source} {name} {{ {' '.join(entries)} }}"
        return name
