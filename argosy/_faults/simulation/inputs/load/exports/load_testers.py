"""Reads the results of k6 (`--out csv`, `--out json`), JMeter (JTL in CSV), Locust and Gatling.

- For k6, each sample of `http_reqs` or `grpc_req_duration` is one request.
- For JMeter, each row is one, except for transactions and samplers that have no URL.
- For Gatling, each REQUEST record is one.
- For Locust, the rate is the rise of `Total Request Count` in the `Aggregated` rows over 6 seconds. `Requests/s` is
  used if the totals are missing or, with a warning, if the two disagree.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from difflib import SequenceMatcher
from functools import lru_cache, partial
from typing import Final

import numpy as np
from numpy.typing import NDArray

from argosy._faults.manifests.fields import dig
from argosy._faults.simulation.inputs.load.counters import Rises, accumulate_rises
from argosy._faults.simulation.inputs.load.csv_series import CsvSeries
from argosy._faults.simulation.inputs.load.exports.records import Header, read_json_lines, split_lines
from argosy._faults.simulation.inputs.load.exports.request_logs import Request, count_requests
from argosy._faults.simulation.inputs.load.series import LoadFormat, Samples, Series
from argosy._faults.simulation.inputs.load.table import is_time_name, read_table
from argosy._faults.simulation.inputs.values import list_names, quote
from argosy._faults.simulation.scenario import ScenarioError

K6_JSON_LINE: Final = re.compile(r'^\s*\{.*"type": ?"(Metric|Point)"', re.MULTILINE)
GATLING_RECORD: Final = re.compile(
    r'^(?:[^\t\n]*\t[^\t\n]*\t)?"?(?:RUN|USER|REQUEST)"?\t(?:[^\t\n]*\t){0,4}"?[0-9]{13}\b', re.MULTILINE
)
"""A line of `simulation.log`. Before Gatling 2.2, the record's type was in the third column."""
_K6_REQUEST_METRICS: Final = ("http_reqs", "grpc_req_duration")
"""The metrics of which k6 writes one sample for each request."""
_K6_METRICS: Final = re.compile("|".join((*_K6_REQUEST_METRICS, "http_req_duration", "dropped_iterations")))
_K6_JSON_NAME: Final = re.compile(r'"metric": ?"([^"]*)"')
_LOCUST_TOTALS: Final = ("aggregated", "total")
_LOCUST_WINDOW_S: Final = 6
"""A shorter window would invent spikes, because Locust truncates times to seconds and its workers report every 3s."""
_LOCUST_LAG_S: Final = 12
"""How long Requests/s takes to show a change fully. It may not show a spike at the end of a file at all."""
_LOCUST_MAX_FACTOR: Final = 3
_TRANSACTION: Final = re.compile(r"Number of samples in transaction : ([0-9]{1,9})")
_JTL_ROW: Final = re.compile(r"[0-9]{13} [0-9]+ (true|false)")
_JTL_COLUMNS: Final = (
    *("timestamp", "elapsed", "label", "responsecode", "responsemessage", "threadname", "datatype", "success"),
    *("failuremessage", "bytes", "sentbytes", "grpthreads", "allthreads", "url", "latency", "idletime", "connect"),
)
"""JMeter's default columns. Those after `success` depend on its version."""
_ACHIEVED: Final = "This is the rate that the load test achieved, which falls when the tested system is slow."


def read_k6_csv(file: str, text: str, header: Header, options: LoadFormat) -> list[Series]:
    """Return the rate of requests, in all and for each scenario."""
    samples = (
        (metric, Request(row.line, header.get(row, "timestamp"), header.get(row, "scenario")))
        for row in header.read_rows(file, text)
        if _K6_METRICS.fullmatch(metric := header.get(row, "metric_name").lower()) or _resembles_http_reqs(metric)
    )
    return _count_k6(file, samples, options)


def read_k6_json(file: str, text: str, options: LoadFormat) -> list[Series]:
    """Return the rate of requests, in all and for each scenario."""
    samples = (
        (
            dig(point, "metric", default=""),
            Request(line, dig(point, "data", "time", default=""), dig(point, "data", "tags", "scenario", default="")),
        )
        for line, point in read_json_lines(file, text, _is_wanted_k6_line)
        if dig(point, "type") == "Point"
    )
    return _count_k6(file, samples, options)


def _is_wanted_k6_line(line: str) -> bool:
    return bool(_K6_METRICS.search(line)) or any(map(_resembles_http_reqs, _K6_JSON_NAME.findall(line)))


