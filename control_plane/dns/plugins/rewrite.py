"""The `rewrite` plugin, which changes a query's name or type and a response's names, TTLs and response code.

Names in this module end in a dot, because Corefile patterns expect that.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

import dns.name

from argosy.cel.patterns import Pattern
from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import Exchange
from argosy.control_plane.dns.message import UNREADABLE, Message
from argosy.control_plane.dns.plugins.base import Setup

MATCHES: Final = ("exact", "prefix", "suffix", "substring", "regex")
_VALUES: Final = {
    **dict.fromkeys(("CNAME", "DNAME", "NS", "PTR", "SRV"), "target"),
    "MX": "exchange",
    "SOA": "mname",
    "NAPTR": "replacement",
}
"""The attribute of dnspython's record data that holds the name that the record points to."""

Rename = Callable[[str], str | None]
"""Returns the new name, or None if the name does not match."""
Change = Callable[[Message], None]


@dataclass
class _Asked:
    name: str
    type: str
    changes: list[Change]
    """The changes to apply to the response, in reverse order."""


Rule = Callable[[_Asked], bool]
"""Rewrites the query in place and returns whether the rule matched."""


class Rewrite:
    def __init__(self, setup: Setup) -> None:
        self._following = setup.following
        self._rules = [_rule(item) for item in setup.directives]

    async def __call__(self, exchange: Exchange, question: wire.Question) -> bytes:
        asked, applied = _Asked(question.normal + ".", question.type, []), False
        for rule, stops in self._rules:
            if rule(asked):
                applied = True
                if stops:
                    break
        if not applied:
            return await self._following(exchange, question)
        try:
            other = question.about(names.checked(asked.name), asked.type)
        except UNREADABLE:
            return wire.refuse(question, "SERVFAIL")
        data = await self._following(exchange, other)
        try:
            reply = Message.parse(data)
            for change in reversed(asked.changes):
                change(reply)
            reply.questions = question.message.questions
            return reply.pack()
        except UNREADABLE:
            return wire.refuse(question, "SERVFAIL")


def _rule(item: Directive) -> tuple[Rule, bool]:
    """Parse a rule, whose words may continue in a block, and return it with whether a match stops processing."""
    words = [*item.arguments, *(word for option in item.options for word in option.words)]
    mode = words.pop(0).lower() if words and words[0].lower() in ("stop", "continue") else "stop"
    field = words.pop(0).lower() if words else ""
    makers = {"name": _name_rule, "type": _type_rule, "ttl": _ttl_rule, "rcode": _rcode_rule}
    if field not in makers:
        raise item.error(f"the field `{field}` is not supported; use one of: {', '.join(makers)}")
    return makers[field](item, words), mode == "stop"


def _match(item: Directive, words: list[str], count: int) -> tuple[str, list[str]]:
    """Return the match type and the words after it. With exactly `count` words, the type defaults to exact."""
    if len(words) == count:
        return "exact", words
    if len(words) < count or words[0].lower() not in MATCHES:
        raise item.error(f"expected one of {', '.join(MATCHES)}, followed by {count} arguments")
    return words[0].lower(), words[1:]


def _rename(item: Directive, kind: str, old: str, new: str) -> Rename:
    if kind == "regex":
        return partial(_by_regex, arguments.regex(item, old), new)
    # CoreDNS appends a dot to both, even when they are only part of a name.
    old, new = (word.lower().removesuffix(".") + "." for word in (old, new))
    match kind:
        case "exact":
            return lambda name: new if name == old else None
        case "prefix":
            return lambda name: new + name.removeprefix(old) if name.startswith(old) else None
        case "suffix":
            return lambda name: name.removesuffix(old) + new if name.endswith(old) else None
    return lambda name: name.replace(old, new) if old in name else None


