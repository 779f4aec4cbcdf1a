"""Turns logs with one row per request into rates: access logs, and any CSV or JSON Lines with `--values requests`.

Requests are counted per second, or in intervals of up to 10 seconds if the log lasts over an hour. A warning says if
that hides a burst.
"""

import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import islice
from typing import Final, NamedTuple

import numpy as np

from argosy._faults.manifests.fields import dig
from argosy._faults.simulation.inputs.load.dates import read_moment
from argosy._faults.simulation.inputs.load.exports.records import Header, read_json_lines, split_lines
from argosy._faults.simulation.inputs.load.series import MAX_SERIES, LoadFormat, Samples, Series, split_words
from argosy._faults.simulation.inputs.load.table import is_time_name
from argosy._faults.simulation.inputs.load.times import (
    ASSUMED_SECONDS,
    TimeColumn,
    Times,
    count_midnights,
    is_unix_time,
)
from argosy._faults.simulation.inputs.values import MAX_DURATION_S, format_duration, quote
from argosy._faults.simulation.scenario import ScenarioError

MAX_REQUESTS: Final = 2_000_000
ACCESS_LOG_TIME: Final = re.compile(r'\[([0-9]{2}/[A-Za-z]{3}/[0-9]{4}):([0-9:]{8} [-+][0-9]{4})\] "')
_LONGEST_BIN_S: Final = 10
_BURST_REQUESTS: Final = 50
"""Fewer requests in a second can be twice the mean by chance."""
_OFFSET_WORDS: Final = frozenset(("timestamp", "stamp", "ts", "t", "time", "offset"))
_TARGET_FIELDS: Final = ("workload", "deployment", "service", "app")


class Request(NamedTuple):
    """One row of a log."""

    line: int
    time: str
    part: str = ""
    """The name by which `--column` selects the row, such as a sampler's label."""
    weight: int = 1


