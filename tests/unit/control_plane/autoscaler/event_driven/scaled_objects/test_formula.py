"""Tests that scaling formulas evaluate as in expr-lang and can do nothing else."""

import math

import pytest

from argosy.control_plane.autoscaler.event_driven.scaled_objects.formula import Formula, FormulaError

VALUES = {"one": 1.0, "two": 2.0, "five": 5.0, "lost": None}


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("(one + two)/2", 1.5),
        ("one > 2 ? one + two : 1", 1),
        ("count([one,two,five],{#>1}) > 1 ? 5 : 0", 5),
        ("one < 2 ? one+two >= 2 ? 5 : 10 : 0", 5),
        ("one > 2 ? 1 : two > 2 ? 2 : 3", 3),
        ("lost ?? lost ?? five ?? 8", 5),
        ("lost ?? lost", None),
        ("one + (lost ?? 2) * 3", 7),
        ("lost == nil ? 4 : lost", 4),
        ("10 - 2 - 3 + 7 % 4", 8),
        ("-two ** 2 + 2 ^ 3 ^ 2", 508),
        ("one < two < five and not (one == two) && !false ? 1_000 : .5e1", 1000),
        ("two in [1, 2] or lost > 1 ? 1 : 0", 1),
        ("two not in [1, 2] ? 1 : 0", 0),
        ("let rest = five - one;\r\n rest * rest", 16),
        ("if one > two { 1 } else { 2 }", 2),
        ("min(five / 0, 10) + max([one, two], 0) + ceil(0.1) + floor(1.9) + round(2.5) + int(-1.7)", 16),
        ("sum(map(filter([one, two, five], # > 1), # * 2)) + mean([1, 3]) + len([1]) + [1, 2][-1]", 19),
        ("all([1, 2], # > 0) && any([1], # == 1) && none([1], # > 1) && one([1, 2], # > 1) ? abs(-3) : 0", 3),
        ("one / 0", math.inf),
    ],
)
def test_formula_evaluates_like_expr_lang(text: str, value: float | None) -> None:
    assert Formula(text, VALUES).evaluate(VALUES) == value


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("one +", "syntax error at"),
        ("one.__class__", "syntax error at '.__class__'"),
        ("tow", "unknown name tow; the triggers are: one, two"),
        ("open(1)", "the function open is not supported"),
        ("one > 1", "expected a number, got a boolean"),
        ("one ? 1 : 2", "expected a boolean, got a number"),
        ("lost + 1", "expected a number, got nil"),
        ("#", "unknown name #"),
        ("[1][1]", "index out of range"),
        ("abs(1, 2)", "too many arguments"),
        ("9 ** 9 ** 9", "range"),
        ("[[1]]", "arrays of arrays"),
        pytest.param("-" * 4000 + "1", "nested too deeply", id="deep"),
        pytest.param("1+" * 3000 + "1", "longer than 4096", id="long"),
        pytest.param("sum([1,2,3,4,5,6,7,8,9], " * 9 + "1" + ")" * 9, "more than 20000 steps", id="slow"),
    ],
)
def test_formula_without_a_numeric_result_raises_with_the_reason(text: str, problem: str) -> None:
    with pytest.raises(FormulaError, match=problem):
        Formula(text, VALUES).evaluate(VALUES)
