"""Decodes a load file, and hands it to the reader for its format. The content decides, not the file's name."""

import re
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from argosy._base import yaml_io
from argosy._base.config_file.documents import display_name
from argosy._faults.manifests.fields import dig
from argosy._faults.simulation.inputs.load import prometheus
from argosy._faults.simulation.inputs.load.csv_series import CsvSeries
from argosy._faults.simulation.inputs.load.exports import cloudwatch, datadog, load_testers, request_logs
from argosy._faults.simulation.inputs.load.exports.records import Header, list_headers
from argosy._faults.simulation.inputs.load.series import LoadFormat, Series, check_series_count
from argosy._faults.simulation.inputs.load.table import read_table
from argosy._faults.simulation.inputs.values import MAX_FILE_BYTES, read_bytes
from argosy._faults.simulation.scenario import ScenarioError

MAX_LOG_BYTES: Final = 256 << 20
_HEAD_CHARS: Final = 8192
_CSV_LAYOUTS: Final[dict[tuple[str, ...], Callable[[str, str, Header, LoadFormat], list[Series]]]] = {
    ("metric_name", "timestamp", "metric_value"): load_testers.read_k6_csv,
    ("timestamp", "elapsed", "label"): load_testers.read_jmeter,
    ("timestamp", "name", "requests/s"): load_testers.read_locust,
    **{
        ("timestamp", "unit", statistic): cloudwatch.read_statistics_csv
        for statistic in ("sum", "samplecount", "average", "maximum", "minimum")
    },
    ("full label",): cloudwatch.read_console_csv,
    ("datapoints", "count"): cloudwatch.read_labeled_csv,
    ("distributionid", "timebucket", "requests"): cloudwatch.read_cloudfront_csv,
    ("query", "group", "time", "value"): datadog.read_csv,
}
"""The reader for the files that have a line with all of these cells."""
_SUMMARIES: Final = {
    ("name", "request count", "requests/s"): "Locust's summary; pass the file that ends in _stats_history.csv",
    ("label", "# samples"): "JMeter's summary; pass the file that `jmeter -l` writes",
}
_OTHER_FORMATS: Final = {
    b"PK\x03\x04": "is a spreadsheet such as .xlsx, or a ZIP archive; save the sheet as CSV",
    b"\xd0\xcf\x11\xe0": "is an Excel workbook; save the sheet as CSV",
    b"\x1f\x8b": "is compressed; unpack it with gunzip",
}
_BINARY_GATLING: Final = re.compile(rb"\x00{4}[\x05-\x20]3\.[0-9]+\.")
_COMMENT_LINE: Final = re.compile(r"^(#|//|```).*", re.MULTILINE)
_JSON_START: Final = re.compile(r'\s*(\{\s*["}]|\[\s*[]{[0-9])')


def read_series(path: str, options: LoadFormat) -> list[Series]:
    """Return the series in a load file, or in standard input for `-`. Raises ScenarioError."""
    file = display_name(path)
    text = (
        _decode(file, read_bytes(path, MAX_LOG_BYTES)).replace("\r\n", "\n").replace("\r", "\n").replace("\ufeff", "")
    )
    if not text.strip():
        raise ScenarioError(f"{file} is empty; export the load again")
    if "<testResults" in text[:_HEAD_CHARS]:
        raise ScenarioError(f"{file} is JMeter's XML; run it with -Jjmeter.save.saveservice.output_format=csv")
    if text.lstrip().startswith(("<!", "<html", "<?xml")):
        raise ScenarioError(f"{file} is HTML or XML, perhaps a login page; pass CSV or a Prometheus range export")
    if not (found := _read_layout(file, text, options)):
        raise ScenarioError(f"{file} has no data points; check the query and its time range")
    check_series_count(file, len(found))
    if any(series.labels.get("le") == "+Inf" for series in found):  # This bucket of a histogram includes the others.
        return [each if each.labels.get("le", "+Inf") == "+Inf" else replace(each, role="other") for each in found]
    return found


def _read_layout(file: str, text: str, options: LoadFormat) -> list[Series]:
    head = text[:_HEAD_CHARS]
    if load_testers.K6_JSON_LINE.search(head):
        return load_testers.read_k6_json(file, text, options)
    if request_logs.ACCESS_LOG_TIME.search(head):
        return request_logs.count_requests(file, "requests", request_logs.list_access_log(file, text), options)
    if load_testers.GATLING_RECORD.search(head):
        return load_testers.read_gatling(file, text, options)
    if prometheus.PROMTOOL_HEADING.search(head):
        return prometheus.read_promtool(file, _check_size(file, text))
    if _JSON_START.match(uncommented := _COMMENT_LINE.sub("", text)):
        if options.values == "requests":
            return request_logs.read_json_log(file, text, options)
        return _read_json(file, _check_size(file, uncommented), options)
    headers = list_headers(text)
    for header in headers:
        cells = set(header.names)
        if read := next((read for names, read in _CSV_LAYOUTS.items() if cells.issuperset(names)), None):
            return read(file, text, header, options)
        if problem := next((what for names, what in _SUMMARIES.items() if cells.issuperset(names)), None):
            raise ScenarioError(f"{file} has no times, because it is {problem}")
    if jtl_header := load_testers.find_jtl_header(headers):
        return load_testers.read_jmeter(file, text, jtl_header, options)
    if options.values == "requests":
        return request_logs.read_csv_log(file, text, headers, options)
    return CsvSeries(file, read_table(file, text), options).split()


def _check_size(file: str, text: str) -> str:
    if len(text) > MAX_FILE_BYTES:
        raise ScenarioError(f"{file} is larger than the limit of {MAX_FILE_BYTES >> 20} MiB; use a longer step")
    return text


def _read_json(file: str, text: str, options: LoadFormat) -> list[Series]:
    data = dig(prometheus.parse_json(file, text), default={})
    if "Datapoints" in data:
        return cloudwatch.read_statistics(file, data, options)
    if "MetricDataResults" in data:
        return cloudwatch.read_metric_data(file, data, options)
    if "series" in data:
        return datadog.read_v1(file, data, options)
    if dig(data, "data", "type") == "timeseries_response":
        return datadog.read_v2(file, data, options)
    if dig(data, "metrics", "http_reqs"):
        raise ScenarioError(f"{file} has no times, because it is k6's summary; run k6 with `--out csv=FILE`")
    return prometheus.read_json(file, text)


def _decode(file: str, data: bytes) -> str:
    for signature, problem in _OTHER_FORMATS.items():
        if data.startswith(signature):
            raise ScenarioError(f"{file} {problem}")
    if _BINARY_GATLING.match(data):
        raise ScenarioError(f"{file} is Gatling's binary log; pass the tested server's access log or request rate")
    try:
        text = yaml_io.decode_text(data)
    except yaml_io.YamlError as error:
        raise ScenarioError(f"{file}: {error}") from None
    if "\0" in text:
        raise ScenarioError(f"{file} is not text; pass CSV or a Prometheus range export")
    return text
