"""Takes a check with `--from` through its course: the change, the new version, and the search for old failures.

Each has clusters of its own. A rollback leaves data that no fresh installation has, and a scenario may destroy some.
"""

import asyncio
import contextlib
import tempfile
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Final

from argosy._faults.check.course import Course, Ended
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.known import list_counterparts
from argosy._faults.check.judging.records import list_records
from argosy._faults.check.logbook import Logbook, Role
from argosy._faults.check.options import Installation
from argosy._faults.check.planning import list_applicable, plan_change
from argosy._faults.check.running.attempts import Attempts, Shared
from argosy._faults.check.running.released import compare, run_change
from argosy._faults.check.running.versions import add_version
from argosy._faults.check.selection import find_skip
from argosy._faults.check.temporary.differences import compare_versions
from argosy._faults.check.temporary.inputs import InputCopies
from argosy._faults.check.temporary.released import NoBase, Released, find_released
from argosy._faults.engine import machine
from argosy._faults.engine.application.topology import Topology
from argosy.deploy.faults.fault import FaultError

SUPPLY: Final = "pass the released build with --from-image, or list it under `fromImages`"
NO_CHANGE: Final = "a change of version: neither objects nor images differ, so there was no change to test"


async def conduct_change(course: Course) -> None:
    """Test the change from the released version. Raises as `Course.check` does."""
    logbook, given = course.shared.logbook, course.options.installation
    assert given is not None
    with (
        tempfile.TemporaryDirectory(prefix="argosy-from-") as own,
        tempfile.TemporaryDirectory(prefix="argosy-git-") as files,
    ):
        new = await asyncio.to_thread(InputCopies(Path(own)).copy_pipes, given)  # Each cluster reads them again.
        course = replace(course, options=replace(course.options, installation=new))
        try:
            released = await asyncio.to_thread(find_released, course.options, Path(files))
        except NoBase as reason:
            logbook.notes.append(f"there is no released version to compare with, because {reason}")
            await course.check()
            return
        logbook.released = released.name
        differences = await compare_versions(released.installation, new, course.options.namespace, Path(own))
        if names := ", ".join(differences.unsupplied):
            problem = f"the released version uses {names}, but that name now stands for a build that may be new"
            logbook.doubts.append(f"{problem}; {SUPPLY}. If the image has not changed, give the same file")
            return
        if skip := find_skip(Topology(), course.options.skip, plan_change()[0]):
            logbook.not_covered.append(f"the change from the {_name(released)}, because {skip.text}")
            await course.check()
        elif differences.has_any:
            await _check_both(course, released, new)
        else:
            logbook.not_covered.append(NO_CHANGE)
            await course.check()
        await _find_known(course, released)


async def _check_both(course: Course, released: Released, new: Installation) -> None:
    """Run the change, and then the other scenarios on a fresh installation of the new version."""
    logbook, selection, own = course.shared.logbook, course.options.selection, {each.name for each in plan_change()}
    wanted = {each.name for each in selection}
    is_only = bool(wanted) and wanted <= own
    if is_only:
        released = replace(
            released,
            options=replace(released.options, installation=replace(released.installation, is_kept=new.is_kept)),
        )
    is_first = logbook.share is None or logbook.share.number == 1
    if is_only or (is_first and (not wanted or wanted & own)):
        course.progress.say(f"Testing the change from the {_name(released)}")
        # The new version's own cluster reports its stand-ins and gaps, if there is one.
        async with _prepare(course, released, logbook if is_only else None, new) as attempts:
            if is_only:
                logbook.only += selection
                logbook.applicable += list_applicable(attempts.bench.topology, len(course.options.steps))
            await run_change(attempts, course.build_orders(attempts.bench), course.options.skip)
    if not is_only:
        course.progress.say("Checking the new version")
        await course.check(replaced=own)
    logbook.is_finished = True


async def _find_known(course: Course, released: Released) -> None:
    policy = course.options.policy or Policy()
    every = list_records(course.shared.logbook, policy.accepts_finding)
    failed = [each for each in every if each.attempt.outcome == "failed" and list_counterparts(each)]
    if failed and not course.stop.is_set():
        course.progress.say(f"Comparing with the {_name(released)}")
        async with _prepare(course, released) as attempts:
            await compare(attempts, failed, every)


def _name(released: Released) -> str:
    return f"released version {released.name}".rstrip()


@contextlib.asynccontextmanager
async def _prepare(
    course: Course, released: Released, own: Logbook | None = None, successor: Installation | None = None
) -> AsyncIterator[Attempts]:
    """Install the released version for a block. `own` takes what that finds, of which otherwise only doubts count."""
    logbook = course.shared.logbook
    own = own or Logbook(logbook.target, report=logbook.report)
    course, earlier = replace(course, options=released.options, shared=Shared(logbook)), len(own.doubts)
    async with contextlib.AsyncExitStack() as stack:
        if own is not logbook:
            stack.callback(_hand_over, own, logbook)
        try:
            attempts, installed = await stack.enter_async_context(course.prepare(own, successor))
        except (Ended, FaultError) as error:
            if machine.find_trouble(error):
                raise
            problems = "\n".join(filter(None, [*own.doubts[earlier:], str(error)]))
            hint = "" if released.installation.images else f". If it lacks an image, {SUPPLY}"
            own.doubts[earlier:] = [f"the released version does not work{hint}:\n{problems}"]
            raise Ended from None
        assert installed is not None
        installed.stop_recording()
        add_version(attempts, "as released", role=Role.RELEASED)
        yield attempts


def _hand_over(own: Logbook, logbook: Logbook) -> None:
    logbook.doubts += own.doubts
    logbook.stand_in_doubts += own.stand_in_doubts
    logbook.evidence = logbook.evidence or own.evidence
    if not logbook.runs:  # They have ended the check.
        logbook.defects += own.defects