def _by_regex(pattern: Pattern, new: str, name: str) -> str | None:
    found = pattern.search(name)
    if found is None:
        return None
    for number, text in enumerate((found[0], *found.groups(""))):
        new = new.replace(f"{{{number}}}", text)
    return new.removesuffix(".") + "."


def _name_rule(item: Directive, words: list[str]) -> Rule:
    kind, (old, new, *rest) = _match(item, words, 2)
    rename = _rename(item, kind, old, new)
    is_auto, changes = _answer_options(item, rest)

    def rule(asked: _Asked) -> bool:
        before, after = asked.name, rename(asked.name)
        if after is None:
            return False
        if is_auto or kind == "exact":
            back = _rename(item, kind, new, old) if kind == "suffix" else partial(_mapped, after.lower(), before)
            asked.changes += [partial(_rename_owners, back), partial(_rename_values, back)]
        asked.name = after.lower()
        asked.changes += changes
        return True

    return rule


def _mapped(old: str, new: str, name: str) -> str | None:
    return name.removesuffix(old) + new if name == old or name.endswith("." + old) else None


def _answer_options(item: Directive, words: Sequence[str]) -> tuple[bool, list[Change]]:
    is_auto = False
    changes: list[Change] = []
    while words:
        match [words[0].lower(), *words[1:]]:
            case ["answer", *words] if words:
                pass
            case ["auto", *words] | ["name", "auto", *words]:
                is_auto = True
            case ["name" | "value" as part, old, new, *words]:
                change = _rename_owners if part == "name" else _rename_values
                changes.append(partial(change, _rename(item, "regex", old, new)))
            case _:
                raise item.error(
                    "expected `answer auto`, `answer name FROM TO` or `answer value FROM TO` after the names"
                )
    return is_auto, changes


def _rename_owners(rename: Rename, reply: Message) -> None:
    for record in reply.records():
        if name := rename(record.name.to_text().lower()):
            record.name = dns.name.from_text(name)


def _rename_values(rename: Rename, reply: Message) -> None:
    for record in reply.records():
        field = _VALUES.get(wire.type_name(record.type))
        if field is None or isinstance(record.data, bytes):
            continue
        if name := rename(getattr(record.data, field).to_text().lower()):
            record.data = record.data.replace(**{field: dns.name.from_text(name)})


def _type_rule(item: Directive, words: list[str]) -> Rule:
    kinds = [word.upper() for word in words]
    if len(kinds) != 2 or not all(map(wire.is_type, kinds)):
        raise item.error("`type` needs two record types, such as AAAA A")

    def rule(asked: _Asked) -> bool:
        if asked.type != kinds[0]:
            return False
        asked.type = kinds[1]
        return True

    return rule


def _answer_rule(item: Directive, kind: str, name: str, change: Change) -> Rule:
    matches = _rename(item, kind, name, name)

    def rule(asked: _Asked) -> bool:
        if matches(asked.name) is None:
            return False
        asked.changes.append(change)
        return True

    return rule


def _ttl_rule(item: Directive, words: list[str]) -> Rule:
    kind, rest = _match(item, words, 2)
    low, dash, high = rest[-1].partition("-")
    least = arguments.number(item, low or "0")
    most = arguments.number(item, high or str(arguments.MAX_TTL_S), least) if dash else least
    if len(rest) != 2:
        raise item.error("`ttl` needs a name and a number or range of seconds")

    def change(reply: Message) -> None:
        for record in reply.records():
            record.ttl = min(max(record.ttl, least), most)

    return _answer_rule(item, kind, rest[0], change)


def _rcode_rule(item: Directive, words: list[str]) -> Rule:
    kind, (name, *codes) = _match(item, words, 3)
    if len(codes) != 2:
        raise item.error("`rcode` needs a name and two response codes")
    old, new = (arguments.rcode(item, code) for code in codes)

    def change(reply: Message) -> None:
        if reply.rcode == old:
            reply.rcode = new

    return _answer_rule(item, kind, name, change)
