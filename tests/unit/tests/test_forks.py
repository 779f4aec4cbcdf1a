"""A forked `argosy` command behaves as the real program does."""

import importlib.util

import pytest

from argosy import testing
from tests.e2e.commands import ARGOSY, run
from tests.runner import forks


def test_the_preloaded_modules_exist() -> None:
    """The fork server ignores those that do not."""
    assert [name for name in forks.PRELOADED if not importlib.util.find_spec(name)] == []


@pytest.mark.parametrize("words", [["version"], ["status"], ["down", "--no-such-flag"]])
def test_output_and_exit_code_are_those_of_the_program(words: list[str]) -> None:
    # The error for a valid name would list the clusters of other tests, which come and go between the two commands.
    options = {"environment": {"ARGOSY_CLUSTER": "Not_A_Name"}, "check": False}
    assert vars(run([*ARGOSY, *words], **options)) == vars(testing.run([*ARGOSY, *words], **options))


def test_a_failure_is_raised() -> None:
    with pytest.raises(testing.CommandFailed, match="exit code 2"):
        run([*ARGOSY, "down", "--no-such-flag"])
