"""Test IntOrString values that are numbers or percentages."""

import pytest

from argosy._kube.objects import intstr


def test_int_or_string() -> None:
    assert intstr.resolve_int_or_percent(2, 10, round_up=True) == 2
    assert intstr.resolve_int_or_percent("25%", 3, round_up=True) == 1
    assert intstr.resolve_int_or_percent("25%", 3, round_up=False) == 0
    assert intstr.resolve_int_or_percent("100%", 7, round_up=False) == 7
    for bad in ("25", "%", "-5%", "2.5%", None, True):
        with pytest.raises(ValueError):
            intstr.resolve_int_or_percent(bad, 1, round_up=True)
