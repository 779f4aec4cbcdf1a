"""Turns a command's options back into the flags that repeat its run."""

import dataclasses
import shlex
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from argosy._base.well_known import SECRET_PLACEHOLDER
from argosy._diagnosis.recording.credentials import REDACTED
from argosy.deploy.lifecycle.known_secrets import redact_output


def redact_command(command: str) -> str:
    """Return a command with placeholders for what the redactor finds, whose own mark is a syntax error."""
    return shlex.join(redact_output(word).replace(REDACTED, SECRET_PLACEHOLDER) for word in shlex.split(command))


def list_flags(options: Any, flags: Mapping[str, str], **formats: Callable[[Any], str]) -> Iterator[str]:
    """Yield the words for each field of a dataclass that `flags` names and that does not have its default.

    A list repeats its flag. `formats` has the function that writes a field's values, if they may be secret.
    """
    defaults = {each.name: each.default for each in dataclasses.fields(options)}
    for flag, name in flags.items():
        value = getattr(options, name)
        if value == defaults[name]:
            continue
        if isinstance(value, bool):
            yield flag
        elif isinstance(value, int | float):
            yield from (flag, str(value).removesuffix(".0") + ("s" if name.endswith("_s") else ""))
        else:
            for each in value if isinstance(value, list | tuple) else [value]:
                yield from (flag, formats.get(name, str)(each))
