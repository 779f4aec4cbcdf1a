"""Test that the values which skip Typer's validation get the result that it would give."""

import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import typer.main

from argosy.cli import app, plain_values

SAMPLES = (None, "", " a ", "7", 7, -1, 0.5, True, (), ("a", "b"), ["a"], (1,))


def list_parameters(command: Any) -> Iterator[Any]:
    yield from command.params
    for inner in getattr(command, "commands", {}).values():
        yield from list_parameters(inner)


def coerce(validator: Any, value: object, param: Any, context: Any) -> str:
    try:
        return repr(validator.coerce(value, param=param, ctx=context))
    except Exception as error:
        return repr(error)


def test_every_parameter_gets_what_typer_would_give_it() -> None:
    command = typer.main.get_command(app.build_app())
    context = command.context_class(command)
    parameters = [each for each in list_parameters(command) if not each.type_descriptor.is_file]
    assert len(parameters) > 100
    for param in parameters:
        typers = param.get_runtime_param()
        with plain_values.skipping_validation():
            ours = param.get_runtime_param()
        assert ours is not typers
        for value in SAMPLES:
            assert coerce(ours, value, param, context) == coerce(typers, value, param, context), param.name


def test_names_and_defaults_do_not_import_pydantic() -> None:
    line = [sys.executable, "-X", "importtime", "-m", "argosy.cli", "image", "load", "a.tar", "--name", "no-such"]
    done = subprocess.run(line, capture_output=True, text=True, check=False)
    assert "no-such" in done.stderr.splitlines()[-1]
    assert "pydantic" not in done.stderr
