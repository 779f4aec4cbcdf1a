"""Named formats: `format.dns1123Label().validate(text)` is optional.none(), or a list of what is wrong.

Upstream: k8s.io/apiserver `pkg/cel/library/format.go`. Functions given to the library cannot return optional values:
`validate` returns the list, and `expand` writes `optional.ofNonZeroValue(…)` around its calls before an expression
is compiled. So a format is only found where it is named; `format.named(text)` is not there.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from argosy.cel.string_formats import FORMATS
from argosy.objects import names

_OPENING: Final = "optional.ofNonZeroValue("
_TOKEN: Final = re.compile(
    r"""//[^\n]*|(?P<raw>[rR]?)(?P<quote>"{3}|'{3}|"|')"""
    r"""|(?P<call>(?<![\w.])format\s*\.\s*\w+\s*\(\s*\)\s*\.\s*validate\s*\()|(?P<open>\()|(?P<close>\))"""
)
_ENDS: Final = {quote: re.compile(rf"(?:\\.|[^\\])*?{quote}", re.DOTALL) for quote in ('"', "'", '"""', "'''")}
_FAULT: Final = re.compile(r"<input>:(?P<line>\d+):(?P<column>\d+)(?P<rest>.*)\n \| .*\n \| \.*\^")


def _prefix(check: Callable[[str], list[str]]) -> Callable[[str], list[str]]:
    """Of what a name starts with, which may end in a dash."""
    return lambda text: check(text[:-2] + "a" if len(text) > 1 and text.endswith("-") else text)


def _fits(form: str, message: str) -> Callable[[str], list[str]]:
    return lambda text: [] if FORMATS[form](text) else [message]


CHECKS: Final[dict[str, Callable[[str], list[str]]]] = {
    "dns1123Label": names.check_label,
    "dns1123Subdomain": names.check_subdomain,
    "dns1035Label": names.check_label_1035,
    "qualifiedName": names.check_qualified_name,
    "dns1123LabelPrefix": _prefix(names.check_label),
    "dns1123SubdomainPrefix": _prefix(names.check_subdomain),
    "dns1035LabelPrefix": _prefix(names.check_label_1035),
    "labelValue": names.check_label_value,
    "uri": _fits("uri", "invalid URI for request"),
    "uuid": _fits("uuid", "does not match the UUID format"),
    "byte": _fits("byte", "invalid base64"),
    "date": _fits("date", "invalid date"),
    "datetime": _fits("datetime", "invalid datetime"),
}


@dataclass
class Expansion:
    """An expression as it is compiled, and what was put in: the offset in it, and the length."""

    text: str
    original: str
    added: list[tuple[int, int]] = field(default_factory=list)

    def original_places(self, message: str) -> str:
        """The compiler's message with the places and lines of the original."""
        return _FAULT.sub(self._place, message) if self.added else message

    def _place(self, match: re.Match[str]) -> str:
        line, column = int(match["line"]), int(match["column"])
        start = sum(len(each) + 1 for each in self.text.split("\n")[: line - 1])
        column -= sum(length for offset, length in self.added if start <= offset < start + column - 1)
        written = self.original.split("\n")[line - 1]
        return f"<input>:{line}:{column}{match['rest']}\n | {written}\n | {'.' * (column - 1)}^"


def expand(text: str) -> Expansion:
    """As it was, when there are no formats, or when parentheses or quotes do not match."""
    unchanged, result = Expansion(text, text), Expansion("", text)
    if "validate" not in text:
        return unchanged
    parts: list[str] = []
    calls: list[bool] = []
    at = done = length = 0
    while token := _TOKEN.search(text, at):
        at = token.end()
        extra = ""
        if quote := token["quote"]:
            at = _end_of_string(text, at, quote, raw=bool(token["raw"]))
            if at < 0:
                return unchanged
        elif token["call"] or token["open"]:
            calls.append(bool(token["call"]))
            extra = _OPENING if token["call"] else ""
        elif token["close"] and calls and calls.pop():
            extra = ")"
        if extra:
            upto = token.start() if token["call"] else at
            parts += text[done:upto], extra
            length += upto - done
            result.added.append((length, len(extra)))
            length += len(extra)
            done = upto
    result.text = "".join(parts) + text[done:]
    return unchanged if any(calls) else result


def _end_of_string(text: str, at: int, quote: str, *, raw: bool) -> int:
    """Behind the closing quote; -1 without one."""
    if raw:
        found = text.find(quote, at)
        return found if found < 0 else found + len(quote)
    match = _ENDS[quote].match(text, at)
    return match.end() if match else -1
