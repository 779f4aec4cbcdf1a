"""What the last release offered stays, apart from its aliases: names, fixtures, commands, flags and JSON keys."""

from types import ModuleType

import pytest

from tests.released import command_line, environment, json_output, pytest_plugin, python_names, snapshot

PARTS = {
    "python": python_names,
    "pytest": pytest_plugin,
    "command": command_line,
    "json": json_output,
    "environment": environment,
}


@pytest.mark.parametrize(("prefix", "part"), PARTS.items(), ids=PARTS)
def test_everything_that_was_released_is_still_offered(prefix: str, part: ModuleType) -> None:
    current = part.describe()
    for release in snapshot.list_releases():
        released = {subject: words for subject, words in snapshot.read(release).items() if subject.startswith(prefix)}
        assert released
        breaks = snapshot.find_breaks(released, current)
        advice = f"This breaks users of {release}. If they gain, add the step to the changelog and edit the snapshot."
        assert not breaks, "\n".join([advice, *breaks])


def test_every_command_with_json_output_has_a_producer() -> None:
    commands = {
        subject.removeprefix("command argosy ").removesuffix(" ()")
        for subject, words in command_line.describe().items()
        if {"--json=", "--output+="} & set(words)
    }
    # These print Kubernetes objects, or their --output names a file.
    without_own_keys = {"recording show", "operator image", "image from-packages"}
    assert commands - without_own_keys == {output for output in json_output.PRODUCERS if "." not in output}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("a * b=", "a= c= b= * d= **kwargs", None),
        ("a / b", "a b", None),
        ("a * b=", "a **kwargs", "b was removed"),
        ("a **kwargs", "a", "**kwargs was removed"),
        ("a=", "a", "a is now required"),
        ("a", "a * b", "b is now required"),
        ("a b=", "a c= b=", "the positional parameters are no longer a, b"),
        ("a b=", "a * b=", "the positional parameters are no longer a, b"),
        ("a *args", "a b= *args", "the positional parameters are no longer a"),
        ("a", "a /", "a is no longer a keyword"),
        ("async a", "a", "changed between async and sync"),
    ],
)
def test_a_signature_may_only_accept_more_calls(old: str, new: str, expected: str | None) -> None:
    breaks = snapshot.find_breaks({"f()": old.split()}, {"f()": new.split()})
    assert breaks == ([f"f(): {expected}"] if expected else [])


def test_removed_subjects_and_words_are_reported_and_added_ones_are_not() -> None:
    breaks = snapshot.find_breaks({"a": ["x", "y"], "b": []}, {"a": ["z", "x"], "c": []})
    assert breaks == ["a: y was removed", "b was removed"]


def test_an_attribute_must_not_become_a_method() -> None:
    assert snapshot.find_breaks({"A": ["idle"]}, {"A": ["idle"], "A.idle()": []}) == ["A.idle() was an attribute"]
