"""Parses the user's commands, which run without a shell, and steps, which may also be Python functions."""

import os
import re
import shlex
import shutil
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._base.errors import describe_error
from argosy._diagnosis.given_values import GivenValues
from argosy._diagnosis.why.explanation import sanitize_line
from argosy._faults.engine.changes.running import run_command
from argosy._faults.engine.user_code import call_function
from argosy.deploy.faults.fault import FaultError

StepSource = str | Sequence[str | os.PathLike[str]] | Callable[[], object]
"""A command line, a command's words, or a function."""
_SHELL_OPERATOR: Final = re.compile(r"&&|\|\||[;&|](?!\S)|(?<!\S)(?:2>&1|[12&]?>>?|[<|])")
"""Within a word, such as a URL, most of these characters are plain text."""
_ESCAPE: Final = re.compile(r"\\(?:\r\n|.)", re.DOTALL)
_QUOTED: Final = re.compile(rf"""{_ESCAPE.pattern}|'[^']*'|"(?:\\.|[^"\\])*["]""", re.DOTALL)
_INHERITED_FILE: Final = re.compile(r"(?:.*=|@)?(/dev/stdin|/(?:dev|proc/self)/fd/\d+)")


@dataclass(frozen=True)
class UserCommand:
    """A user's command, which runs without a shell. `parse_command` checks and splits it once."""

    words: tuple[str, ...] = field(repr=False)
    text: str
    """Names the command in messages, in backticks and without the arguments that may be secret."""

    def __str__(self) -> str:
        return self.text


@dataclass(frozen=True)
class UserStep:
    """Something that the user wants done under load."""

    text: str
    run: Callable[[Mapping[str, str]], Awaitable[str | None]]
    """Takes the environment for commands, and returns why it failed, if it did."""


@dataclass(frozen=True)
class Steps:
    """The user's steps, and how to tell that one is over."""

    steps: Sequence[UserStep] = ()
    until: UserStep | None = None
    is_trusted: bool = False
    """Whether a step counts even if it changes no pod."""

    def with_programs(self, directory: str) -> Steps:
        """Return steps whose commands look for programs in a directory first."""

        def adapt(step: UserStep) -> UserStep:
            return UserStep(step.text, lambda own: step.run({**own, "PATH": f"{directory}{os.pathsep}{own['PATH']}"}))

        return replace(self, steps=list(map(adapt, self.steps)))


def parse_steps(
    steps: Sequence[StepSource | UserCommand], until: StepSource | UserCommand, is_trusted: bool
) -> Steps:
    """Check `--step`, `--step-until` and `--trust-steps`. Raises FaultError."""
    return Steps([parse_step(each) for each in steps], parse_condition(until) if until else None, is_trusted)


def parse_condition(source: StepSource | UserCommand) -> UserStep:
    """Check `--step-until`, where a function also fails if it returns a false value other than None.

    Raises FaultError.
    """
    if not callable(source):
        return parse_step(source, "--step-until")

    async def check() -> None:
        if (found := await call_function(source)) is not None and not found:
            raise ValueError(f"the condition returned {found!r}")

    return parse_step(check)


def parse_step(source: StepSource | UserCommand, flag: str = "--step") -> UserStep:
    """Check a step before the test starts. Raises FaultError."""
    if callable(source):
        return UserStep(f"{getattr(source, '__name__', 'a function')}()", lambda _: _run_function(source))
    command = parse_command(source, flag)
    return UserStep(command.text, lambda environment: run_command(command.words, environment))


def parse_command(source: str | Sequence[str | os.PathLike[str]] | UserCommand, flag: str) -> UserCommand:
    """Check and split the command of a flag, unless that has been done. Raises FaultError."""
    if isinstance(source, UserCommand):
        return source
    words = split_command(source, flag)
    if shutil.which(words[0]) is None:
        raise FaultError(f"{flag} {words[0]}: there is no such program, or it is not executable")
    if piped := next(filter(None, map(_INHERITED_FILE.fullmatch, words)), None):
        raise FaultError(f"{flag} {words[0]}: it gets no input, so it cannot read {piped[1]}; name a file")
    given = GivenValues()
    hidden = given.hide_command(words)
    given.remember()
    # The text ends before the first argument that may be secret, or that is a script.
    pairs = enumerate(zip(words, hidden, strict=True))
    shown = next((at for at, (word, safe) in pairs if at and (word != safe or set(word) & set("@ "))), len(words))
    text = sanitize_line(shlex.join(hidden[:shown]), 160) + (" …" if shown < len(words) else "")
    return UserCommand(tuple(words), f"`{text}`")


def format_step(source: StepSource | UserCommand) -> str:
    """Return a step for a replay command, with placeholders for a function and for the values that may be secret."""
    if callable(source):
        return f"COMMAND-FOR-{getattr(source, '__name__', 'FUNCTION')}"
    return shlex.join(GivenValues().hide_command(split_command(source)))


def split_command(source: str | Sequence[str | os.PathLike[str]] | UserCommand, flag: str = "--step") -> list[str]:
    """Return a command's words. Raises FaultError if it is empty, needs a shell or is several commands."""
    if isinstance(source, UserCommand):
        return list(source.words)
    try:
        words = shlex.split(_join_lines(source)) if isinstance(source, str) else [os.fspath(word) for word in source]
    except (ValueError, TypeError) as error:
        raise FaultError(f"{flag}: expected a command or a function: {describe_error(error)}") from None
    if not words:
        raise FaultError(f"{flag}: the command is empty")
    if isinstance(source, str):
        _reject_shell_syntax(source, flag)
    return words


def _join_lines(line: str) -> str:
    """Remove each backslash that continues a line, as a shell does and `shlex` does not."""

    def join(match: re.Match[str]) -> str:
        if match[0].startswith("'"):
            return match[0]
        return _ESCAPE.sub(lambda escape: "" if escape[0][1] in "\r\n" else escape[0], match[0])

    return _QUOTED.sub(join, line)


def _reject_shell_syntax(line: str, flag: str) -> None:
    """Raise FaultError if a shell would take some of these words for another command or for a redirection."""
    unquoted = _QUOTED.sub("_", _join_lines(line)).strip()
    advice = "use a script" if flag == "--step-until" else f"give {flag} each command by itself, or use a script"
    if len(unquoted.splitlines()) > 1:
        raise FaultError(
            f"{flag}: it has several lines, but it is one command and runs without a shell; {advice}. "
            "To continue a line, end it with a backslash"
        )
    if found := _SHELL_OPERATOR.search(unquoted):
        raise FaultError(f"{flag}: it runs without a shell, so {found[0]} has no effect; {advice}")


async def _run_function(function: Callable[[], object]) -> str | None:
    try:
        await call_function(function)
    except Exception as error:
        return sanitize_line(f"it raised {type(error).__name__}: {describe_error(error)}")
    return None
