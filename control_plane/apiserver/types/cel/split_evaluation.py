"""Evaluates an expression in parts whose loops are too many for the library in one go.

The library stops after 10,000 steps of loops, which a comparison of a hundred items with each other takes; upstream
lets an expression cost 1,000,000. What `&&` and `||` join is taken apart here, and the list of the outermost `all`,
`exists` or `exists_one`; each part has the library's bound for itself.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache, partial
from typing import Any, Final

from argosy.cel import error_messages
from argosy.cel.environment import CelError, Environment, Expression

_TOKEN: Final = re.compile(
    r"""//[^\n]*|[rRbB]*(?:\"{3}[\s\S]*?\"{3}|'{3}[\s\S]*?'{3}|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')"""
    r"""|\|\||&&|[\w.\s]+|."""
)
_LOOP: Final = re.compile(r"(?P<list>[\s\S]+?)\.\s*(?P<macro>all|exists|exists_one)\s*")
_VARIABLE: Final = re.compile(r"\s*([A-Za-z_]\w*)\s*,")
_CHUNK: Final = "argosy_chunk"
Data = Mapping[str, Any]


def evaluate(text: str, data: Data, spend: Callable[[], None]) -> Any:
    """The value of an expression of untyped variables that had too many steps. Calls `spend` before each part. Raises
    CelError; with TOO_MANY_STEPS for what cannot be taken apart."""
    found = _in_parts(text, data, spend)
    if found is None:
        raise CelError(error_messages.TOO_MANY_STEPS)
    return found


def _try(text: str, data: Data, spend: Callable[[], None]) -> Any:
    """As a whole if that will do."""
    spend()
    try:
        return _compile(text, tuple(sorted(data))).evaluate(data)
    except CelError as error:
        if str(error) != error_messages.TOO_MANY_STEPS:
            raise
    return evaluate(text, data, spend)


@lru_cache(maxsize=256)
def _compile(text: str, variables: tuple[str, ...]) -> Expression:
    return _environment(variables).compile(text)


@lru_cache(maxsize=64)
def _environment(variables: tuple[str, ...]) -> Environment:
    return Environment(dict.fromkeys(variables, "dyn"))


def _in_parts(text: str, data: Data, spend: Callable[[], None]) -> bool | None:
    """None for what cannot be taken apart."""
    for operator, ends in (("||", True), ("&&", False)):
        parts = _split(text, operator)
        if len(parts) > 1:
            return _joined((partial(_try, part, data, spend) for part in parts), ends)
    text = text.strip()
    if text.startswith("!"):
        found = _in_parts(text[1:], data, spend)
        return None if found is None else not found
    opening = _last_bracket(text)
    if opening == 0:
        return _in_parts(text[1:-1], data, spend)
    head, body = _LOOP.fullmatch(text, 0, max(opening, 0)), text[opening + 1 : -1]
    variable = _VARIABLE.match(body)
    if opening < 0 or head is None or variable is None:
        return None
    listed = _try(head["list"], data, spend)
    if not isinstance(listed, list | dict):
        return None
    items = [_plain(item) for item in listed]
    step = body[variable.end() :]
    if head["macro"] == "exists_one":
        counts = _chunks(f"size({_CHUNK}.filter({variable[1]}, {step}))", items, data, spend)
        return sum(count() for count in counts) == 1
    values = _chunks(f"{_CHUNK}.{head['macro']}({variable[1]}, {step})", items, data, spend)
    return _joined(values, head["macro"] == "exists")


def _chunks(text: str, items: list[Any], data: Data, spend: Callable[[], None]) -> Iterator[Callable[[], Any]]:
    """The values of a loop over parts of a list, as large as the library's bound lets them be."""
    compiled = _compile(text, tuple(sorted({*data, _CHUNK})))
    at, size = 0, max(len(items) // 2, 1)

    def value() -> Any:
        nonlocal at, size
        while True:
            spend()
            chunk, start = items[at : at + size], at
            at += len(chunk)
            try:
                return compiled.evaluate({**data, _CHUNK: chunk})
            except CelError as error:
                if str(error) != error_messages.TOO_MANY_STEPS or size == 1:
                    raise
            at, size = start, size // 2

    while at < len(items):
        yield value


def _plain(item: Any) -> Any:
    """The library gives what is in lists as handles, and takes none."""
    return item.plain_value() if hasattr(item, "plain_value") else item


def _joined(values: Iterable[Callable[[], Any]], ends: bool) -> bool:
    """`||` and `exists` end with the first true value, `&&` and `all` with the first false one; then what failed
    before counts for nothing. Raises CelError."""
    fault: CelError | None = None
    for value in values:
        try:
            if value() is ends:
                return bool(ends)
        except CelError as error:
            if str(error) == error_messages.TOO_MANY_STEPS:
                raise
            fault = fault or error
    if fault is not None:
        raise fault
    return not ends


def _tokens(text: str) -> Iterator[tuple[int, str, int]]:
    """(offset, word, how many brackets are open before it)."""
    depth = 0
    for match in _TOKEN.finditer(text):
        word = match[0]
        yield match.start(), word, depth
        depth += (word in ("(", "[", "{")) - (word in (")", "]", "}"))


def _split(text: str, operator: str) -> list[str]:
    """What an operator joins; the whole where a condition (`a ? b : c`) binds less."""
    parts, start = [], 0
    for offset, word, depth in _tokens(text):
        if depth == 0 and word == "?":
            return [text]
        if depth == 0 and word == operator:
            parts.append(text[start:offset])
            start = offset + len(operator)
    return [*parts, text[start:]]


def _last_bracket(text: str) -> int:
    """Where the parenthesis opens that ends a text which is one term; -1 for others."""
    opening = -1
    for offset, word, depth in _tokens(text):
        if depth:
            continue
        if word == "(":
            opening = offset
        elif word not in ("[", "{") and re.fullmatch(r"[\w.\s]+", word) is None:
            return -1
    return opening if text.endswith(")") else -1
