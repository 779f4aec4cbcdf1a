"""Runs a check from start to end: connects to the cluster, runs the baseline and the scenarios, and reports."""

import contextlib
from collections.abc import Mapping, Sequence
from typing import Any, Final

from argosy._base.host import real_host
from argosy._faults.check.course import run_course
from argosy._faults.check.options import CheckOptions, build_replay_command
from argosy._faults.check.records import Record
from argosy._faults.check.report import publish
from argosy._faults.check.result import CheckFailed, CheckResult
from argosy._faults.engine.evidence import Cause
from argosy._faults.engine.interrupt import Interrupt, stop_on_signals
from argosy._faults.errors import MachineTrouble
from argosy._faults.report.console import Console
from argosy._faults.report.files import files_for_errors, reserve_path
from argosy._faults.report.model import Report
from argosy._faults.report.progress import Progress
from argosy._sdk.blocking.loop_thread import LoopThread
from argosy.deploy.lifecycle import known_secrets

ABANDONING_SIGNALS: Final = 3
"""How often Ctrl-C only asks for the restoring to begin. People press it twice when nothing happens at once."""


def run_check(cluster: str, options: CheckOptions, console: Console) -> tuple[CheckResult, Report]:
    """Run a check, print its progress and its verdict, and write its reports.

    Raises UserError, ValueError or OSError if the check cannot start.
    """
    # A temporary cluster is followed from when it has a name.
    following = contextlib.nullcontext() if options.installation else known_secrets.follow(cluster)
    with files_for_errors("check", options.junit, options.summary), following:
        options, host = options.normalize(), real_host()
        files = options.installation.locations if options.installation else ()
        result = CheckResult(" ".join(options.targets or files), started_s=host.clock.now(), is_strict=options.strict)
        result.report = reserve_path(options.report, "check", host.rng.token(4).hex())
        result.replay = build_replay_command(cluster, options)
        records: list[Record] = []
        risks: list[Cause] = []
        stop, progress = Interrupt(), Progress(console.say, has_times=True)
        loop = LoopThread()
        try:
            with stop_on_signals(stop, ABANDONING_SIGNALS):
                loop.run(run_course(cluster, options, result, records, risks, stop, progress))
        except MachineTrouble as trouble:
            result.doubts.append(str(trouble))
        finally:
            loop.stop()
    if stop.is_set():
        result.is_interrupted = True
        result.doubts.append("the check was interrupted")
    if not result.doubts and all(each.outcome == "not covered" for each in result.scenarios):
        result.doubts.append("no scenario could run")
    result.elapsed_s = host.clock.now() - result.started_s
    report = publish(
        result,
        records,
        options.accept,
        risks,
        options.file,
        console=console,
        junit=options.junit,
        summary=options.summary,
    )
    return result, report


def run_in_test(cluster: str, targets: Sequence[str], must_pass: bool, options: Mapping[str, Any]) -> CheckResult:
    """Run a check for `Cluster.check`, and print what the command would. Raises CheckFailed or KeyboardInterrupt."""
    __tracebackhide__ = True
    if "name" in options:
        raise TypeError("check() takes no name, because it checks its own cluster")
    chosen = CheckOptions(targets, **options)
    result, _ = run_check(cluster, chosen, Console(as_json=chosen.output == "json"))
    if must_pass and result.verdict != "passed" and not result.is_interrupted:
        raise CheckFailed(result)
    if result.is_interrupted:
        raise KeyboardInterrupt
    return result
