"""`argosy doctor`: checks whether this host can run clusters, and prints a fix for each problem."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict
from typing import TYPE_CHECKING

import typer

from argosy.cli.options import OutputOption, is_json_output

if TYPE_CHECKING:
    from argosy.deploy.machine.checks.result import CheckResult


def register(app: typer.Typer) -> None:
    """Add the `argosy doctor` command to the CLI."""
    app.command("doctor")(doctor)


def doctor(output: OutputOption = "text") -> None:
    """Check whether this machine can run clusters.

    The command prints a fix for each problem and changes nothing. It exits with 1 if it finds a problem.
    """
    from argosy.deploy.machine import preflight
    from argosy.deploy.machine.checks.result import CheckStatus

    as_json, found = is_json_output(output), preflight.run_all_checks()
    counts = Counter(result.status for _, result in found)
    if as_json:
        checks = [{"check": name, **asdict(result)} for name, result in found]
        print(json.dumps({"ok": not counts[CheckStatus.PROBLEM], "checks": checks}, indent=1))
    else:
        print_results(found)
        problems, warnings, skipped = (
            counts[item] for item in (CheckStatus.PROBLEM, CheckStatus.WARNING, CheckStatus.NOT_CHECKED)
        )
        print(f"Problems: {problems}. Warnings: {warnings}. Not checked: {skipped}.")
    if counts[CheckStatus.PROBLEM]:
        raise typer.Exit(1)


def print_results(found: Sequence[tuple[str, CheckResult]]) -> None:
    """Print the result of each host check on a line, with the suggested fix below it."""
    for name, result in found:
        print(f"{result.status:<12} {name:<10} {result.message}")
        if result.fix:
            print(f"{'':<23} Fix: {result.fix}".replace("\n", f"\n{'':<29}"))
