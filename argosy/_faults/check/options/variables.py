"""Fills in `${NAME}` from the environment, so that a file that is committed needs no secret.

A variable's value stays one piece of text: its quotes, spaces and commas mean nothing to a command or to Helm.
"""

import re
import shlex
from collections.abc import Callable, Mapping
from typing import Final

from argosy._diagnosis.given_values import GivenValues
from argosy._faults.check.options.option import Kind, Option
from argosy._faults.engine.changes.commands import split_command

_REFERENCE: Final = re.compile(r"\$\$\{|\$\{(?:([A-Za-z_]\w*)(?::-([^{}]*))?\})?", re.ASCII)
_OPTIONS: Final = re.compile(r"(?<=\s)(?=-)")
"""Matches where a request's options begin. Only those are quoted as in a shell."""


def expand(option: Option, text: str, environment: Mapping[str, str]) -> str:
    """Return a value with its variables filled in, and keep them out of output. Raises ValueError or FaultError."""

    def fill(piece: str, escape: Callable[[str], str] = str) -> str:
        return _REFERENCE.sub(lambda match: escape(_look_up(option, match, environment)), piece)

    # Joining the words again would hide a second line or a shell's operator, which `split_command` rejects.
    if option.kind is Kind.COMMAND and "${" in text:
        return shlex.join(map(fill, split_command(text, option.flag)))
    if option.kind is Kind.REQUEST and "${" in text:
        target, *rest = _OPTIONS.split(text, maxsplit=1)
        words = map(fill, shlex.split("".join(rest)))
        return fill(target, lambda value: value.replace(" ", "%20")) + shlex.join(words)
    if option.kind is Kind.SETTING:
        key, _, value = text.partition("=")
        if not (value.startswith("{") and value.endswith("}")):  # Helm reads that as a list.
            value = re.sub(r"(?<!\\),", r"\\,", value)
        return f"{key}={fill(value, lambda found: re.sub(r'([\\,{}])', r'\\\1', found))}"
    return fill(text)


def find_default(text: str) -> str | None:
    """Return the default of a text that is one variable, if it has one."""
    return match[2] if (match := _REFERENCE.fullmatch(text)) else None


def _look_up(option: Option, match: re.Match[str], environment: Mapping[str, str]) -> str:
    if match[0] == "$${":
        return "${"
    name, default = match.groups()
    if name is None:
        raise ValueError("expected ${NAME} or ${NAME:-default}; write $${ for a literal ${")
    # CI systems set a secret that a job may not read, as in a pull request from a fork, to the empty string.
    if not (value := environment.get(name)):
        if default is None:
            raise ValueError(
                f"the variable {name} is not set, or is empty; to leave it to a command, write $${{{name}}}"
            )
        return default
    if option.kind.may_be_secret:
        given = GivenValues()
        given.hide_command(["--set-literal", f"{name}={value}"])
        given.remember()
    return value
