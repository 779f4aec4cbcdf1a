"""The `template` plugin, which answers matching names with templated records.

Only the field references of Go's template language are supported.
"""

from __future__ import annotations

import re
from typing import Final

import dns.name
import dns.rdata
import dns.ttl
from dns.rdataclass import RdataClass
from dns.rdtypes.ANY.CNAME import CNAME
from dns.tokenizer import Tokenizer

from argosy.cel.patterns import Pattern
from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import Exchange
from argosy.control_plane.dns.message import UNREADABLE, ResourceRecord
from argosy.control_plane.dns.plugins.base import Handler, Setup

SECTIONS: Final = ("answer", "authority", "additional")
DEFAULT_TTL_S: Final = 3600
_ACTION: Final = re.compile(r"\{\{\s*(.*?)\s*\}\}")
_FIELD: Final = re.compile(r"\.(Name|Zone|Type|Class|Remote|Group\.\w+)|index\s+\.Match\s+(\d+)")
_PLAIN: Final = re.compile(r"[\w.*:-]*", re.ASCII)
"""The characters that a queried name may insert into a record, which exclude all zone file syntax."""


def template(setup: Setup) -> Handler:
    """Chain the `template` directives, so that the first one that matches handles a query."""
    handler = setup.following
    for item in reversed(setup.directives):
        handler = _Template(item, setup, handler)
    return handler


class _Template:
    def __init__(self, item: Directive, setup: Setup, following: Handler) -> None:
        self._around, self._following = setup.around, following
        kinds = [word.upper() for word in item.arguments[:2]]
        if len(kinds) < 2 or kinds[0] not in RdataClass.__members__ or not wire.is_type(kinds[1]):
            raise item.error("expected a class and a type first, such as IN A or ANY ANY")
        self._class, self._type = kinds
        self._zones = arguments.zones(item, item.arguments[2:], setup.zones)
        self._patterns: list[Pattern] = []
        self._records: list[tuple[str, str]] = []
        self._rcode = 0
        self._fallthrough: arguments.Zones = ()
        for option in item.options:
            self._take(option)
        self._patterns = self._patterns or [arguments.regex(item, ".*")]

    def _take(self, option: Directive) -> None:
        match option.words:
            case ("match", _, *_):
                self._patterns += [arguments.regex(option, word) for word in option.arguments]
            case (section, _, *_) if section in SECTIONS:
                for action in _ACTION.finditer(" ".join(option.arguments)):
                    if not _FIELD.fullmatch(action[1]):
                        fields = ".Name, .Zone, .Type, .Class, .Remote, .Group.NAME, index .Match N"
                        raise option.error(f"{action[0]} is not supported; use one of: {fields}")
                self._records += [(section, text) for text in option.arguments]
            case ("rcode", word):
                self._rcode = arguments.rcode(option, word)
            case ("fallthrough", *words):
                self._fallthrough = arguments.zones(option, words)
            case ("upstream", *_):
                pass  # Accepted for old Corefiles; CNAME targets are always resolved.
            case _:
                raise arguments.unsupported(option, "match answer authority additional rcode fallthrough")

    async def __call__(self, exchange: Exchange, question: wire.Question) -> bytes:
        zone = names.closest(question.normal, self._zones)
        is_meant = self._class in ("ANY", question.class_) and (
            self._type in ("ANY", question.type) or question.type == "ANY"
        )
        if zone is None or not is_meant:
            return await self._following(exchange, question)
        name = question.normal + "."
        found = next((match for pattern in self._patterns if (match := pattern.search(name))), None)
        if found is None:
            if names.within(question.normal, self._fallthrough):
                return await self._following(exchange, question)
            return wire.refuse(question, "SERVFAIL")
        fields = {"Name": name, "Zone": zone + ".", "Type": question.type, "Class": question.class_}
        fields |= {f"Group.{group}": text for group, text in found.groupdict("").items()}
        fields |= {f"Group.{number}": text for number, text in enumerate((found[0], *found.groups("")))}
        return await self._answer(exchange, question, {**fields, "Remote": exchange.peer})

    async def _answer(self, exchange: Exchange, question: wire.Question, fields: dict[str, str]) -> bytes:
        def value(action: re.Match[str]) -> str:
            field = _FIELD.fullmatch(action[1])
            text = fields[field[1] or f"Group.{field[2]}"] if field else ""
            if not _PLAIN.fullmatch(text):
                raise ValueError(text)
            return text

        reply = wire.reply_to(question, recursion=exchange.recursion)
        reply.rcode = self._rcode
        try:
            for section, text in self._records:
                getattr(reply, section).extend(_parse_records(_ACTION.sub(value, text)))
            data = reply.pack()
        except UNREADABLE:
            return wire.refuse(question, "SERVFAIL")
        last = reply.answer[-1].data if reply.answer else None
        if question.type in ("A", "AAAA") and isinstance(last, CNAME):
            further = await self._around.look_up(exchange, question, last.target.to_text())
            data = wire.complete(question, data, further)
        exchange.plugin = "template"
        return data


def _parse_records(text: str) -> list[ResourceRecord]:
    """Parse zone file lines, `NAME [TTL] [CLASS] TYPE DATA`. Raise one of UNREADABLE if one is malformed.

    `dns.zonefile` is not used, because it accepts an SOA record only for the origin of a zone.
    """
    records = []
    tokens = Tokenizer(text)
    while not (token := tokens.get()).is_eof():
        if token.is_eol():
            continue
        name, ttl_s, class_ = tokens.as_name(token, dns.name.root), DEFAULT_TTL_S, RdataClass.IN
        while (word := tokens.get_string().upper())[:1].isdigit() or word in RdataClass.__members__:
            if word in RdataClass.__members__:
                class_ = RdataClass[word]
            else:
                ttl_s = dns.ttl.from_text(word)
        data = dns.rdata.from_text(class_, word, tokens, dns.name.root, relativize=False)
        records.append(ResourceRecord(name, data.rdtype, ttl_s, data, class_))
    return records
