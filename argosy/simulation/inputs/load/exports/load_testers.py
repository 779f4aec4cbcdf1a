"""Reads the results of k6 (`--out csv`, `--out json`), JMeter (JTL in CSV) and Locust (`_stats_history.csv`)."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from argosy.simulation.inputs.load.csv_series import CsvSeries
from argosy.simulation.inputs.load.exports.records import Header, read_json_lines
from argosy.simulation.inputs.load.exports.request_logs import Request, count_requests
from argosy.simulation.inputs.load.series import LoadFormat, Series
from argosy.simulation.inputs.load.table import read_table
from argosy.simulation.inputs.objects import dig
from argosy.simulation.inputs.values import list_names
from argosy.simulation.scenario import ScenarioError

K6_JSON_LINE: Final = re.compile(r'^\s*\{.*"type": ?"(Metric|Point)"', re.MULTILINE)
_K6_REQUEST_METRICS: Final = ("http_reqs", "grpc_req_duration")
"""The metrics of which k6 writes one sample for each request."""
_K6_METRICS: Final = re.compile("|".join((*_K6_REQUEST_METRICS, "dropped_iterations")))
_TRANSACTION: Final = re.compile(r"Number of samples in transaction : ([0-9]{1,9})")
_ACHIEVED: Final = "This is the rate that the load test achieved, which falls when the tested system is slow."


def read_k6_csv(file: str, text: str, header: Header, options: LoadFormat) -> list[Series]:
    """Return the rate of requests, in all and for each scenario."""
    samples = (
        (metric, Request(row.line, header.get(row, "timestamp"), header.get(row, "scenario")))
        for row in header.read_rows(file, text)
        if _K6_METRICS.fullmatch(metric := header.get(row, "metric_name").lower())
    )
    return _count_k6(file, samples, options)


def read_k6_json(file: str, text: str, options: LoadFormat) -> list[Series]:
    """Return the rate of requests, in all and for each scenario."""
    samples = (
        (
            dig(point, "metric", default=""),
            Request(line, dig(point, "data", "time", default=""), dig(point, "data", "tags", "scenario", default="")),
        )
        for line, point in read_json_lines(file, text, _K6_METRICS.search)
        if dig(point, "type") == "Point"
    )
    return _count_k6(file, samples, options)


def _count_k6(file: str, samples: Iterable[tuple[str, Request]], options: LoadFormat) -> list[Series]:
    requests, notes = [], {_ACHIEVED}
    for metric, request in samples:
        if metric in _K6_REQUEST_METRICS:
            requests.append(request)
        elif metric == "dropped_iterations":
            notes.add("k6 dropped iterations, so the test was meant to send more than this load.")
    return count_requests(file, "http_reqs", requests, options, sorted(notes))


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


def read_locust(file: str, text: str, _header: Header, options: LoadFormat) -> list[Series]:
    """Return the rate of the `Aggregated` rows, and that of each request name in a full history."""
    found = []
    notes = ["Locust averages Requests/s over about 10s, which flattens shorter spikes.", _ACHIEVED]
    for series in CsvSeries(file, read_table(file, text), options, ("type", "name")).split():
        is_total = series.labels.get("name", "").casefold() in ("aggregated", "total")
        if series.metric.casefold() == "requests/s":
            # Locust's timer drifts, so that two rows can have the same second.
            rate = series.amend(notes, duplicates="last")
            found.append(replace(rate, role="load" if is_total else "part"))
        elif is_total:
            found.append(replace(series, role="other"))
    if not any(series.role == "load" for series in found):
        found = [replace(series, role="load") for series in found]
    if not found:
        raise ScenarioError(f"{file} has no values of Requests/s; export it again")
    return found
