"""Decides which series of the load files go to which workloads."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy.config_file.schema import suggest_name
from argosy.objects.durations import SECONDS_PER_UNIT
from argosy.simulation.inputs.catalog import Catalog
from argosy.simulation.inputs.load.numbers import COUNTED_THINGS, RATE_ABBREVIATIONS
from argosy.simulation.inputs.load.series import Series, split_words
from argosy.simulation.inputs.objects import Key
from argosy.simulation.inputs.values import list_names, quote
from argosy.simulation.result import Note
from argosy.simulation.scenario import ScenarioError

_RATE_WORDS: Final = frozenset((*COUNTED_THINGS, *RATE_ABBREVIATIONS, "load", "rate", "traffic", "throughput"))
_FILLER_WORDS: Final = frozenset((*_RATE_WORDS, *SECONDS_PER_UNIT, "per", "http", "total", "count", "value", "1"))
_OTHER_MEASURES: Final = frozenset(("ms", "latency", "percent", "cpu", "cores", "memory", "bytes"))
_WORKLOAD_LABELS: Final = (
    *("workload", "deployment", "statefulset", "destination_workload", "app", "app_kubernetes_io_name"),
    *("exported_service", "service", "job", "container"),
)
"""The labels that most often name a workload. They are tried before all others."""
_PART_LABELS: Final = frozenset(
    "pod instance node zone code status status_code method path route handler uri endpoint".split()  # noqa: SIM905
)
"""Labels that split one workload's load, so that series which differ only in them are added up."""
_POD_SUFFIX: Final = re.compile(r"-([0-9]+|([bcdfghj-np-tv-xz2-9]{6,10}-)?[bcdfghj-np-tv-xz2-9]{5})$")


@dataclass(frozen=True)
class LoadFile:
    """The series of one `--load`."""

    flag: str
    series: Sequence[Series]
    workload: str = ""
    """The workload that the flag names, if any."""


@dataclass
class Assignment:
    """The series of each workload, which are added up if there are several."""

    series: dict[Key, list[Series]] = field(default_factory=dict)
    assumptions: list[Note] = field(default_factory=list)
    ignored: list[Note] = field(default_factory=list)
    chosen: set[Series] = field(default_factory=set)
    """The series that `--column` or the model file assigned."""
    guessed: set[Series] = field(default_factory=set)
    """The series that name no workload, and went to the default targets."""


def assign_series(files: Sequence[LoadFile], columns: Mapping[Key, str], catalog: Catalog) -> Assignment:
    """Assign series to workloads: first as `columns` and the flags say, then by name. Raises ScenarioError."""
    result = Assignment()
    everything = [series for file in files for series in file.series]
    for key, column in columns.items():
        own = [series for file in files if catalog.match(file.workload) == [key] for series in file.series]
        result.series[key] = _select_column(own or everything, column, catalog.labels[key])
    result.chosen = {series for found in result.series.values() for series in found}
    for file in files:
        free = [series for series in file.series if series not in result.chosen]
        found = _match_file(file, free, catalog, result, may_be_unused=len(free) < len(file.series))
        for key, parts in found.items():
            if key in columns:
                continue
            if key in result.series:
                raise ScenarioError(
                    f"{file.flag}: {catalog.labels[key]} already has load from {result.series[key][0].file}; pass "
                    "each file as `--load WORKLOAD=FILE`"
                )
            result.series[key] = parts
    used = {series for found in result.series.values() for series in found}
    for key, parts in result.series.items():
        _check_addable(parts, catalog.labels[key])
        if len(parts) > 1:
            text = f"The load is the sum of {len(parts)} series. Choose one with --column."
            result.assumptions.append(Note(catalog.labels[key], text))
    reason = "It is not the load of any workload. Assign it with `--column WORKLOAD=COLUMN`."
    result.ignored += [Note(f"series {series.name}", reason) for series in everything if series not in used]
    return result


def _select_column(candidates: Sequence[Series], column: str, label: str) -> list[Series]:
    """Return the series with this name, with this value of a label, or with this `LABEL=VALUE`."""
    wanted = column.strip().casefold()
    found = [series for series in candidates if wanted in (series.name.casefold(), series.metric.casefold())]
    found = found or [
        series
        for series in candidates
        if any(
            wanted.replace('"', "") in (value.casefold(), f"{key}={value}".casefold())
            for key, value in series.labels.items()
        )
    ]
    if not found:
        names = [series.name for series in candidates]
        hint = suggest_name(column, names) or (
            f"; there are {list_names(names)}" if names else "; pass one with --load"
        )
        raise ScenarioError(f"the load of {label} is {quote(column)}, but no load file has such a column{hint}")
    return _prefer_rates(found)


