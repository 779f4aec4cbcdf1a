"""`argosy chaos test`: checks whether an application loses data under faults."""

import contextlib
import sys
import traceback
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from argosy._base.errors import UserError, describe_error
from argosy._base.terminal import sanitize_text
from argosy._base.verdict import Verdict
from argosy._faults.errors import MachineTrouble
from argosy.cli.faults.default_cluster import NameOption
from argosy.cli.faults.pod import NamespaceOption
from argosy.cli.help_layout import grouped_by
from argosy.cli.options import (
    DEFAULT_NAME,
    OutputOption,
    command_from_dataclass,
    is_json_output,
    parse_duration_flag,
)

if TYPE_CHECKING:
    from argosy._faults.chaos_test.result import ChaosTestResult
    from argosy._faults.report.model import Report

BROKEN_SETUP: Final = 2
FLAG_HEADINGS: Final = {
    "Workload options": "--workload --password-secret --service --clients --rate --timeout",
    "Fault options": "--duration --seed --kinds --leader --only --overlap --corrupt-path",
    "Change options": "--step --step-until --trust-steps --operator --max-downtime --max-failed",
    "Check options": "--recovery-timeout --linearizable --isolation --check-as --check-budget --shrink",
    "General options": "--accept --report --junit --output --namespace --name --help",
}


AcceptOption = Annotated[
    list[str] | None, typer.Option(metavar="ID", help="Do not fail because of this known finding. Can be repeated.")
]
ReportOption = Annotated[str, typer.Option(help="Path of the HTML report. The default is in argosy-results.")]
JunitOption = Annotated[str, typer.Option(metavar="FILE", help="Also write the results as JUnit XML.")]


@dataclass(frozen=True)
class Options:
    """The arguments and flags of `argosy chaos test`."""

    targets: Annotated[
        list[str],
        typer.Argument(
            help="Pods to disturb, such as statefulset/db, app=db, an operator's cluster/pg or helm/RELEASE. "
            "Clients connect to those of the first target.",
            metavar="TARGET…",
        ),
    ]
    workload: Annotated[
        str,
        typer.Option(
            help="redis, redis-sentinel, postgres, mysql, mongodb, amqp or etcd, optionally as a URL such as "
            "postgres://USER@/DB; an HTTP URL that contains {key}; or a Python file with write, and read or drain."
        ),
    ]
    password_secret: Annotated[
        str,
        typer.Option(
            help="Take the password from this Secret, as NAME or NAME:KEY. The default key is password, "
            "and the key username names the user."
        ),
    ] = ""
    service: Annotated[str, typer.Option(help="Connect to the endpoints of this Service, as NAME or NAME:PORT.")] = ""
    clients: Annotated[
        int,
        typer.Option(help="Number of clients. 0 means two for each pod and at least four, doubled by --isolation."),
    ] = 0
    rate: Annotated[float, typer.Option(help="Operations per second of all clients together.")] = 50.0
    timeout: Annotated[str, typer.Option(help="Time after which an operation's outcome is unknown.")] = "2s"
    duration: Annotated[str, typer.Option(help="How long to inject faults.")] = "5m"
    seed: Annotated[int | None, typer.Option(help="Seed of the schedule. The default is random.")] = None
    kinds: Annotated[
        str | None,
        typer.Option(
            help="Comma-separated kinds of fault. The default is partition,power-cut,delete,kill,pause. There are "
            "also skew-clock, corrupt, split (a minority from the majority), rolling-restart, drain, kill-operator, "
            "maintenance (these three), scale, lose-volume, upgrade-kubernetes, step (only --step) and none."
        ),
    ] = None
    leader: Annotated[str, typer.Option(help="Label selector of the leader, such as role=primary.")] = ""
    only: Annotated[str, typer.Option(help="Run only the faults with these numbers, such as 2,5.")] = ""
    overlap: Annotated[
        bool,
        typer.Option(
            "--overlap", help="Begin a second fault in the middle of a partition, pause, skew, rollout or drain."
        ),
    ] = False
    step: Annotated[
        list[str] | None,
        typer.Option(
            help="Also run this command under load, without a shell, such as 'helm upgrade db ./chart'. It is not "
            "undone. Can be repeated."
        ),
    ] = None
    step_until: Annotated[
        str,
        typer.Option(
            help="A step is over once this command succeeds. By default, that is when the pods have settled and the "
            "conditions of their operator's resource are as before."
        ),
    ] = ""
    trust_steps: Annotated[
        bool, typer.Option("--trust-steps", help="Count a step as tested even if it changes no pod, or removes some.")
    ] = False
    operator: Annotated[
        str, typer.Option(help="The operator to kill, such as cnpg-system:deployment/cnpg, if it cannot be inferred.")
    ] = ""
    max_downtime: Annotated[
        str,
        typer.Option(
            help="Fail if a restart, drain, scaling, upgrade or step stops the writes to any key for longer in total."
        ),
    ] = ""
    max_failed: Annotated[
        int | None,
        typer.Option(
            help="Fail if such a change fails more requests. With --max-downtime and an HTTP Service, none may fail "
            "outside the downtime by default."
        ),
    ] = None
    corrupt_path: Annotated[str, typer.Option(help="Files that corrupt may damage, such as '/data/*.log'.")] = ""
    recovery_timeout: Annotated[str, typer.Option(help="How long the target may take to recover.")] = "3m"
    linearizable: Annotated[
        bool, typer.Option("--linearizable", help="Also read during the test, and report stale reads.")
    ] = False
    isolation: Annotated[
        str,
        typer.Option(
            help="Run transactions at this level, and report the anomalies that it forbids: read-uncommitted, "
            "read-committed, repeatable-read, serializable or strict-serializable."
        ),
    ] = ""
    check_as: Annotated[str, typer.Option(help="Check the transactions against this level instead.")] = ""
    check_budget: Annotated[
        int, typer.Option(help="Operations and values read that --linearizable or --isolation may examine.")
    ] = 20_000_000
    shrink: Annotated[str, typer.Option(help="After a failure, look this long for fewer faults that cause it.")] = ""
    accept: AcceptOption = None
    report: ReportOption = ""
    junit: JunitOption = ""
    output: OutputOption = "text"
    namespace: NamespaceOption = "default"
    name: NameOption = DEFAULT_NAME