def count_requests(
    file: str, name: str, rows: Iterable[Request], options: LoadFormat, notes: Sequence[str] = (), time_name: str = ""
) -> list[Series]:
    """Return the rate of all requests as a series called `name`, and then that of each part. Raises ScenarioError."""
    requests = list(islice(rows, MAX_REQUESTS + 1))
    if not requests:
        raise ScenarioError(f"{file} has no requests; export it again")
    if len(requests) > MAX_REQUESTS:
        raise ScenarioError(f"{file} has more than {MAX_REQUESTS:,} requests; pass a part of it, or export rates")

    def locate(index: int) -> str:
        return f"{file} line {requests[index].line}"

    times = TimeColumn(time_name, [each.time for each in requests], locate, options, "point").parse()
    seconds = np.array(count_midnights(times.seconds, locate) if times.base == "clock" else times.seconds)
    offsets_s = np.round(seconds - seconds.min(), 4)
    doubts = [f"{doubt}."] if (doubt := _doubt_unit(times)) else []
    if offsets_s.max() > MAX_DURATION_S:
        raise ScenarioError(
            f"{locate(int(offsets_s.argmax()))} is more than {MAX_DURATION_S // 86_400} days after the first "
            f"request. {doubt or 'Keep only the period to simulate'}"
        )
    # Times without seconds would otherwise put a minute's requests into one second.
    is_by_minute = offsets_s.any() and not (seconds % 60).any()
    bin_s = 60 if is_by_minute else min(_LONGEST_BIN_S, math.ceil(offsets_s.max() / 3600) or 1)
    bins = (offsets_s // bin_s).astype(int)
    weights = np.array([each.weight for each in requests])

    def read(indexes: Sequence[int]) -> Samples:
        counts = np.bincount(bins[indexes], weights[indexes], bins.max() + 1)
        counted = f"The log's requests ({counts.sum():,.0f}) are counted in intervals of {format_duration(bin_s)}."
        busiest = np.bincount(offsets_s[indexes].astype(int), weights[indexes]).max()
        is_flattened = not is_by_minute and busiest > max(_BURST_REQUESTS, 2 * counts.max() / bin_s)
        flattened = (
            f"Its busiest second has {busiest:,.0f} requests, which intervals of {format_duration(bin_s)} flatten. "
            "Pass at most an hour of the log to keep such bursts."
        )
        return Samples(
            times_s=(seconds.min() + bin_s * np.arange(len(counts))).tolist(),
            values=counts.tolist(),
            locate=lambda _: file,
            time_base=times.base,
            period_s=bin_s,
            meaning="requests",
            assumptions=[counted, *notes, *times.assumptions],
            warnings=[*doubts, flattened] if is_flattened else doubts,
        )

    parts = defaultdict(list)
    for index, request in enumerate(requests):
        parts[request.part].append(index)
    total = Series(file=file, name=name, metric=name, read=partial(read, range(len(requests))))
    return [
        total,
        *(
            replace(total, name=part, labels={"name": part}, read=partial(read, indexes), role="part")
            for part, indexes in parts.items()
            if len(parts) < MAX_SERIES and any(parts)
        ),
    ]


def list_access_log(file: str, text: str) -> Iterator[Request]:
    """Yield the requests of a log in the Common or Combined Log Format. Raises ScenarioError."""
    for number, line in enumerate(split_lines(text), start=1):
        if time := ACCESS_LOG_TIME.search(line):
            yield Request(number, f"{time[1]} {time[2]}")
        elif line:
            raise ScenarioError(f"{file} line {number}: {quote(line)} is not a request; remove such lines")


def read_json_log(file: str, text: str, options: LoadFormat) -> list[Series]:
    """Return the series of a log in which each line of JSON is a request. Raises ScenarioError."""
    line, first = next(read_json_lines(file, text))
    names = [name for name in dig(first, default={}) if is_time_name(name)]
    is_dated = any(_is_date(str(first[name])) for name in names)
    offset = "" if is_dated else next((name for name in names if _OFFSET_WORDS & set(split_words(name))), "")
    if not is_dated and not offset:
        raise ScenarioError(f"{file} line {line} has no field with the request's time; call that field `timestamp`")
    requests = list(islice(_list_json_log(file, text, offset), MAX_REQUESTS + 1))
    if offset:
        _check_offsets(file, offset, requests, options)
    return count_requests(file, "requests", requests, options, time_name=offset)


def _list_json_log(file: str, text: str, offset_field: str) -> Iterator[Request]:
    for number, value in read_json_lines(file, text):
        fields = dig(value, default={})
        dates = (str(fields[name]) for name in fields if is_time_name(name) and _is_date(str(fields[name])))
        time = str(fields.get(offset_field, "")) if offset_field else next(dates, "")
        yield Request(number, time, next((str(fields[name]) for name in _TARGET_FIELDS if name in fields), ""))


def _check_offsets(file: str, name: str, requests: Sequence[Request], options: LoadFormat) -> None:
    """Raise ScenarioError if a field of a JSON log could hold response times, or offsets in a smaller unit."""
    cells = [each.time for each in requests]
    times = TimeColumn(name, cells, lambda index: f"{file} line {requests[index].line}", options, "point").parse()
    steps_s = np.diff(times.seconds)
    if min((steps_s < 0).sum(), (steps_s > 0).sum()) > max(1, len(steps_s) / 4):
        raise ScenarioError(
            f"{file}: the values of {quote(name)} are in no order, as response times are. Sort the lines if they are "
            "the requests' times, or else add a field `timestamp`"
        )
    if doubt := _doubt_unit(times):
        raise ScenarioError(f"{file}: {quote(name)} has no unit. {doubt}")


def _doubt_unit(times: Times) -> str:
    """Return a sentence if offsets without a unit are so far apart that they may be milliseconds, or else ''."""
    span_s = max(times.seconds) - min(times.seconds)
    if ASSUMED_SECONDS not in times.assumptions or span_s <= len(times.seconds):
        return ""
    return (
        f"As seconds, the times spread {len(times.seconds):,} requests over {format_duration(span_s)}; pass "
        "`--time-unit ms` or `--time-unit s`"
    )


def read_csv_log(file: str, text: str, headers: Sequence[Header], options: LoadFormat) -> list[Series]:
    """Return the series of a table in which each row is a request. Raises ScenarioError."""
    header, columns = _find_times(file, text, headers)
    target = next((name for name in _TARGET_FIELDS if name in header.names), None)
    rows = (
        Request(row.line, " ".join(map(row.get, columns)), header.get(row, target) if target else "")
        for row in header.read_rows(file, text)
    )
    return count_requests(file, "requests", rows, options, time_name=header.names[columns[0]] if header.names else "")


def _is_date(cell: str) -> bool:
    moment = read_moment(cell)
    return is_unix_time(cell) or bool(moment and moment.dates and moment.time_s is not None)


def _find_times(file: str, text: str, headers: Sequence[Header]) -> tuple[Header, list[int]]:
    """Return the header, which has no names if the file has none, and the columns of the requests' times."""
    for header in headers:
        if {"date", "time"} <= set(header.names):
            return header, [header.names.index("date"), header.names.index("time")]
        if header.separator != " " and (named := [at for at, name in enumerate(header.names) if is_time_name(name)]):
            first = next(header.read_rows(file, text), None)
            dated = [at for at, cell in enumerate(first.cells if first else ()) if _is_date(cell)]
            return header, ([at for at in named if at in dated] or dated or named)[:1]
        if dated := [at for at, cell in enumerate(header.names) if _is_date(cell)]:
            return Header(header.line - 1, header.separator, []), dated[:1]
    raise ScenarioError(f"{file} has no column with the requests' times; call that column `time`")