@lru_cache(maxsize=256)
def _resembles_http_reqs(name: str) -> bool:
    """Return whether a name differs from `http_reqs` by about one character."""
    return abs(len(name) - len("http_reqs")) <= 1 and SequenceMatcher(None, name, "http_reqs").ratio() > 0.85


def _count_k6(file: str, samples: Iterable[tuple[str, Request]], options: LoadFormat) -> list[Series]:
    requests, notes = [], {_ACHIEVED}
    counts: Counter[str] = Counter()
    unpaired = ""
    misspelled = ""
    for metric, request in samples:
        counts[metric] += 1
        if metric in _K6_REQUEST_METRICS:
            requests.append(request)
        elif metric == "dropped_iterations":
            notes.add("k6 dropped iterations, so the test was meant to send more than this load.")
        elif not unpaired and counts["http_req_duration"] > counts["http_reqs"]:
            unpaired = f"line {request.line}: this request's sample of http_reqs is missing or has a damaged name"
        elif not misspelled and _resembles_http_reqs(metric):
            misspelled = f"line {request.line}: {quote(metric)} looks like a damaged http_reqs"
    # A custom metric can have any name, so spelling decides only if there are no durations to compare with.
    if counts["http_req_duration"] > counts["http_reqs"] > 0 or (misspelled and not counts["http_req_duration"]):
        raise ScenarioError(f"{file} {unpaired or misspelled}; correct it, or remove the line")
    return count_requests(file, "http_reqs", requests, options, sorted(notes))


def find_jtl_header(headers: Sequence[Header]) -> Header | None:
    """Return the default header if the lines are samples of JMeter, which writes none into an existing file."""
    for row in headers:
        if _JTL_ROW.fullmatch(" ".join(row.names[:2] + row.names[7:8])):
            names = _JTL_COLUMNS if len(row.names) == len(_JTL_COLUMNS) else _JTL_COLUMNS[:8]
            return Header(0, row.separator, list(names))
        if any(map(is_time_name, row.names)):
            break
    return None


def read_jmeter(file: str, text: str, header: Header, options: LoadFormat) -> list[Series]:
    """Return the rate of requests, in all and for each label. Rows that only sum up others are left out."""
    samples, transactions = [], []
    http_labels = set()
    for row in header.read_rows(file, text):
        request = Request(row.line, header.get(row, "timestamp"), header.get(row, "label"))
        if header.get(row, "url") not in ("", "null"):
            http_labels.add(request.part)
        if transaction := _TRANSACTION.match(header.get(row, "responsemessage")):
            transactions.append(request._replace(weight=int(transaction[1])))
        elif re.fullmatch(r"[0-9]{1,9}", count := header.get(row, "samplecount")):
            samples.append(request._replace(weight=int(count)))
        else:
            samples.append(request)
    notes = [_ACHIEVED]
    if http_labels and (scripts := {each.part for each in samples} - http_labels):
        notes.append(f"Samplers without a URL are left out: {list_names(sorted(scripts))}.")
        samples = [each for each in samples if each.part in http_labels]
    # A sample with redirects or embedded resources is followed by LABEL-0, which is the same request, and LABEL-1.
    repeated = {f"{each.part}-0" for each in samples}
    requests = [each for each in samples if each.part not in repeated]
    if len(samples) < sum(each.weight for each in transactions) / 2:  # Only the parent samples were saved.
        requests += transactions
    return count_requests(file, "requests", requests, options, notes)


def read_locust(file: str, text: str, header: Header, options: LoadFormat) -> list[Series]:
    """Return the rate of the `Aggregated` rows, and that of each request name in a full history."""
    columns = CsvSeries(file, read_table(file, text), options, ("type", "name")).split()
    _check_locust_names(file, text, header)
    totals = {tuple(each.labels.items()): each for each in columns if each.metric.casefold() == "total request count"}
    found = []
    for series in columns:
        is_total = series.labels.get("name", "").casefold() in _LOCUST_TOTALS
        if series.metric.casefold() == "requests/s":
            read = partial(_read_locust_rate, series, totals.get(tuple(series.labels.items())))
            # Locust's timer drifts, so that two rows can have the same second.
            rate = replace(series, read=read).amend([_ACHIEVED], duplicates="last")
            found.append(replace(rate, role="load" if is_total else "part"))
        elif is_total:
            found.append(replace(series, role="other"))
    if not any(series.role == "load" for series in found):
        found = [replace(series, role="load") for series in found]
    if not found:
        raise ScenarioError(f"{file} has no values of Requests/s; export it again")
    return found


