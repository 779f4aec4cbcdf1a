"""`argosy check`: checks whether an application survives rollouts, lost nodes and outages of its dependencies."""

import os
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from argosy._base.optional_dependencies import require_cluster_extra, require_linux
from argosy._base.terminal import sanitize_text
from argosy._faults.check.file.flags import FILE_NAME, Given
from argosy.cli.faults import check_flags
from argosy.cli.faults.chaos_test import (
    JunitOption,
    ReportOption,
    exit_if_setup_is_broken,
)
from argosy.cli.faults.default_cluster import NameOption
from argosy.cli.faults.pod import NamespaceOption
from argosy.cli.options import (
    DEFAULT_NAME,
    OutputOption,
    command_from_dataclass,
    is_json_output,
    parse_duration_flag,
)

if TYPE_CHECKING:
    from argosy._faults.check.options import CheckOptions, Installation
    from argosy._faults.check.result import CheckResult
    from argosy._faults.report.model import Report

FLAG_HEADINGS: Final = {
    "Request options": "--request --eventually --traffic --proto --header --optional --rate --timeout",
    "Temporary cluster options": "--filename --values --set --release --chart-version --patch --image --setup "
    "--jobs --allow-host --no-uplink --keep",
    "Scenario options": "--step --step-until --trust-steps --singleton --only --learnt --no-fixes --outage "
    "--recovery-timeout",
    "File options": "--config --no-config --init --schema",
    "General options": "--strict --accept --report --junit --summary --output --namespace --name --help",
}


def _repeatable(metavar: str, text: str, *flags: str) -> Any:
    return typer.Option(*flags, metavar=metavar, help=text + check_flags.REPEATABLE)


def _switch(flags: str, text: str) -> Any:
    """Return a switch with its opposite, which overrides the file."""
    return typer.Option(flags, help=text, show_default=False)


