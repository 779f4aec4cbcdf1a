"""`argosy explore`: finds an operator's bugs by repeating a scenario with one fault at a time."""

from __future__ import annotations

import json
import os
import shlex
import sys
import traceback
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from argosy.base.errors import UserError, describe_error
from argosy.cli.help_layout import grouped_by
from argosy.cli.options import command_from_dataclass, parse_duration_flag, program_name

if TYPE_CHECKING:
    from argosy.explore.core.points import Point
    from argosy.explore.core.report import Report
    from argosy.explore.settings import Settings

BROKEN_SETUP: Final = 2
INTERRUPTED: Final = 130
MAX_JOBS: Final = 256
MAX_NODES: Final = 100
FLAG_HEADINGS: Final = {
    "Scenario options": "--operator --scenario --setup --service-account --nodes",
    "Exploration options": "--budget --jobs --fault --ignore --patience --settle --replay --list",
    "CI options": "--min-coverage --accept --shard --resume",
    "Output options": "--results --junit --json --help",
}


def _option(metavar: str, text: str) -> typer.models.OptionInfo:
    option: typer.models.OptionInfo = typer.Option(metavar=metavar, help=text, show_default=False)
    return option


@dataclass(frozen=True)
class Options:
    operator: Annotated[str, _option("COMMAND", "Shell command that runs the operator. It gets KUBECONFIG.")]
    scenario: Annotated[
        str,
        _option(
            "PATH",
            "Shell script, or directory of manifests and scripts that are applied in order. A manifest with the word "
            "`delete` in its file name deletes its objects.",
        ),
    ]
    setup: Annotated[
        list[str] | None, _option("PATH", "Manifests or script to apply before the operator starts. Repeatable.")
    ] = None
    service_account: Annotated[
        str, _option("NAMESPACE/NAME", "Run the operator with this service account instead of as an administrator.")
    ] = ""
    budget: Annotated[str, _option("DURATION", "Start no further fault points after this time, such as 5m.")] = ""
    jobs: Annotated[
        int,
        _option("N", "Most busy runs at a time. Runs that only wait are extra, unless N is 1. Default: 6 per CPU."),
    ] = 0
    fault: Annotated[
        list[str] | None,
        _option(
            "NAME",
            "Inject only this fault: crash, lost-response, conflict, error, throttle, lag, stall, drop, "
            "missed-events, missed-deletion, reconnect, downtime or stale-restart. Repeatable.",
        ),
    ] = None
    ignore: Annotated[
        list[str] | None,
        _option("KIND[:PATH]", "Do not compare this kind or field, such as Backup:status.history. Repeatable."),
    ] = None
    patience: Annotated[
        str, _option("DURATION", "How long the operator may take to recover from a fault. Default: 75s.")
    ] = ""
    settle: Annotated[
        str, _option("DURATION", "How long nothing must happen before a clean run's step is over. Default: 1s.")
    ] = ""
    nodes: Annotated[int, _option("N", "Number of nodes, which only simulate containers. Default: 3.")] = 3
    replay: Annotated[str, _option("POINT", "Test only this fault point, as printed with a finding.")] = ""
    list_points: Annotated[bool, typer.Option("--list", help="List the fault points without testing them.")] = False
    min_coverage: Annotated[
        str, _option("PERCENT", "Share of each check's points that must be tried for a pass. Default: 100.")
    ] = ""
    accept: Annotated[list[str] | None, _option("ID", "Do not fail because of this known finding. Repeatable.")] = (
        None
    )
    shard: Annotated[str, _option("K/N", "Test only the Kth of N parts of the points, such as 2/4.")] = ""
    resume: Annotated[bool, typer.Option("--resume", help="Continue the exploration saved in --results.")] = False
    results: Annotated[
        str, _option("DIR", "Directory for the report and recordings. Default: argosy-results/explore.")
    ] = ""
    junit: Annotated[str, _option("FILE", "Also write the results as JUnit XML.")] = ""
    as_json: Annotated[bool, typer.Option("--json", help="Print the results as JSON.")] = False


def register(app: typer.Typer) -> None:
    app.command("explore", cls=grouped_by(FLAG_HEADINGS))(command_from_dataclass(Options, explore))


