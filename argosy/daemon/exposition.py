"""Renders metrics in the Prometheus text format 0.0.4, and provides the metrics that all processes share.

The rendering is our own because a node with a hundred pods has about 10,000 samples, which take prometheus_client a
sixth of a second. That library also renames counters that do not end in `_total`, and upstream has some. It is used
only for the process's own resource usage.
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
    """The parts of a Histogram that are needed to render it."""

    @property
    def bounds(self) -> Sequence[float]: ...
    @property
    def labels(self) -> Sequence[str]: ...
    def rows(self) -> Iterable[tuple[tuple[str, ...], list[int], float]]: ...


Lines = list[str]
"""The HELP line, the TYPE line and the samples of one metric."""


def braces(names: Sequence[str], values: Sequence[str]) -> str:
    """Format labels as `{name="value",…}`, or return an empty string if there are none."""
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
    """Render a `counter` or `gauge` from a single value, or from values keyed by their label values."""
    if not isinstance(values, Mapping):
        return [*head(name, kind, about), f"{name} {values}"]
    return [*head(name, kind, about), *(f"{name}{braces(labels, key)} {value}" for key, value in values.items())]


def histogram(name: str, about: str, found: Distribution, further: Mapping[str, str] = MappingProxyType({})) -> Lines:
    """Render a histogram. The `further` labels are added to every sample."""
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
    """Join metric families into a response body, omitting those without samples."""
    return ("\n".join(line for lines in families if len(lines) > 2 for line in lines) + "\n").encode()


def usage() -> list[Lines]:
    """Return the resource usage metrics of this process."""
    from prometheus_client import ProcessCollector

    found = [
        family(metric.type, sample.name, metric.documentation, sample.value)
        for metric in ProcessCollector(registry=None).collect()
        for sample in metric.samples
    ]
    about = "Number of asyncio tasks and threads, the equivalent of goroutines"
    return [*found, family("gauge", "go_goroutines", about, _tasks() + threading.active_count())]


def _tasks() -> int:
    """Return the number of tasks in the running event loop, or 0 if there is no loop."""
    try:
        return len(asyncio.all_tasks())
    except RuntimeError:
        return 0


def process() -> list[Lines]:
    """Return this process's resource usage metrics and `kubernetes_build_info`."""
    version = {"major": str(RELEASE[0]), "minor": str(RELEASE[1]), "git_version": f"v{RELEASE[0]}.{RELEASE[1]}.0"}
    about = "A metric with a constant 1 value, labeled by the Kubernetes API version served"
    return [*usage(), family("gauge", "kubernetes_build_info", about, {tuple(version.values()): 1}, tuple(version))]
