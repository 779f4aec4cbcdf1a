"""Reads Datadog metrics: the responses of `/api/v1/query` and `/api/v2/query/timeseries`, and a graph's CSV file.

A value is a count or a rate depending on the metric's type, so only the query or the unit can settle which.
"""

import re
from dataclasses import replace
from typing import Any, Final

from argosy._faults.manifests.fields import dig
from argosy._faults.simulation.inputs.load.csv_series import CsvSeries, build_json_series
from argosy._faults.simulation.inputs.load.exports.records import Header
from argosy._faults.simulation.inputs.load.series import LoadFormat, Series
from argosy._faults.simulation.inputs.load.table import read_table
from argosy._faults.simulation.inputs.values import quote
from argosy._faults.simulation.scenario import ScenarioError
from argosy._kube.objects.durations import SECONDS_PER_UNIT

_QUERY: Final = re.compile(
    r"sum:(?P<metric>[\w.]+)\{(?P<scope>[^{}]*)\}( ?by ?\{[^{}]*\})?"
    r"(\.as_(?P<type>count|rate)\(\))?((?<=count\(\))\.rollup\(sum(, ?[0-9]+)?\))?"
)
_LABELS: Final = {"kube_namespace": "namespace", "kube_deployment": "deployment", "pod_name": "pod", "host": "node"}


def read_v1(file: str, data: Any, options: LoadFormat) -> list[Series]:
    """Return the series in a response of `/api/v1/query`. Raises ScenarioError."""
    if data.get("status") == "error":
        raise ScenarioError(f"{file}: Datadog returned an error instead of data: {quote(str(data.get('error')))}")
    found = []
    for item in dig(data, "series", default=[]):
        query = dig(item, "expression", default="") or dig(data, "query", default="")
        if pairs := dig(item, "pointlist", default=[]):
            series = build_json_series(file, query or dig(item, "metric", default=""), pairs, options)
            series = replace(series, metric=dig(item, "metric", default=""))
            found.append(_describe(series, query, dig(item, "scope", default=""), item))
    return found


def read_v2(file: str, data: Any, options: LoadFormat) -> list[Series]:
    """Return the series in a response of `/api/v2/query/timeseries`. Raises ScenarioError."""
    items, times, rows = (dig(data, "data", "attributes", name, default=[]) for name in ("series", "times", "values"))
    if len(items) != len(rows) or any(len(dig(row, default=[])) != len(times) for row in rows):
        raise ScenarioError(f"{file} does not have a value for each series and time; export it again")
    if not times:
        return []
    found = []
    for item, row in zip(items, rows, strict=True):
        tags = ",".join(map(str, dig(item, "group_tags", default=[])))
        metric = f"query{dig(item, 'query_index', default=0) + 1}"
        series = build_json_series(file, f"{metric}{{{tags}}}", list(zip(times, row, strict=True)), options)
        found.append(_describe(replace(series, metric=metric), "", tags, item))
    return found


def read_csv(file: str, text: str, _header: Header, options: LoadFormat) -> list[Series]:
    """Return the series of a table with the columns `query`, `group`, `time` and `value`."""
    return [
        _describe(series, series.labels.get("query", ""), series.labels.get("group", ""))
        for series in CsvSeries(file, read_table(file, text), options, ("query", "group")).split()
    ]


def _describe(series: Series, query: str, tags: str, item: Any = None) -> Series:
    """Return a series with its tags as labels, and with the meaning that its query or unit states."""
    parsed = _QUERY.fullmatch(query)
    pairs = (tag.strip().partition(":") for tag in f"{parsed['scope'] if parsed else ''},{tags}".split(","))
    labels = {_LABELS.get(key, key): value for key, _, value in pairs if value and not key.startswith("!")}
    metric = parsed["metric"] if parsed else series.metric if item else query
    series = replace(series, labels=labels, metric=metric)
    if parsed and parsed["type"] == "count":
        return series.amend(meaning="counts", period_s=max(0, dig(item, "interval", default=0)) or None)
    if parsed and parsed["type"] == "rate":
        return series.amend(period_s=1.0)
    per = "".join(dig(unit, "name", default="") for unit in dig(item, "unit", default=[])[1:2])
    if per in SECONDS_PER_UNIT and (parsed or not query):
        return series.amend(period_s=SECONDS_PER_UNIT[per])
    return series.amend(unclear="is from Datadog, but is not a plain `sum:` with `.as_rate()` or `.as_count()`")
