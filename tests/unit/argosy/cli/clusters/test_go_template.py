"""`docker inspect --format` templates print what Go's text/template prints, or fail with the reason."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy.cli.clusters.go_template import FUNCTIONS, TemplateError, render

DATA = {"List": [{"Net": "a/16"}, {"Net": "b/64"}], "Map": {"z": "1", "y": ""}, "On": True, "Count": 16}


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ("{{(index .List 1).Net}}", "b/64"),
        ("{{ range .List}}{{.Net}} {{end}}", "a/16 b/64 "),
        ("{{range $key, $value := .Map}}{{$key}}={{$value}}{{$.Count}},{{end}}", "y=16,z=116,"),
        ("{{range $item := .List}}{{println $item.Net}}{{end}}", "a/16\nb/64\n"),
        ('{{index (split (index .List 0 "Net") "/") 0}}', "a"),
        ('{{index .Map "none"}}|{{.Map}} {{.On}} {{len .List}}', "|map[y: z:1] true 2"),
        ("{{.List | json}}", '[{"Net":"a/16"},{"Net":"b/64"}]'),
        ("{{with .Map.y}}{{.}}{{else}}empty{{end}} {{with .Map.z}}{{.}}{{end}}", "empty 1"),
        ("{{if eq .Count 1 16}}{{.Count}}{{end}}{{if not .On}}off{{end}}", "16"),
        ('a {{- printf "%s\\t%d%%" `|)` .Count -}} b', "a|)\t16%b"),
        ("{{$count := .Count}}{{$count}}", "16"),
    ],
)
def test_templates_are_rendered(template: str, expected: str) -> None:
    assert render(template, DATA) == expected


@pytest.mark.parametrize(
    ("template", "reason"),
    [
        ("{{.Missing}}", "no field Missing"),
        ("{{title .On}}", "title is not supported"),
        ("{{index .List 2}}", "out of range"),
        ('{{printf "%q" .On}}', "%q is not supported"),
        ("{{range .List}}", "range has no end"),
        ("{{end}}", "unexpected end"),
        ("{{.On", "not closed"),
        ("{{(.On}}", "not closed"),
        ("{{.On .On}}", "one value"),
        ("{{range .On}}{{end}}", "a list or a map"),
    ],
)
def test_errors_name_the_reason(template: str, reason: str) -> None:
    with pytest.raises(TemplateError, match=reason):
        render(template, DATA)


WORDS = [
    *FUNCTIONS,
    *[
        "}}{{",
        "range",
        "with",
        "else",
        "end",
        "(",
        ")",
        "|",
        ".",
        ".List",
        ".Map",
        "$",
        "$a",
        ":=",
        "0",
        '""',
        '"%"',
        '"',
        "`",
    ],
]


@given(st.lists(st.sampled_from(WORDS), max_size=8))
def test_any_template_gives_text_or_a_template_error(words: list[str]) -> None:
    with contextlib.suppress(TemplateError):
        assert isinstance(render("{{" + " ".join(words) + "}}", DATA), str)
