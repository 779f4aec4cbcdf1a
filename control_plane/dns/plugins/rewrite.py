"""The `rewrite` plugin, which changes a query's name or type and a response's names, TTLs and response code.

Names in this module end in a dot, because Corefile patterns expect that.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

import dns.name

from argosy._kube.cel.patterns import Pattern
from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import QueryContext
from argosy.control_plane.dns.message import PARSE_ERRORS, Message
from argosy.control_plane.dns.plugins.base import PluginSetup

MATCH_TYPES: Final = ("exact", "prefix", "suffix", "substring", "regex")
_VALUES: Final = {
    **dict.fromkeys(("CNAME", "DNAME", "NS", "PTR", "SRV"), "target"),
    "MX": "exchange",
    "SOA": "mname",
    "NAPTR": "replacement",
}
"""The attribute of dnspython's record data that holds the name that the record points to."""

NameRewriter = Callable[[str], str | None]
"""Returns the new name, or None if the name does not match."""
ResponseRewriter = Callable[[Message], None]


@dataclass
class _RewrittenQuery:
    name: str
    type: str
    changes: list[ResponseRewriter]
    """The changes to apply to the response, in reverse order."""


RewriteRule = Callable[[_RewrittenQuery], bool]
"""Rewrites the query in place and returns whether the rule matched."""


class RewritePlugin:
    """The Corefile's `rewrite` plugin, which changes a query's name or type before later plugins see it."""

    def __init__(self, setup: PluginSetup) -> None:
        self._next_handler = setup.next_handler
        self._rules = [_rule(item) for item in setup.directives]

    async def __call__(self, exchange: QueryContext, question: wire.Question) -> bytes:
        query, applied = _RewrittenQuery(question.normalized_name + ".", question.type, []), False
        for rule, stops in self._rules:
            if rule(query):
                applied = True
                if stops:
                    break
        if not applied:
            return await self._next_handler(exchange, question)
        try:
            other = question.with_name_and_type(names.validate_name(query.name), query.type)
        except PARSE_ERRORS:
            return wire.error_response(question, "SERVFAIL")
        data = await self._next_handler(exchange, other)
        try:
            reply = Message.parse(data)
            for change in reversed(query.changes):
                change(reply)
            reply.questions = question.message.questions
            return reply.to_wire()
        except PARSE_ERRORS:
            return wire.error_response(question, "SERVFAIL")


def _rule(item: Directive) -> tuple[RewriteRule, bool]:
    """Parse a `rewrite` directive, whose arguments may continue in a block.

    Return the rule, and whether later rules are skipped once it matches (`stop`, as opposed to `continue`).
    """
    words = [*item.arguments, *(word for option in item.options for word in option.tokens)]
    mode = words.pop(0).lower() if words and words[0].lower() in ("stop", "continue") else "stop"
    field = words.pop(0).lower() if words else ""
    makers = {"name": _name_rule, "type": _type_rule, "ttl": _ttl_rule, "rcode": _rcode_rule}
    if field not in makers:
        raise item.error(f"the field `{field}` is not supported; use one of: {', '.join(makers)}")
    return makers[field](item, words), mode == "stop"


def _match(item: Directive, words: list[str], count: int) -> tuple[str, list[str]]:
    """Split a rewrite rule's `words` into its match type, such as `exact` or `regex`, and its arguments.

    `count` is the number of arguments that the rule takes. If there are exactly that many words, the match type is
    `exact`.
    """
    if len(words) == count:
        return "exact", words
    if len(words) < count or words[0].lower() not in MATCH_TYPES:
        raise item.error(f"expected one of {', '.join(MATCH_TYPES)}, followed by {count} arguments")
    return words[0].lower(), words[1:]


def _rename(item: Directive, kind: str, old: str, new: str) -> NameRewriter:
    if kind == "regex":
        return partial(_by_regex, arguments.parse_regex(item, old), new)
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


def _name_rule(item: Directive, words: list[str]) -> RewriteRule:
    kind, (old, new, *rest) = _match(item, words, 2)
    rename = _rename(item, kind, old, new)
    is_auto, changes = _answer_options(item, rest)

    def rule(query: _RewrittenQuery) -> bool:
        before, after = query.name, rename(query.name)
        if after is None:
            return False
        if is_auto or kind == "exact":
            back = _rename(item, kind, new, old) if kind == "suffix" else partial(_mapped, after.lower(), before)
            query.changes += [partial(_rename_owners, back), partial(_rename_values, back)]
        query.name = after.lower()
        query.changes += changes
        return True

    return rule


def _mapped(old: str, new: str, name: str) -> str | None:
    return name.removesuffix(old) + new if name == old or name.endswith("." + old) else None


def _answer_options(item: Directive, words: Sequence[str]) -> tuple[bool, list[ResponseRewriter]]:
    is_auto = False
    changes: list[ResponseRewriter] = []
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


def _rename_owners(rename: NameRewriter, reply: Message) -> None:
    for record in reply.records():
        if name := rename(wire.name_to_text(record.name).lower()):
            record.name = dns.name.from_text(name).labels


def _rename_values(rename: NameRewriter, reply: Message) -> None:
    for record in reply.records():
        field = _VALUES.get(wire.type_name(record.type))
        if field is None or isinstance(record.data, bytes):
            continue
        if name := rename(getattr(record.data, field).to_text().lower()):
            record.data = record.data.replace(**{field: dns.name.from_text(name)})


def _type_rule(item: Directive, words: list[str]) -> RewriteRule:
    kinds = [word.upper() for word in words]
    if len(kinds) != 2 or not all(map(wire.is_record_type, kinds)):
        raise item.error("`type` needs two record types, such as AAAA A")

    def rule(query: _RewrittenQuery) -> bool:
        if query.type != kinds[0]:
            return False
        query.type = kinds[1]
        return True

    return rule


def _answer_rule(item: Directive, kind: str, name: str, change: ResponseRewriter) -> RewriteRule:
    matches = _rename(item, kind, name, name)

    def rule(query: _RewrittenQuery) -> bool:
        if matches(query.name) is None:
            return False
        query.changes.append(change)
        return True

    return rule


def _ttl_rule(item: Directive, words: list[str]) -> RewriteRule:
    kind, rest = _match(item, words, 2)
    low, dash, high = rest[-1].partition("-")
    least = arguments.parse_number(item, low or "0")
    most = arguments.parse_number(item, high or str(arguments.MAX_TTL_S), least) if dash else least
    if len(rest) != 2:
        raise item.error("`ttl` needs a name and a number or range of seconds")

    def change(reply: Message) -> None:
        for record in reply.records():
            record.ttl = min(max(record.ttl, least), most)

    return _answer_rule(item, kind, rest[0], change)


def _rcode_rule(item: Directive, words: list[str]) -> RewriteRule:
    kind, (name, *codes) = _match(item, words, 3)
    if len(codes) != 2:
        raise item.error("`rcode` needs a name and two response codes")
    old, new = (arguments.parse_rcode(item, code) for code in codes)

    def change(reply: Message) -> None:
        if reply.rcode == old:
            reply.rcode = new

    return _answer_rule(item, kind, name, change)
