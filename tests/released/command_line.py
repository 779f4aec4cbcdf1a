"""Describes the CLI: each command's arguments, flags and environment variables, including hidden aliases."""

from collections.abc import Iterator
from typing import Any

import typer.main

from argosy.cli.app import build_app
from argosy.cli.help_layout import ALIASES
from tests.released.snapshot import Interface


def describe() -> Interface:
    commands = dict(_walk("command argosy", typer.main.get_command(build_app())))
    for alias, words in ALIASES.items():
        commands[f"command argosy {alias}"] = commands[f"command argosy {' '.join(words)}"]
    return {f"{subject} ()": list(_parameters(command)) for subject, command in commands.items()}


def _walk(subject: str, command: Any) -> Iterator[tuple[str, Any]]:
    yield subject, command
    for name, subcommand in getattr(command, "commands", {}).items():
        yield from _walk(f"{subject} {name}", subcommand)


def _parameters(command: Any) -> Iterator[str]:
    """Yield the arguments by number, because users do not type their names. `+` marks a flag that takes a value."""
    arguments = [each for each in command.params if each.param_type_name == "argument"]
    for number, argument in enumerate(arguments, 1):
        yield f"{number}" if argument.required else f"{number}="
    yield "*"
    if any(argument.nargs < 0 for argument in arguments):
        yield "...="
    for option in (each for each in command.params if each not in arguments):
        for at, flag in enumerate([*option.opts, *option.secondary_opts]):
            yield flag + ("" if option.is_flag else "+") + ("" if option.required and at == 0 else "=")
        if option.envvar:
            yield f"${option.envvar}="
