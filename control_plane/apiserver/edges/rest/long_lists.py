"""Lists as parts, for `backpressure`: each object's text is made, or taken from the cache, when its turn has come."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain, islice, repeat
from operator import attrgetter
from typing import Final

import orjson

from argosy.control_plane.apiserver.state.request import ListAnswer
from argosy.objects.types import JsonObject

SHORT_BYTES: Final = 128 << 10
"""What has no more is sent at once, with its length."""
LONG_BYTES: Final = 480 << 10
"""What has no more is put together at once, though not before the client takes it: it is one piece then."""
HUGE_BYTES: Final = 4 << 20
"""What is longer is put together beside the loop."""
SMALL_AT_ONCE: Final = 50
"""Rows or metadata that are written together: one by one it takes five times as long."""
_ITEM_INDENT: Final = b"\n    "


def size_of(answer: ListAnswer) -> int:
    return sum(map(len, map(attrgetter("raw"), answer.entries)))


def dumped(objects: Iterator[JsonObject], at_once: int) -> Iterator[bytes]:
    """So many at a time, with commas between them."""
    while group := list(islice(objects, at_once)):
        yield orjson.dumps(group)[1:-1]


def filled(document: bytes, items: Iterable[bytes]) -> Iterator[bytes]:
    """`document` is a list's JSON without its items, which are its last field."""
    following = iter(items)
    return chain(
        (document.removesuffix(b"]}"), next(following, b"")),
        chain.from_iterable(zip(repeat(b","), following)),
        (b"]}",),
    )


def for_people(document: bytes, items: Iterable[bytes]) -> Iterator[bytes]:
    """The same, in lines and indented as orjson does it."""
    yield orjson.dumps(orjson.loads(document), option=orjson.OPT_INDENT_2).removesuffix(b"]\n}")
    comma, end = b"", b"]\n}"
    for item in items:
        text = orjson.dumps(orjson.loads(item), option=orjson.OPT_INDENT_2)
        yield comma + _ITEM_INDENT + text.replace(b"\n", _ITEM_INDENT)
        comma, end = b",", b"\n  ]\n}"
    yield end