def _match_file(
    file: LoadFile, free: Sequence[Series], catalog: Catalog, result: Assignment, *, may_be_unused: bool
) -> dict[Key, list[Series]]:
    """Return the workloads of a file's series that no `--column` has taken."""
    named: dict[Key, list[Series]] = defaultdict(list)
    for series in free:
        keys = _match_series(series, catalog)
        if len(keys) > 1 and not file.workload:
            raise ScenarioError(
                f"{series.file}: {quote(series.name)} fits {catalog.describe(keys)}; choose one with "
                "`--column WORKLOAD=COLUMN`"
            )
        for key in keys:
            named[key].append(series)
    if file.workload:
        try:
            key = catalog.find(file.workload)
        except ValueError as error:
            raise ScenarioError(f"{file.flag}: {error}") from None
        return {} if may_be_unused else {key: _prefer_rates(named.get(key) or free)}
    if named or may_be_unused:
        return {key: _prefer_rates(parts) for key, parts in named.items()}
    parts, targets = _prefer_rates(free), catalog.default_targets
    _check_unnamed(parts, targets, catalog)
    text = "The load file names no workload, so this one gets all of it. Change this with `--load WORKLOAD=FILE`."
    result.assumptions += [Note(catalog.labels[key], text) for key in targets]
    result.guessed.update(parts)
    return dict.fromkeys(targets, parts)


def _match_series(series: Series, catalog: Catalog) -> list[Key]:
    """Return the workloads that a series' labels or its name refer to."""
    labels = series.labels
    namespace = labels.get("exported_namespace") or labels.get("namespace")
    for name in list_target_names(series):
        if found := catalog.match(name):
            return [key for key in found if key.namespace == namespace] or found
    return []


def list_target_names(series: Series) -> list[str]:
    """Return the names of the workloads that a series could be for, most likely first."""
    labels = series.labels
    others = [value for key, value in labels.items() if key not in _PART_LABELS and "namespace" not in key]
    names = [*(labels[key] for key in _WORKLOAD_LABELS if key in labels), *others, labels.get("pod", "")]
    names += [series.metric] if _measures_something_else(series) else _strip_units(series.metric)
    return [each for name in filter(None, names) for each in (name, _POD_SUFFIX.sub("", name))]


def _measures_something_else(series: Series) -> bool:
    words = set(split_words(series.metric.replace("%", " percent")))
    return bool(words & _OTHER_MEASURES) and "count" not in words


def _strip_units(name: str) -> list[str]:
    """Return the names that a column such as `api_server rps` or `web (req/s)` may stand for, longest first."""
    bare = re.sub(r" ?[(\[].*[)\]]$", "", name)
    words = split_words(bare)
    names = [name, bare, "-".join(words)]
    while len(words) > 1 and (words[-1] in _FILLER_WORDS or words[0] in _FILLER_WORDS):
        words.pop(-1 if words[-1] in _FILLER_WORDS else 0)
        names.append("-".join(words))
    return names


def _prefer_rates(candidates: Sequence[Series]) -> list[Series]:
    """Return the series that have numbers and, among those, the ones that are named like a rate of requests."""
    numeric = [series for series in candidates if series.has_numbers] or list(candidates)
    named = [series for series in numeric if not series.metric.startswith("column ")] or numeric
    words = {series: set(split_words(series.metric)) for series in named}
    rates = [series for series in named if words[series] & _RATE_WORDS and words[series] <= _FILLER_WORDS]
    return rates or named


def _check_unnamed(parts: Sequence[Series], targets: Sequence[Key], catalog: Catalog) -> None:
    """Raise ScenarioError unless series that name no workload can go to the default targets."""
    first, workloads = parts[0], catalog.describe(list(catalog.objects))
    if not targets:
        raise ScenarioError(f"{first.file}: no workload serves requests; name one with `--load WORKLOAD=FILE`")
    varying = {key for part in parts for key, _ in part.labels.items() ^ first.labels.items()}
    if len(parts) > 1 and not (varying and varying <= _PART_LABELS):
        raise ScenarioError(
            f"{first.file}: none of its series ({list_names(part.name for part in parts)}) names a workload "
            f"({workloads}). Choose with `--column WORKLOAD=COLUMN`"
            + (", or add them up with `--load WORKLOAD=FILE`" if varying else "")
        )
    if _measures_something_else(first):
        raise ScenarioError(
            f"{first.file}: {quote(first.name)} does not look like load; export requests per second, or pass "
            "`--load WORKLOAD=FILE` if it is"
        )
    if len(catalog.objects) > 1 and not first.labels and (hint := catalog.suggest(first.name)):
        raise ScenarioError(
            f"{first.file}: the column {quote(first.name)} names no workload{hint} Rename it, or pass "
            "`--load WORKLOAD=FILE`"
        )


def _check_addable(parts: Sequence[Series], label: str) -> None:
    """Raise ScenarioError unless the series are parts of one load, such as those of different pods."""
    is_by_pod = all(_POD_SUFFIX.search(part.name) for part in parts) and len({part.name for part in parts}) > 1
    is_by_label = len({part.metric for part in parts}) == 1 and all(part.labels for part in parts)
    is_distribution = any("le" in part.labels or "quantile" in part.labels for part in parts)
    if len(parts) > 1 and (is_distribution or not (is_by_pod or is_by_label)):
        raise ScenarioError(
            f"{parts[0].file}: several series could be the load of {label} "
            f"({list_names(part.name for part in parts)}); choose one with `--column {label}=COLUMN`"
        )