@dataclass(frozen=True)
class Options:
    """The arguments and flags of `argosy check`."""

    context: typer.Context
    targets: Annotated[
        list[str] | None,
        typer.Argument(
            help="The application, such as helm/shop, deployment/api or app=shop. With -f, the default is all that "
            "is installed.",
            metavar="TARGET…",
        ),
    ] = None
    request: Annotated[
        list[str] | None,
        _repeatable(
            "REQUEST",
            "A request to send, such as 'GET ingress/shop/ --contains tea' or 'POST service/api/orders -d {}'. "
            "By default, the paths come from routes and readiness probes.",
        ),
    ] = None
    eventually: Annotated[
        list[str] | None,
        _repeatable(
            "REQUEST", "A request that must succeed for each {key} that the --request before it has written."
        ),
    ] = None
    traffic: Annotated[
        list[str] | None,
        _repeatable("COMMAND", "Run this command again and again, without a shell, such as 'k6 run smoke.js'."),
    ] = None
    proto: Annotated[
        list[str] | None, _repeatable("FILE", "A .proto file, for a gRPC server without reflection.")
    ] = None
    header: Annotated[
        list[str] | None, _repeatable("'NAME: VALUE'", "A header for all requests.", "--header", "-H")
    ] = None
    optional: Annotated[
        list[str] | None, _repeatable("NAME", "A dependency, such as a cache, whose outage may fail no request.")
    ] = None
    rate: Annotated[float, typer.Option(help="Requests per second in all, but at least two of each request.")] = 10.0
    timeout: Annotated[str, typer.Option(help="Time after which a request has failed.")] = "10s"
    filename: Annotated[
        list[str] | None,
        _repeatable(
            "SOURCE",
            "Install this chart, kustomization or manifest on a temporary cluster, in the order given. A chart may "
            "also be REPOSITORY/NAME or an oci:// address.",
            "--filename",
            "-f",
        ),
    ] = None
    image: Annotated[
        list[str] | None,
        _repeatable("IMAGE", "An archive or a Docker or Podman image that must run. It wins over the pull policy."),
    ] = None
    values: Annotated[list[str] | None, _repeatable("FILE", "A file with values for the chart before it.")] = None
    set_: Annotated[list[str] | None, _repeatable("KEY=VALUE", "A value for the chart before it.", "--set")] = None
    release: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="The release of the chart before it. The default is the chart's name."),
    ] = None
    chart_version: Annotated[
        list[str] | None,
        typer.Option(
            metavar="VERSION", help="The version to fetch of the chart before it. The default is the latest."
        ),
    ] = None
    patch: Annotated[
        list[str] | None,
        _repeatable("FILE", "Merge this patch into the objects, such as the one that a failed check has written."),
    ] = None
    setup: Annotated[
        list[str] | None,
        _repeatable(
            "COMMAND", "Run this command after the installation, without a shell, to migrate, seed or log in."
        ),
    ] = None
    keep: Annotated[bool, _switch("--keep/--no-keep", "Leave the temporary cluster running.")] = False
    jobs: Annotated[
        int,
        typer.Option(
            metavar="COUNT",
            show_default=False,
            help="How many temporary clusters run scenarios side by side. By default, as many as there is room for.",
        ),
    ] = 0
    allow_host: Annotated[
        list[str] | None,
        _repeatable(
            "HOST[:PORT]",
            "A name, address or CIDR outside the temporary cluster that its pods may reach. Others are refused.",
        ),
    ] = None
    no_uplink: Annotated[
        bool,
        _switch("--no-uplink/--uplink", "Give the temporary cluster no outbound access, even for image pulls."),
    ] = False
    step: Annotated[
        list[str] | None,
        _repeatable(
            "COMMAND",
            "Also run this command under load, without a shell, such as 'helm upgrade shop ./chart'. It runs once "
            "and is not undone.",
        ),
    ] = None
    step_until: Annotated[
        str, typer.Option(help="A step is over once this command succeeds. By default, that is when the pods settle.")
    ] = ""
    trust_steps: Annotated[
        bool, _switch("--trust-steps/--no-trust-steps", "Count a step as tested even if it changes no pod.")
    ] = False
    singleton: Annotated[
        list[str] | None,
        _repeatable(
            "WORKLOAD", "A workload with one pod, whose restart may interrupt requests but must end by itself."
        ),
    ] = None
    only: Annotated[
        list[str] | None,
        _repeatable(
            "KIND[:SUBJECT]",
            "Run only this scenario, such as rollout or dependency-hangs:db. The guide and any wrong name list them.",
        ),
    ] = None
    learnt: Annotated[
        list[str] | None, _repeatable("FACT", "What earlier scenarios have shown. Replay commands pass this.")
    ] = None
    no_fixes: Annotated[bool, _switch("--no-fixes/--fixes", "Print the fixes without trying them.")] = False
    outage: Annotated[
        str,
        typer.Option(
            help="How long a dependency is at fault. By default, it refuses connections for 60s, and hangs or is "
            "slow until every probe could have failed."
        ),
    ] = ""
    recovery_timeout: Annotated[str, typer.Option(help="How long the application may take to recover.")] = "90s"
    strict: Annotated[
        bool,
        _switch("--strict/--no-strict", "Also fail for a risk, such as a missing PodDisruptionBudget."),
    ] = False
    accept: Annotated[
        list[str] | None, _repeatable("FINDING", "Do not fail because of the known finding with this ID or name.")
    ] = None
    report: ReportOption = ""
    junit: JunitOption = ""
    summary: Annotated[str, typer.Option(metavar="FILE", help="Also write a summary in Markdown, for a CI job.")] = ""
    output: OutputOption = "text"
    namespace: NamespaceOption = "default"
    name: NameOption = DEFAULT_NAME
    config: Annotated[
        str, typer.Option(metavar="FILE", help=f"The file with options. The default is {FILE_NAME}, if it exists.")
    ] = ""
    no_config: Annotated[bool, typer.Option("--no-config", help=f"Do not read {FILE_NAME}.")] = False
    init: Annotated[
        bool, typer.Option("--init", help=f"Write a commented {FILE_NAME} with the other flags, and check nothing.")
    ] = False
    schema: Annotated[bool, typer.Option("--schema", help="Print that file's JSON schema, for editors.")] = False


class _Command(check_flags.CheckCommand):
    headings = FLAG_HEADINGS


def register(app: typer.Typer) -> None:
    """Add `check` to the `argosy` command."""
    app.command("check", cls=_Command)(command_from_dataclass(Options, check))