def explore(options: Options) -> None:
    """Find an operator's bugs by repeating a scenario with one fault at a time.

    Each run gets a new API-only cluster, so this needs no root. The exit code is 0 without findings, 1 with findings,
    2 if the operator or the scenario does not work even without faults, and 3 if too little was tested to tell.
    """
    from argosy.explore.core.report import Report, build_json, build_junit, format_report

    replay_command, report, problem = partial(_build_replay_command, options), Report(is_judged=False), ""
    try:
        if options.junit:  # A path that cannot be written should fail now, not after the exploration.
            Path(options.junit).parent.mkdir(parents=True, exist_ok=True)
            Path(options.junit).write_bytes(build_junit(report, replay_command, "the exploration did not finish"))
        report = _run(options)
    except (UserError, ValueError, OSError) as error:
        problem = describe_error(error)
    except Exception:  # Exit code 1 would claim that there are findings.
        problem = traceback.format_exc()
    if options.junit and os.access(options.junit, os.W_OK) and not os.path.isdir(options.junit):
        Path(options.junit).write_bytes(build_junit(report, replay_command, problem))
    if options.as_json:
        print(json.dumps({**build_json(report, replay_command), "error": problem or None}, indent=2))
    if problem:
        print(f"argosy: {problem}", file=sys.stderr)
        raise typer.Exit(BROKEN_SETUP)
    if not options.as_json:
        print("\n".join(map(str, report.points)) if options.list_points else format_report(report, replay_command))
    else:
        sys.stderr.writelines(f"argosy: {doubt}\n" for doubt in report.doubts)
    if report.is_interrupted:
        raise typer.Exit(INTERRUPTED)
    raise typer.Exit(report.verdict.exit_code if report.verdict else 0)


def _run(options: Options) -> Report:
    from argosy.base.optional_dependencies import require_cluster_extra, require_linux

    require_linux("`argosy explore`")
    require_cluster_extra()
    from argosy.explore import explorer, html_report
    from argosy.explore.core.points import parse_point
    from argosy.explore.progress import TerminalProgress

    try:
        replay = parse_point(options.replay) if options.replay else None
    except ValueError as error:
        raise ValueError(f"--replay {options.replay}: {error}; `--list` prints the fault points") from None
    settings = _read_settings(options)
    with TerminalProgress(sys.stderr) as progress:
        report = explorer.explore(settings, progress, replay=replay, plan_only=options.list_points)
    if problem := html_report.save_report(report, partial(_build_replay_command, options)):
        print(f"argosy: {problem}", file=sys.stderr)
    return report


def _read_settings(options: Options) -> Settings:
    """Validate the flags and read the files. Raises UserError, ValueError or OSError."""
    from argosy.explore import scenario
    from argosy.explore.core.coverage import parse_coverage, parse_shard
    from argosy.explore.core.identity import parse_ids
    from argosy.explore.core.points import FAULTS
    from argosy.explore.settings import SETTLE_S, Settings

    if not options.operator.strip():
        raise ValueError("--operator is empty; pass the command that runs the operator")
    for flag, number, most in (("--jobs", options.jobs, MAX_JOBS), ("--nodes", options.nodes, MAX_NODES)):
        if not 0 <= number <= most:
            raise ValueError(f"{flag} {number}: must be between 0 and {most}")
    faults = [name.strip().lower() for item in options.fault or () for name in item.split(",")]
    if unknown := [name for name in faults if name not in FAULTS]:
        raise ValueError(f"--fault {unknown[0]}: must be one of {', '.join(FAULTS)}")
    setup = [action for path in options.setup or () for action in scenario.read_actions(path, "--setup")]
    installed, actions = scenario.read_scenario(options.scenario)
    return Settings(
        actions=actions,
        setup=[*setup, *installed],
        operator=options.operator,
        service_account=options.service_account,
        nodes=options.nodes,
        ignored=options.ignore or [],
        faults=faults,
        settle_s=_parse_positive_duration(options.settle, "--settle") or SETTLE_S,
        patience_s=_parse_positive_duration(options.patience, "--patience"),
        budget_s=_parse_positive_duration(options.budget, "--budget"),
        jobs=options.jobs,
        min_coverage=parse_coverage(options.min_coverage, "--min-coverage"),
        accepted=dict.fromkeys(parse_ids(options.accept or (), "--accept"), ""),
        shard=parse_shard(options.shard, "--shard"),
        resumes=options.resume,
        results_dir=os.path.abspath(options.results or "argosy-results/explore"),
    )


def _parse_positive_duration(text: str, flag: str) -> float:
    seconds = parse_duration_flag(text, flag) if text else 0.0
    if text and seconds <= 0:
        raise ValueError(f"{flag} {text}: must be more than zero")
    return seconds


def _build_replay_command(options: Options, point: Point) -> str:
    flags = [
        ("--operator", options.operator),
        ("--scenario", options.scenario),
        *(("--setup", path) for path in options.setup or ()),
        ("--service-account", options.service_account),
        *(("--ignore", pattern) for pattern in options.ignore or ()),
        ("--patience", options.patience),
        ("--settle", options.settle),
        ("--nodes", str(options.nodes) if options.nodes != Options.nodes else ""),
        ("--jobs", "1" if options.jobs == 1 else ""),
        ("--results", options.results),
        ("--replay", str(point)),
    ]
    return shlex.join([program_name(), "explore", *(word for flag in flags if flag[1] for word in flag)])
