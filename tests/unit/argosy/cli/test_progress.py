"""Tests for the lines that report a command's steps."""

import pytest

from argosy.cli.progress import Progress


@pytest.mark.parametrize("error", [OSError, KeyboardInterrupt])
def test_result_is_stated_only_if_the_step_succeeds(error, capsys) -> None:
    with pytest.raises(error), Progress().step("it is saved", to="save it"):
        raise error
    assert capsys.readouterr().out == " ✗ failed to save it\n"
    with Progress().step("it is saved", to="save it"):
        pass
    assert capsys.readouterr().out.startswith(" ✓ it is saved ")
