"""Reads CloudWatch metrics: the responses of GetMetricStatistics and GetMetricData, and tables made from them.

The `Sum` of a metric counts the requests in the period that starts at its timestamp. No response states the period.

It is therefore divided by the shortest step, unless the file names a period. A missing period counts as 0, and other
statistics need `--values`.
"""

import re
from collections import defaultdict
from dataclasses import replace
from itertools import islice
from typing import Any, Final

from argosy._faults.manifests.fields import dig
from argosy._faults.simulation.inputs.load.csv_series import CsvSeries, build_json_series
from argosy._faults.simulation.inputs.load.exports.records import Header
from argosy._faults.simulation.inputs.load.series import LoadFormat, Series
from argosy._faults.simulation.inputs.load.table import read_table
from argosy._faults.simulation.scenario import ScenarioError

_STATISTICS: Final = ("Sum", "SampleCount", "Average", "Maximum", "Minimum")
_PER_TARGET: Final = "is the load of one target, whereas RequestCount is that of all"
_REQUEST_METRIC: Final = re.compile(r"(^| )(RequestCount|NumberOfMessagesSent|Invocations)( Sum)?$")
"""The default labels of metrics whose only useful statistic is the Sum."""
_FULL_LABEL: Final = re.compile(r"(?:^| )(?P<metric>\S+) (?P<statistic>[A-Za-z]\S*) (?P<period_s>[1-9][0-9]{0,6})$")
_COUNTS_REQUESTS: Final = re.compile(r"^count$|(requests|request_?count|invocations|messagessent)$", re.IGNORECASE)
_COUNTS_OTHERS: Final = re.compile(r"[345]xx|error|fail|throttle|blocked|hostcount|connectioncount", re.IGNORECASE)
_INCOMPLETE: Final = frozenset(("partialdata", "internalerror", "forbidden"))
_PARTIAL: Final = "has only a part of CloudWatch's result"


def read_statistics(file: str, data: Any, options: LoadFormat) -> list[Series]:
    """Return a series for each statistic in the output of `aws cloudwatch get-metric-statistics`."""
    points = dig(data, "Datapoints", default=[])
    label = dig(data, "Label", default="")
    found = []
    for name in _STATISTICS:
        if pairs := [(dig(each, "Timestamp"), each[name]) for each in points if dig(each, name) is not None]:
            labels = {"unit": dig(points[0], "Unit", default=""), "label": label}
            found.append(replace(build_json_series(file, name, pairs, options), labels=labels))
    return _choose_statistic(found)


def read_statistics_csv(file: str, text: str, _header: Header, options: LoadFormat) -> list[Series]:
    """Return the series of a table whose columns are the fields of data points, such as `Timestamp,Sum,Unit`."""
    return _choose_statistic(CsvSeries(file, read_table(file, text), options, ("unit",)).split())


def _choose_statistic(found: list[Series]) -> list[Series]:
    described = []
    for series in found:
        unit, statistic = series.labels.get("unit", "").casefold(), series.metric.casefold()
        if statistic == "sum" and any("PerTarget" in value for value in series.labels.values()):
            described.append(series.amend(unclear=_PER_TARGET))
        elif statistic == "sum" and _COUNTS_OTHERS.search(metric := series.labels.get("label", "")):
            described.append(series.amend(unclear=_explain_other("Sum", metric)))
        elif (statistic, unit) == ("average", "count/second"):
            described.append(series.amend(period_s=1.0))
        elif statistic == "sum" and unit in ("count", "none"):
            described.append(series.amend(meaning="counts"))
        else:
            other = series.amend(unclear="is not a Sum with the unit Count")
            described.append(other if statistic == "sum" and unit != "count/second" else replace(other, role="other"))
    return _ensure_load(described)


def _explain_other(statistic: str, metric: str) -> str:
    return f"is the {statistic} of {metric}, not the Sum of a known count of all requests, such as RequestCount"


