"""Test the public parser of quantities."""

import pytest

from argosy import parse_quantity


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("500m", "0.5"),
        ("2Ki", "2048"),
        ("1e3", "1000"),
        ("-1500u", "-0.0015"),
        (" 0 ", "0"),
        (1.5, "1.5"),
        (10, "10"),
    ],
)
def test_a_quantity_is_an_exact_number(text: str | float, expected: str) -> None:
    assert str(parse_quantity(text)) == expected


@pytest.mark.parametrize("text", ["", "1gb", "1,5", None])
def test_an_invalid_quantity_is_named(text: str) -> None:
    with pytest.raises(ValueError, match=f"invalid quantity {text!r}"):
        parse_quantity(text)