def _check_locust_names(file: str, text: str, header: Header) -> None:
    """Raise ScenarioError if a row without a request type stands in the place of an `Aggregated` row."""
    rows = [row for row in header.read_rows(file, text) if header.get(row, "type") in ("", "None")]
    times = {header.get(row, "timestamp") for row in rows if header.get(row, "name").casefold() in _LOCUST_TOTALS}
    for row in rows:
        if times and header.get(row, "requests/s") and header.get(row, "timestamp") not in times:
            raise ScenarioError(
                f"{file} line {row.line}: expected the name Aggregated, but found {quote(header.get(row, 'name'))}; "
                "correct it, or remove the line"
            )


def _read_locust_rate(rate: Series, total: Series | None) -> Samples:
    """Return the slope of the running total around each row, because Requests/s lags by several seconds."""
    samples = rate.read()
    counts = total.read().values if total else ()
    rows = [row for row, count in enumerate(counts) if count is not None]
    lags = "so the rate is Requests/s, which lags and flattens spikes."
    if len({samples.times_s[row] for row in rows}) < 2:
        return replace(samples, assumptions=[*samples.assumptions, f"Total Request Count is missing, {lags}"])
    rises = accumulate_rises([samples.times_s[row] for row in rows], [counts[row] or 0 for row in rows])
    slopes = _compute_slopes(rises)
    # Requests/s averages the same requests over a longer window, so the two peaks cannot be far apart.
    reported = max(value or 0 for value in samples.values)
    is_reported = rises.elapsed_s <= rises.elapsed_s[-1] - _LOCUST_LAG_S
    limits = np.where(is_reported, _LOCUST_MAX_FACTOR, _LOCUST_MAX_FACTOR**2) * reported
    if slopes.max() < 0.75 * reported or (reported and (slopes > limits).any()):
        peaks = f"Total Request Count rises by up to {slopes.max():,.1f}/s, but Requests/s peaks at {reported:,.1f}."
        note = f"Total Request Count is missing or too {'low' if slopes.max() < reported else 'high'}, {lags}"
        warning = f"{peaks} The load is Requests/s. Check the file for damaged rows."
        return replace(samples, assumptions=[*samples.assumptions, note], warnings=[warning])
    by_row = {rows[at]: float(slope) for at, slope in zip(rises.indexes, slopes, strict=True)}
    note = f"The rate is the rise of Total Request Count over {_LOCUST_WINDOW_S}s, which flattens shorter spikes."
    values = [by_row.get(row) for row in range(len(counts))]
    return replace(samples, values=values, assumptions=[*samples.assumptions, note], warnings=rises.warnings)


def _compute_slopes(rises: Rises) -> NDArray[np.float64]:
    """Return a running total's rise per second around each of its samples."""
    is_last = np.diff(rises.elapsed_s, append=np.inf) > 0
    times_s, sums = rises.elapsed_s[is_last], rises.sums[is_last]
    starts_s = np.maximum(rises.elapsed_s - _LOCUST_WINDOW_S / 2, times_s[0])
    ends_s = np.minimum(rises.elapsed_s + _LOCUST_WINDOW_S / 2, times_s[-1])
    return np.asarray((np.interp(ends_s, times_s, sums) - np.interp(starts_s, times_s, sums)) / (ends_s - starts_s))


def read_gatling(file: str, text: str, options: LoadFormat) -> list[Series]:
    """Return the rate of requests, in all and for each name. Other records are skipped."""

    def list_requests() -> Iterator[Request]:
        for number, line in enumerate(split_lines(text), start=1):
            cells = [cell.strip(' "') for cell in line.split("\t")]
            if "REQUEST" not in cells[:3:2]:
                continue
            # The columns before the times differ between versions, but the name is always the last of them.
            start = next((at for at in range(2, len(cells) - 1) if all(map(_is_unix_ms, cells[at : at + 2]))), None)
            if start is None:
                raise ScenarioError(
                    f"{file} line {number}: this request has no times; correct it, or remove the line"
                )
            yield Request(number, cells[start], cells[start - 1])

    return count_requests(file, "requests", list_requests(), options, [_ACHIEVED])


def _is_unix_ms(cell: str) -> bool:
    return len(cell) == 13 and cell.isdecimal()