def _ensure_load(described: list[Series]) -> list[Series]:
    """Make every series a candidate if none is known to be the load, so that `--values` can settle it."""
    if any(series.role == "load" for series in described):
        return described
    return [replace(series, role="load") for series in described]


def read_metric_data(file: str, data: Any, options: LoadFormat) -> list[Series]:
    """Return the series in the output of `aws cloudwatch get-metric-data`. Raises ScenarioError."""
    pages: dict[tuple[str, str], list[tuple[Any, Any]]] = defaultdict(list)
    statuses = {}
    for result in dig(data, "MetricDataResults", default=[]):
        key = dig(result, "Id", default=""), dig(result, "Label", default="")
        times, values = dig(result, "Timestamps", default=[]), dig(result, "Values", default=[])
        if len(times) != len(values):
            raise ScenarioError(f"{file} has {len(times)} timestamps for {len(values)} values; export it again")
        pages[key] += zip(times, values, strict=True)
        statuses[key] = dig(result, "StatusCode", default="Complete")
    if data.get("NextToken") or set(statuses.values()) - {"Complete"}:
        raise ScenarioError(f"{file} {_PARTIAL}; export all of its pages")
    return [
        _describe_by_label(replace(build_json_series(file, label or id_, pairs, options), labels={"id": id_}))
        for (id_, label), pairs in pages.items()
        if pairs
    ]


def read_labeled_csv(file: str, text: str, _header: Header, options: LoadFormat) -> list[Series]:
    """Return the series of a table that does not name the statistic."""
    return [_describe_by_label(series) for series in CsvSeries(file, read_table(file, text), options).split()]


def read_console_csv(file: str, text: str, header: Header, options: LoadFormat) -> list[Series]:
    """Return the series of the console's download, whose `Full label` ends with the metric, statistic and period."""
    above = islice(Header(0, header.separator, []).read_rows(file, text), header.line + 1)
    rows = {row.get(header.names.index("full label")).casefold(): row for row in above}
    if "statuscode" in rows and {cell.casefold() for cell in rows["statuscode"].cells} & _INCOMPLETE:
        raise ScenarioError(f"{file} {_PARTIAL}; download a shorter time range")
    table = read_table(file, text)
    described = []
    for series in CsvSeries(file, table, options).split():
        is_known = "full label" in rows and table.names.count(series.name) == 1
        label = _FULL_LABEL.search(rows["full label"].get(table.names.index(series.name))) if is_known else None
        described.append(_describe_by_full_label(series, label) if label else _describe_by_label(series))
    return _ensure_load(described)


def _describe_by_full_label(series: Series, label: re.Match[str]) -> Series:
    metric = label["metric"]
    period_s = float(label["period_s"])
    may_be_load = label["statistic"].casefold() == "sum" and not _COUNTS_OTHERS.search(metric)
    if may_be_load and _COUNTS_REQUESTS.search(metric):
        return series.amend(meaning="counts", period_s=period_s)
    problem = _PER_TARGET if "PerTarget" in metric else _explain_other(label["statistic"], metric)
    return replace(series.amend(unclear=problem, period_s=period_s), role="load" if may_be_load else "other")


def read_cloudfront_csv(file: str, text: str, _header: Header, options: LoadFormat) -> list[Series]:
    """Return the series of the CloudFront console's download, in which `Requests` counts a period."""
    return [
        series.amend(meaning="counts") if series.metric.casefold() == "requests" else replace(series, role="other")
        for series in CsvSeries(file, read_table(file, text), options).split()
    ]


def _describe_by_label(series: Series) -> Series:
    if "PerTarget" in series.metric:
        return series.amend(unclear=_PER_TARGET)
    # The Average, Minimum and Maximum of such a metric are always 1.
    if _REQUEST_METRIC.search(series.metric) and any((value or 0) > 1 for value in series.read().values):
        return series.amend(meaning="counts")
    return series.amend(unclear="is from CloudWatch, but the file does not name its statistic")