def check(options: Options) -> None:
    """Check whether an application survives a rollout, a lost node and the outage of a dependency.

    It sends requests while it runs each scenario, names the cause of each failure, and tries the fixes that are
    changes to a manifest. Pods are replaced, and all else but --step is undone, also after Ctrl-C.

    Options come from argosy-check.yaml in the working directory, and flags override them.

    The exit code is 0 if it passed, 1 if it failed, 2 if the command is wrong or cannot start, and 3 if it is
    inconclusive.
    """
    with exit_if_setup_is_broken():
        if options.init or options.schema:
            _describe_file(options)
            return
        as_json = is_json_output(options.output)
        _, report = _run(options, as_json)
    raise typer.Exit(report.exit_code)


def _describe_file(options: Options) -> None:
    """Print the schema, or write a first file."""
    flags, given = check_flags.describe_flags(options.context), check_flags.list_given(options.context)
    if options.schema:
        from argosy.cli.faults.check_file.schema import format_json_schema

        print(format_json_schema(flags))
        return
    if options.config:
        raise ValueError(f"--init writes {FILE_NAME} in the working directory, so it takes no --config")
    if os.path.lexists(FILE_NAME):
        raise ValueError(f"{FILE_NAME} exists, and --init does not overwrite it; edit it, or move it away")
    require_linux("A check")
    require_cluster_extra()
    from argosy.cli.faults.check_file import starter, suggestions

    if not options.filename and not options.targets:
        given.insert(0, Given("--filename", suggestions.find_source()))
    starter.write_starter(flags, given, _read_installation(options, given), lambda text: print(sanitize_text(text)))


def _run(options: Options, as_json: bool) -> tuple[CheckResult, Report]:
    require_linux("A check")
    require_cluster_extra()
    from argosy._faults.check.run import run_check
    from argosy._faults.report.console import Console
    from argosy._faults.report.files import files_for_errors, outdate_html

    console = Console(as_json)
    outdate_html(options.report, "check")
    with files_for_errors("check", options.junit, options.summary):
        chosen = _read_options(options)
        if chosen.file:
            console.say(f"Using {chosen.file.path}")
    return run_check(options.name, chosen, console)


def _read_installation(options: Options, given: Sequence[Given]) -> Installation:
    from argosy._faults.check.options import Installation, Source

    sources = [
        Source(each, own["--values"], own["--set"], ["", *own["--release"]][-1], ["", *own["--chart-version"]][-1])
        for each, own in check_flags.group(given, "--filename")
    ]
    installation = Installation(
        sources,
        options.image or (),
        options.patch or (),
        options.setup or (),
        options.keep,
        not options.no_uplink,
        options.allow_host or (),
    )
    if not sources and installation != Installation(sources, has_uplink=installation.has_uplink):
        raise ValueError(
            "--image, --patch, --setup, --keep and --allow-host are for a temporary cluster, so they need -f"
        )
    if options.allow_host and options.no_uplink:
        raise ValueError("--allow-host cannot be used with --no-uplink, which lets nothing leave the cluster")
    return installation


def _read_options(options: Options) -> CheckOptions:
    from argosy._faults.check.options import CheckOptions

    given = check_flags.list_given(options.context)
    installation = _read_installation(options, given)
    return CheckOptions(
        options.targets or (),
        namespace=options.namespace,
        requests=[
            text + "".join(f" --eventually {shlex.quote(each)}" for each in own["--eventually"])
            for text, own in check_flags.group(given, "--request")
        ],
        traffic=options.traffic or (),
        protos=options.proto or (),
        headers=options.header or (),
        steps=options.step or (),
        step_until=options.step_until,
        trust_steps=options.trust_steps,
        optional=options.optional or (),
        singletons=options.singleton or (),
        only=options.only or (),
        accept=options.accept or (),
        learnt=options.learnt or (),
        strict=options.strict,
        fixes=not options.no_fixes,
        jobs=options.jobs,
        rate=options.rate,
        timeout_s=parse_duration_flag(options.timeout, "--timeout"),
        outage_s=parse_duration_flag(options.outage, "--outage") if options.outage else 0.0,
        recovery_timeout_s=parse_duration_flag(options.recovery_timeout, "--recovery-timeout"),
        report=options.report,
        junit=options.junit,
        summary=options.summary,
        installation=installation if installation.sources else None,
        file=check_flags.find_file(options.context),
    )
