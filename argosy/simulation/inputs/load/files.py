"""Decodes a load file, and hands it to the reader for its format. The content decides, not the file's name."""

from __future__ import annotations

import re
from typing import Final

from argosy import yaml_io
from argosy.config_file.documents import display_name
from argosy.simulation.inputs.load import prometheus
from argosy.simulation.inputs.load.csv_series import CsvSeries
from argosy.simulation.inputs.load.series import LoadFormat, Series, check_series_count
from argosy.simulation.inputs.load.table import read_table
from argosy.simulation.inputs.values import read_bytes
from argosy.simulation.scenario import ScenarioError

_OTHER_FORMATS: Final = {
    b"PK\x03\x04": "is a spreadsheet such as .xlsx, or a ZIP archive; save the sheet as CSV",
    b"\xd0\xcf\x11\xe0": "is an Excel workbook; save the sheet as CSV",
    b"\x1f\x8b": "is compressed; unpack it with gunzip",
}
_COMMENT_LINE: Final = re.compile(r"^(#|//|```).*", re.MULTILINE)
_JSON_START: Final = re.compile(r'\s*(\{\s*["}]|\[\s*[]{[0-9])')


def read_series(path: str, options: LoadFormat) -> list[Series]:
    """Return the series in a load file, or in standard input for `-`. Raises ScenarioError."""
    file = display_name(path)
    text = _decode(file, read_bytes(path)).replace("\r\n", "\n").replace("\r", "\n").replace("\ufeff", "")
    if not text.strip():
        raise ScenarioError(f"{file} is empty; export the load again")
    if text.lstrip().startswith(("<!", "<html", "<?xml")):
        raise ScenarioError(f"{file} is HTML or XML, perhaps a login page; pass CSV or a Prometheus range export")
    if prometheus.PROMTOOL_HEADING.search(text[:8192]):
        found = prometheus.read_promtool(file, text)
    elif _JSON_START.match(uncommented := _COMMENT_LINE.sub("", text)):
        found = prometheus.read_json(file, uncommented)
    else:
        found = CsvSeries(file, read_table(file, text), options).split()
    check_series_count(file, len(found))
    return found


def _decode(file: str, data: bytes) -> str:
    for signature, problem in _OTHER_FORMATS.items():
        if data.startswith(signature):
            raise ScenarioError(f"{file} {problem}")
    try:
        text = yaml_io.decode_text(data)
    except yaml_io.YamlError:
        # Only names can have other than ASCII, so a wrong guess of the code page cannot change a number.
        encoding = "utf-16-le" if data[1:4:2] == b"\0\0" else "utf-16-be" if data[:4:2] == b"\0\0" else "cp1252"
        text = data.decode(encoding, "replace")
    if "\0" in text:
        raise ScenarioError(f"{file} is not text; pass CSV or a Prometheus range export")
    return text
