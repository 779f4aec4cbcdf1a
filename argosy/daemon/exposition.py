"""What a process counted, as Prometheus reads it (text format 0.0.4), with what every process of the cluster tells.

Written by hand, as a node with a hundred pods has some 10,000 samples, which prometheus_client takes a sixth of a
second for; it also renames counters that do not end in `_total`, as some of upstream's do not. What the process
itself uses is the library's to say.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterable, Mapping, Sequence
from types import MappingProxyType
from typing import Final, Protocol, TypeVar

from argosy.base.places import RELEASE

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
_ESCAPES: Final = str.maketrans({"\\": "\\\\", '"': '\\"', "\n": "\\n"})

K = TypeVar("K", bound=tuple[str, ...])


class Distribution(Protocol):
    """What of a Histogram is shown."""

    @property
    def bounds(self) -> Sequence[float]: ...
    @property
    def labels(self) -> Sequence[str]: ...
    def rows(self) -> Iterable[tuple[tuple[str, ...], list[int], float]]: ...


Lines = list[str]
"""Of one metric: its HELP, its TYPE, its samples."""


def braces(names: Sequence[str], values: Sequence[str]) -> str:
    """`{name="value",…}`; empty without labels."""
    if not names:
        return ""
    pairs = [f'{name}="{value.translate(_ESCAPES)}"' for name, value in zip(names, values, strict=True)]
    return "{" + ",".join(pairs) + "}"


def head(name: str, kind: str, about: str) -> Lines:
    return [f"# HELP {name} {about}", f"# TYPE {name} {kind}"]


def family(
    kind: str,
    name: str,
    about: str,
    values: Mapping[K, float] | float,
    labels: Sequence[str] = (),
) -> Lines:
    """A `counter` or `gauge`: one value, or values by those of the labels."""
    if not isinstance(values, Mapping):
        return [*head(name, kind, about), f"{name} {values}"]
    return [*head(name, kind, about), *(f"{name}{braces(labels, key)} {value}" for key, value in values.items())]


def histogram(name: str, about: str, found: Distribution, further: Mapping[str, str] = MappingProxyType({})) -> Lines:
    """`further` labels are the same for all of it."""
    lines = head(name, "histogram", about)
    bounds = [*(str(bound).removesuffix(".0") for bound in found.bounds), "+Inf"]
    names = (*further, *found.labels)
    for own, counts, total in found.rows():
        values = (*further.values(), *own)
        for bound, count in zip(bounds, counts, strict=True):
            lines.append(f"{name}_bucket{braces((*names, 'le'), (*values, bound))} {count}")
        shown = braces(names, values)
        lines += [f"{name}_sum{shown} {total}", f"{name}_count{shown} {counts[-1]}"]
    return lines


def text(families: Iterable[Lines]) -> bytes:
    """Without those that have no samples."""
    return ("\n".join(line for lines in families if len(lines) > 2 for line in lines) + "\n").encode()


def usage() -> list[Lines]:
    """What this process uses."""
    from prometheus_client import ProcessCollector

    found = [
        family(metric.type, sample.name, metric.documentation, sample.value)
        for metric in ProcessCollector(registry=None).collect()
        for sample in metric.samples
    ]
    about = "Tasks of asyncio and threads, which are here what goroutines are to a program in Go"
    return [*found, family("gauge", "go_goroutines", about, _tasks() + threading.active_count())]


def _tasks() -> int:
    """Of the event loop that asks; none where there is none."""
    try:
        return len(asyncio.all_tasks())
    except RuntimeError:
        return 0


def process() -> list[Lines]:
    """What this process uses, and of which release it is."""
    version = {"major": str(RELEASE[0]), "minor": str(RELEASE[1]), "git_version": f"v{RELEASE[0]}.{RELEASE[1]}.0"}
    about = "A metric with a constant 1 value, labeled by the version of Kubernetes whose API this is"
    return [*usage(), family("gauge", "kubernetes_build_info", about, {tuple(version.values()): 1}, tuple(version))]
