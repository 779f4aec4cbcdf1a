"""Gives objects names that are the same in every run, by replacing the random parts of their names with `*`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from argosy.explore.core.trace import Ref, Trace

_WORD: Final = re.compile(r"[^-.]+")


class StableNames:
    """The random parts of names, learned from clean runs.

    The API server's generated names are known from `generateName`. Any other random part is a word that is missing
    from some clean run's names.
    """

    def __init__(self, traces: Sequence[Trace]) -> None:
        names = [{_without_suffix(ref.name, trace) for ref in trace.uids.values()} for trace in traces]
        words = [{word for name in run for word in _WORD.findall(name)} for run in names]
        self._stable_words = set.intersection(*words) if words else set()
        self._patterns = {self._mask(name) for run in names for name in run}

    def of_name(self, name: str, trace: Trace) -> str:
        """Return the stable form of a name from `trace`. A name unlike any of the clean runs stays as it is."""
        name = _without_suffix(name, trace)
        masked = self._mask(name)
        return masked if masked in self._patterns else name

    def of(self, ref: Ref, trace: Trace) -> Ref:
        """Return the stable form of a reference from `trace`. Several objects may share it."""
        return Ref(ref.kind, ref.resource, self.of_name(ref.namespace, trace), self.of_name(ref.name, trace))

    def _mask(self, name: str) -> str:
        return _WORD.sub(lambda word: word[0] if word[0] in self._stable_words else "*", name)


def _without_suffix(name: str, trace: Trace) -> str:
    return f"{trace.generated[name]}*" if name in trace.generated else name
