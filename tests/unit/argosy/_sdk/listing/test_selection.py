"""Test that mappings become selectors that mean the same, or are rejected."""

import pytest

from argosy import ApiError
from argosy._sdk.listing.selection import field_selector, label_selector

EXPRESSION = {"key": "c", "operator": "In", "values": ["d", "e"]}


@pytest.mark.parametrize(
    ("labels", "selector"),
    [
        (None, ""),
        ({}, ""),
        ("a in (b)", "a in (b)"),
        ({"a.io/b": "c", "d": ""}, "a.io/b=c,d="),
        ({"matchLabels": {"a": "b"}, "matchExpressions": [EXPRESSION]}, "a=b,c in (d,e)"),
        ({"matchExpressions": [EXPRESSION]}, "c in (d,e)"),
    ],
)
def test_labels(labels: object, selector: str) -> None:
    assert label_selector(labels) == selector


@pytest.mark.parametrize(
    "labels", [{"a": "b,c"}, {"a!": "b"}, {"a": 1}, {"a": None}, [], ["a=b"], {"matchExpressions": [{"key": "a"}]}]
)
def test_invalid_labels(labels: object) -> None:
    with pytest.raises(ApiError, match="invalid label"):
        label_selector(labels)


def test_fields() -> None:
    assert [field_selector(each) for each in (None, "a!=b", {"a": "b,c", "d": ""})] == ["", "a!=b", r"a=b\,c,d="]
    with pytest.raises(ApiError, match="invalid fields"):
        field_selector({"a": True})
