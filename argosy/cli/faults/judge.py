"""`argosy judge`: judges a check's saved run again, without a cluster."""

from typing import Annotated

import typer

from argosy._base.optional_dependencies import require_cluster_extra
from argosy.cli.faults.chaos_test import JunitOption, ReportOption, exit_if_setup_is_broken
from argosy.cli.options import OutputOption, is_json_output


def register(app: typer.Typer) -> None:
    """Add `judge` to the `argosy` command."""
    app.command("judge")(judge)


def judge(
    files: Annotated[
        list[str],
        typer.Argument(
            metavar="FILE…",
            help="The file .run.xz beside a check's report, those of all its shards, or a directory with them.",
        ),
    ],
    accept: Annotated[
        list[str] | None, typer.Option(metavar="FINDING", help="Also accept the finding with this name. Repeatable.")
    ] = None,
    no_accepted: Annotated[
        bool, typer.Option("--no-accepted", help="Ignore what the check's flags and file had accepted.")
    ] = False,
    strict: Annotated[
        bool | None,
        typer.Option("--strict/--no-strict", help="Whether risks fail the check. By default, as in the saved run."),
    ] = None,
    report: ReportOption = "",
    junit: JunitOption = "",
    summary: Annotated[str, typer.Option(metavar="FILE", help="Also write a summary in Markdown.")] = "",
    output: OutputOption = "text",
) -> None:
    """Judge a saved run of `argosy check` again, and write its reports. This needs no cluster.

    It applies this release's rules to what the check has observed. The runs of all shards get one verdict.
    The exit codes are those of `argosy check`.
    """
    with exit_if_setup_is_broken():
        as_json = is_json_output(output)
        require_cluster_extra()
        from argosy._faults.check.reporting.report import Destinations
        from argosy._faults.check.run import judge_again
        from argosy._faults.report.console import Console

        to = Destinations(report, junit, summary)
        written = judge_again(
            files, accept or (), to, Console(as_json), keeps_accepted=not no_accepted, is_strict=strict
        )
    raise typer.Exit(written.exit_code)
