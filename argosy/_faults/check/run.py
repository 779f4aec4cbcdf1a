"""Runs a check from start to end: connects to the cluster, runs the baseline and the scenarios, and reports."""

import contextlib
import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from argosy._base.errors import UserError
from argosy._base.host import real_host
from argosy._faults.check.change_course import conduct_change
from argosy._faults.check.course import Course
from argosy._faults.check.judging.acceptance import Acceptance, Policy, parse_findings
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.judging.shards import join_shards
from argosy._faults.check.logbook import Logbook, Share
from argosy._faults.check.options import CheckOptions, build_replay_command
from argosy._faults.check.repeating import repeat_failed
from argosy._faults.check.reporting import saved_run
from argosy._faults.check.reporting.report import Destinations, publish
from argosy._faults.check.result import CheckFailed, CheckResult
from argosy._faults.check.running.attempts import Shared
from argosy._faults.check.temporary.fingerprints import digest_options
from argosy._faults.engine import machine
from argosy._faults.engine.interrupt import Interrupt, stop_on_signals
from argosy._faults.report.console import Console
from argosy._faults.report.files import files_for_errors, reserve_path
from argosy._faults.report.model import Report
from argosy._faults.report.progress import Progress
from argosy._kube.objects.errors import ApiError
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
        logbook = Logbook(
            " ".join(options.targets or files), host.clock.now(), replay=build_replay_command(cluster, options)
        )
        logbook.patches = options.installation.patches if options.installation else ()
        logbook.report = reserve_path(options.report, "check", host.rng.token(4).hex())
        logbook.origin = os.path.relpath(options.origin, os.path.dirname(os.path.abspath(logbook.report)))
        if options.shard:
            logbook.share = Share(options.shard.number, options.shard.count, digest_options(options))
        if options.failed:
            options = repeat_failed(options, logbook)
            console.say(f"Repeating {', '.join(logbook.repeated) or 'the whole check'}")
        stop, loop = Interrupt(), LoopThread()
        course = Course(cluster, options, Shared(logbook), stop, Progress(console.say, has_times=True), options)
        has_released = options.installation and options.installation.has_released
        try:
            with stop_on_signals(stop, ABANDONING_SIGNALS):
                loop.run(course.run(conduct_change if has_released else Course.check))
        except (UserError, ApiError, OSError) as error:
            if (trouble := machine.find_trouble(error)) is None:
                raise
            logbook.doubts.append(str(trouble))
        finally:
            loop.stop()
    logbook.is_interrupted, logbook.elapsed_s = stop.is_set(), host.clock.now() - logbook.started_s
    to = Destinations(logbook.report, options.junit, options.summary)
    return publish(conclude(logbook, options.policy or Policy()), to, console)


def judge_again(
    paths: Sequence[str],
    accept: Sequence[str],
    to: Destinations,
    console: Console,
    *,
    keeps_accepted: bool,
    is_strict: bool | None,
) -> Report:
    """Judge a saved run or all shards, print the verdict, and write the reports. Raises UserError or ValueError."""
    with files_for_errors("check", to.junit, to.summary):
        added = [Acceptance(name) for text in accept for name in parse_findings(text)]
        found = [(each, saved_run.read(each)) for each in saved_run.list_files(paths)]
        # A joined run lies among the shards once their directory has been judged.
        found = [pair for pair in found if pair[0] in paths or not pair[1].logbook.is_joined] or found
        path, saved = found[0]
        policy = replace(saved.policy, accepted=[*(saved.policy.accepted if keeps_accepted else ()), *added])
        if is_strict is not None:
            policy = replace(policy, is_strict=is_strict)
        to = to._replace(page=reserve_path(to.page, "check", real_host().rng.token(4).hex()))
    logbook = saved.logbook
    if len(found) > 1 or logbook.share:
        logbook, path = join_shards([(name, each.logbook) for name, each in found], policy), ""
    return publish(conclude(logbook, policy), to, console, saved=path)[1]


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
