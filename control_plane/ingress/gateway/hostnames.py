"""Host names of listeners and routes: a wildcard stands for one label or more, the empty name for any host. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence


def covering(name: str) -> Iterator[str]:
    """The names that take whatever this one takes, the most specific first: itself, wildcards, the empty one."""
    if name:
        yield name
    labels = name.removeprefix("*.").split(".")
    yield from (".".join(["*", *labels[start:]]) for start in range(1, len(labels)))
    yield ""


def in_common(listener: str, route: Sequence[str]) -> list[str]:
    """The names that both take; a route without any has its listener's."""
    wider = set(covering(listener))
    narrowed = [listener if name in wider else name for name in route or ("",)]
    return [name for name in dict.fromkeys(narrowed) if listener in covering(name)]
