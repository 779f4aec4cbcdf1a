"""Describes the connections to the outside that a temporary cluster has refused. This is pure."""

import shlex
from collections.abc import Sequence
from typing import Final

MAX_SHOWN: Final = 10


def describe_refusals(refused: Sequence[str]) -> str:
    """Return a sentence, without its period, that lists these `HOST:PORT` and the flags that would allow them."""
    shown = refused[:MAX_SHOWN]
    more = f" and {len(refused) - len(shown)} more" if len(refused) > len(shown) else ""
    flags = shlex.join(word for each in shown for word in ("--allow-host", each))
    return (
        f"The temporary cluster refused connections to {', '.join(shown)}{more}. "
        f"If the check may send real requests there, pass {flags}"
    )


def blame_refusals(problem: str, refused: Sequence[str]) -> str:
    """Return why the application does not work, with any refused connections as the likely cause."""
    return f"{problem}\nLikely cause: {describe_refusals(refused)}" if refused else problem