def register(group: typer.Typer) -> None:
    """Add `test` to the `argosy chaos` command."""
    group.command("test", cls=grouped_by(FLAG_HEADINGS))(command_from_dataclass(Options, check_application))


def check_application(options: Options) -> None:
    """Check whether an application loses acknowledged writes when its pods fail, lose power or are replaced.

    The exit code is 0 if it passed, 1 if there was an anomaly, 2 if the command is wrong or cannot start, and 3 if
    too little was tested to tell. Ctrl-C heals the current fault and reports on the test so far.
    Cordons and replica counts are restored, but lose-volume, upgrade-kubernetes and --step are not undone.
    """
    with exit_if_setup_is_broken():
        _, report = _run(options, is_json_output(options.output))
    raise typer.Exit(report.exit_code)


@contextlib.contextmanager
def exit_if_setup_is_broken() -> Iterator[None]:
    """Print any error of the block and exit with code 2 or 3, because 1 would claim that the application failed."""
    try:
        yield
    except Exception as error:
        from argosy.deploy.lifecycle.known_secrets import redact_output

        is_expected = isinstance(error, UserError | ValueError | OSError)
        problem = describe_error(error) if is_expected else traceback.format_exc()
        print(f"argosy: {sanitize_text(redact_output(problem))}", file=sys.stderr)
        raise typer.Exit(
            Verdict.INCONCLUSIVE.exit_code if isinstance(error, MachineTrouble) else BROKEN_SETUP
        ) from None


def _run(options: Options, as_json: bool) -> tuple[ChaosTestResult, Report]:
    import logging

    from argosy._base.optional_dependencies import require_cluster_extra, require_linux

    require_linux("A chaos test")
    require_cluster_extra()
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.spec.layout import Layout

    namespaces.enter_if_rootless(Layout(options.name))
    from argosy._faults.chaos_test.options import ChaosTestOptions
    from argosy._faults.chaos_test.run import run_test
    from argosy._faults.report.console import Console

    if logging.lastResort:  # Client libraries log a traceback for every connection that a fault breaks.
        logging.lastResort.addFilter(logging.Filter("argosy"))
    numbers = [part.strip() for part in options.only.split(",") if part.strip()]
    if not all(part.isdecimal() for part in numbers):
        raise ValueError(f"--only {options.only}: expected numbers of faults, such as 2,5")
    converted: dict[str, Any] = {
        "only": [int(part) for part in numbers],
        "steps": options.step or (),
        "accept": options.accept or (),
        "duration_s": parse_duration_flag(options.duration, "--duration"),
        "timeout_s": parse_duration_flag(options.timeout, "--timeout"),
        "recovery_timeout_s": parse_duration_flag(options.recovery_timeout, "--recovery-timeout"),
        "shrink_s": parse_duration_flag(options.shrink or "0s", "--shrink"),
    }
    if options.max_downtime:
        converted["max_downtime_s"] = parse_duration_flag(options.max_downtime, "--max-downtime")
    same = {name: value for name, value in vars(options).items() if name in ChaosTestOptions.__dataclass_fields__}
    chosen = ChaosTestOptions(**same | converted)
    return run_test(options.name, chosen, Console(as_json))
