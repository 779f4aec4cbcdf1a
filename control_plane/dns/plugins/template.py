"""The `template` plugin, which answers matching names with templated records.

Only the field references of Go's template language are supported.
"""

import re
from typing import Final

import dns.name
import dns.rdata
import dns.ttl
from dns.rdataclass import RdataClass
from dns.rdtypes.ANY.CNAME import CNAME
from dns.tokenizer import Tokenizer

from argosy._kube.cel.patterns import Pattern
from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import QueryContext
from argosy.control_plane.dns.message import PARSE_ERRORS, ResourceRecord
from argosy.control_plane.dns.plugins.base import Handler, PluginSetup

RESPONSE_SECTIONS: Final = ("answer", "authority", "additional")
DEFAULT_TTL_S: Final = 3600
_ACTION: Final = re.compile(r"\{\{\s*(.*?)\s*\}\}")
_FIELD: Final = re.compile(r"\.(Name|Zone|Type|Class|Remote|Group\.\w+)|index\s+\.Match\s+(\d+)")
_PLAIN: Final = re.compile(r"[\w.*:-]*", re.ASCII)
"""The characters that a queried name may insert into a record, which exclude all zone file syntax."""


def build_template_handler(setup: PluginSetup) -> Handler:
    """Chain the `template` directives, so that the first one that matches handles a query."""
    handler = setup.next_handler
    for item in reversed(setup.directives):
        handler = _Template(item, setup, handler)
    return handler


class _Template:
    def __init__(self, item: Directive, setup: PluginSetup, next_handler: Handler) -> None:
        self._env, self._next_handler = setup.env, next_handler
        kinds = [word.upper() for word in item.arguments[:2]]
        if len(kinds) < 2 or kinds[0] not in RdataClass.__members__ or not wire.is_record_type(kinds[1]):
            raise item.error("expected a class and a type first, such as IN A or ANY ANY")
        self._class, self._type = kinds
        self._zones = arguments.parse_zones(item, item.arguments[2:], setup.zones)
        self._patterns: list[Pattern] = []
        self._records: list[tuple[str, str]] = []
        self._rcode = 0
        self._fallthrough: arguments.Zones = ()
        for option in item.options:
            self._apply_option(option)
        self._patterns = self._patterns or [arguments.parse_regex(item, ".*")]

    def _apply_option(self, option: Directive) -> None:
        match option.tokens:
            case ("match", _, *_):
                self._patterns += [arguments.parse_regex(option, word) for word in option.arguments]
            case (section, _, *_) if section in RESPONSE_SECTIONS:
                for action in _ACTION.finditer(" ".join(option.arguments)):
                    if not _FIELD.fullmatch(action[1]):
                        fields = ".Name, .Zone, .Type, .Class, .Remote, .Group.NAME, index .Match N"
                        raise option.error(f"{action[0]} is not supported; use one of: {fields}")
                self._records += [(section, text) for text in option.arguments]
            case ("rcode", word):
                self._rcode = arguments.parse_rcode(option, word)
            case ("fallthrough", *words):
                self._fallthrough = arguments.parse_zones(option, words)
            case ("upstream", *_):
                pass  # Accepted for old Corefiles; CNAME targets are always resolved.
            case _:
                raise arguments.unsupported_error(option, "match answer authority additional rcode fallthrough")

    async def __call__(self, exchange: QueryContext, question: wire.Question) -> bytes:
        zone = names.longest_matching_zone(question.normalized_name, self._zones)
        is_meant = (self._class in ("ANY", question.class_) or question.class_ == "ANY") and (
            self._type in ("ANY", question.type) or question.type == "ANY"
        )
        if zone is None or not is_meant:
            return await self._next_handler(exchange, question)
        name = question.normalized_name + "."
        found = next((match for pattern in self._patterns if (match := pattern.search(name))), None)
        if found is None:
            if names.is_in_zones(question.normalized_name, self._fallthrough):
                return await self._next_handler(exchange, question)
            return wire.error_response(question, "SERVFAIL")
        fields = {
            "Name": name,
            "Zone": zone + ".",
            "Type": self._type if question.type == "ANY" else question.type,
            "Class": self._class if question.class_ == "ANY" else question.class_,
        }
        fields |= {f"Group.{group}": text for group, text in found.groupdict("").items()}
        fields |= {f"Group.{number}": text for number, text in enumerate((found[0], *found.groups("")))}
        return await self._answer(exchange, question, {**fields, "Remote": exchange.client_ip})

    async def _answer(self, exchange: QueryContext, question: wire.Question, fields: dict[str, str]) -> bytes:
        def value(action: re.Match[str]) -> str:
            field = _FIELD.fullmatch(action[1])
            text = fields[field[1] or f"Group.{field[2]}"] if field else ""
            if field and field[1] == "Remote":
                exchange.effects.forbid_repeating()
            if not _PLAIN.fullmatch(text):
                raise ValueError(text)
            return text

        reply = wire.empty_response(question, recursion=exchange.recursion_available)
        reply.rcode = self._rcode
        try:
            for section, text in self._records:
                getattr(reply, section).extend(_parse_records(_ACTION.sub(value, text)))
            data = reply.to_wire()
        except PARSE_ERRORS:
            return wire.error_response(question, "SERVFAIL")
        last = reply.answer[-1].data if reply.answer else None
        if question.type in ("A", "AAAA") and isinstance(last, CNAME):
            further = await self._env.resolve_name(exchange, question, last.target.to_text())
            data = wire.append_cname_target(data, further)
        exchange.plugin = "template"
        return data


def _parse_records(text: str) -> list[ResourceRecord]:
    """Parse zone file lines, `NAME [TTL] [CLASS] TYPE DATA`. Raise one of PARSE_ERRORS if one is malformed.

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
        records.append(ResourceRecord(name.labels, data.rdtype, ttl_s, data, class_))
    return records
