"""Tests for extracting a number by valueLocation from each response format."""

import pytest

from argosy.control_plane.autoscaler.event_driven.triggers.trigger import TriggerReadError
from argosy.control_plane.autoscaler.event_driven.triggers.value_location import (
    EXTRACTOR_FACTORIES,
    ValueLocationError,
)

JSON = (
    b'{"a": {"b.c": 7, "list": [{"name": "x.y", "n": "1.5k"}, {"name": "z", "n": 2}], "yes": true, "word": "hush"}}'
)
TEXT = b'# TYPE jobs_total counter\r\njobs_total{queue="a"} 3\r\njobs_total{queue="b",up="1"} 4.5\r\njobs 9'


@pytest.mark.parametrize(
    ("language", "body", "location", "value"),
    [
        ("json", JSON, r"a.b\.c", 7),
        ("json", b"\xef\xbb\xbf" + JSON, "a.list.0.n", 1500),
        ("json", JSON.decode().encode("utf-16"), "a.list.#", 2),
        ("json", JSON, 'a.list.#(name=="x.y").n', 1500),
        ("json", JSON, "a.list.#(n<3).n", 2),
        ("yaml", b"a:\r\n- b: 250m\r\n", "a.0.b", 0.25),
        ("xml", b'<a xmlns="urn:x"><b>1</b><b> 2 </b></a>', "a.b.1", 2),
        ("xml", b"<root><b>3</b></root>", "b", 3),
        ("prometheus", TEXT, 'jobs_total{ queue = "b" }', 4.5),
        ("prometheus", TEXT, "jobs", 9),
    ],
)
def test_value_location_extracts_the_number_in_each_format(
    language: str, body: bytes, location: str, value: float
) -> None:
    assert EXTRACTOR_FACTORIES[language](location)(body) == value


@pytest.mark.parametrize(
    ("language", "body", "location", "problem"),
    [
        ("json", JSON, "a.list.2.n", "has no value at"),
        ("json", JSON, "a.yes", "must point to a numeric value"),
        ("json", JSON, "a.word", "must point to a numeric value"),
        ("json", b"<html>", "a", "is not valid JSON"),
        pytest.param("json", b"[" * 100_000, "a", "is not valid JSON", id="deep"),
        ("yaml", b"a: [", "a", "is not valid YAML"),
        ("xml", b"{}", "a", "is not valid XML"),
        ("prometheus", TEXT, 'jobs_total{queue="c"}', "has no value at"),
    ],
)
def test_non_numeric_value_fails_with_the_reason(language: str, body: bytes, location: str, problem: str) -> None:
    with pytest.raises(TriggerReadError, match=problem):
        EXTRACTOR_FACTORIES[language](location)(body)


@pytest.mark.parametrize(
    ("language", "location"),
    [("json", "a.*"), ("json", "a.#.n"), ("json", "a|@reverse"), ("json", "a."), ("prometheus", 'a{b=~"c"}')],
)
def test_unsupported_value_locations_are_rejected(language: str, location: str) -> None:
    with pytest.raises(ValueLocationError):
        EXTRACTOR_FACTORIES[language](location)
