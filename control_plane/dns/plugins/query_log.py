"""The `log` plugin, which logs one line per query in CoreDNS's format or a custom one."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from argosy import logs
from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import Exchange
from argosy.control_plane.dns.plugins.base import Setup

log = logs.get("dns.query")

COMMON: Final = (
    '{remote}:{port} - {>id} "{type} {class} {name} {proto} {size} {>do} {>bufsize}" '
    "{rcode} {>rflags} {rsize} {duration}"
)
COMBINED: Final = COMMON + ' "{>opcode}"'
CLASSES: Final = ("success", "denial", "error", "all")
FLAGS: Final = {"qr": 15, "aa": 10, "tc": 9, "rd": 8, "ra": 7, "ad": 5, "cd": 4}
"""The header flags, each with its bit position."""
_PLACEHOLDER: Final = re.compile(r"\{([>/]?[\w/-]+)\}")


@dataclass(frozen=True)
class _Rule:
    zones: arguments.Zones
    format: str
    classes: frozenset[str]


class QueryLog:
    def __init__(self, setup: Setup) -> None:
        self._clock, self._following = setup.around.host.clock, setup.following
        self._rules = [_rule(item) for item in setup.directives]

    async def __call__(self, exchange: Exchange, question: wire.Question) -> bytes:
        reply = await self._following(exchange, question)
        rule = next((rule for rule in self._rules if names.within(question.normal, rule.zones)), None)
        if rule is not None and rule.classes & {"all", wire.outcome(reply)}:
            values = _values(exchange, question, reply, self._clock.monotonic() - exchange.begun_s)
            log.info(_PLACEHOLDER.sub(lambda found: str(values[found[1]]), rule.format))
        return reply


def _rule(item: Directive) -> _Rule:
    words = list(item.arguments)
    text = words.pop() if words and "{" in words[-1] else COMMON
    text = text.replace("{common}", COMMON).replace("{combined}", COMBINED)
    for found in _PLACEHOLDER.finditer(text):
        if found[0] not in COMBINED:
            raise item.error(f"{found[0]} is not supported; use the placeholders in `{COMBINED}`")
    classes: set[str] = set()
    for option in item.options:
        if option.name != "class" or not option.arguments or not set(option.arguments) <= set(CLASSES):
            raise option.error(f"the only supported option is `class`, with any of: {', '.join(CLASSES)}")
        classes.update(option.arguments)
    return _Rule(arguments.zones(item, words), text, frozenset(classes or {"all"}))


def _values(exchange: Exchange, question: wire.Question, reply: bytes, duration_s: float) -> dict[str, object]:
    flags = int.from_bytes(reply[2:4], "big")
    return {
        "remote": f"[{exchange.peer}]" if ":" in exchange.peer else exchange.peer,
        "port": exchange.port,
        ">id": question.message.id,
        "type": question.type,
        "class": question.class_,
        "name": question.normal + ".",
        "proto": "udp" if exchange.udp else "tcp",
        "size": len(question.data),
        ">do": str(question.wants_dnssec).lower(),
        ">bufsize": question.udp_bytes if exchange.udp else 65_535,
        "rcode": wire.rcode(reply),
        ">rflags": ",".join(name for name, bit in FLAGS.items() if flags >> bit & 1),
        "rsize": len(reply),
        "duration": f"{duration_s:.9f}s",
        ">opcode": question.message.opcode,
    }
