"""Console blocks are read as tests/e2e/cluster/test_docs.py describes them, and outputs are pasted into them."""

from tests.pages.blocks import parse_steps, replace_outputs

PAGE = (
    "x\n```console\n$ one \\\n  more\nsaid\n…\n$ two\n```\n$ not this\n```console\n$ three\na…\n…\n```\n"
    "```console kubectl 1.32\n$ four\n…\n```\n```console kubectl 1.33\n$ not four\n```\n"
)


def test_console_block_is_parsed_into_commands_and_outputs() -> None:
    assert [(step.command, step.shown, step.is_draft) for step in parse_steps(PAGE, 32)] == [
        ("one more", ("said", "…"), False), ("two", (), True), ("three", ("a…", "…"), True), ("four", ("…",), True),
    ]  # fmt: skip


def test_pasted_output_replaces_the_shown_output() -> None:
    one, two, three, *_ = parse_steps(PAGE)
    changed = replace_outputs(PAGE, {one: [], two: ["2", "II"], three: ["3"]})
    assert changed == PAGE.replace("said\n…\n$ two\n", "$ two\n2\nII\n").replace("a…\n…\n", "3\n")
