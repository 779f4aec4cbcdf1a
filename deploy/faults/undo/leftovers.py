"""Finds the runs that were killed, says what they have left, and undoes it."""

import contextlib
import functools
import os
import socket
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from argosy._base.well_known import cluster_name_flag
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.fault_objects import RUN_LABEL, FaultObjects, FaultsDisabled
from argosy.deploy.faults.undo.records import RunRecord, change_records, read_records, read_stored
from argosy.deploy.faults.undo.steps import Outcome, undo_step

if TYPE_CHECKING:
    from argosy._sdk.client import Client
    from argosy.deploy.faults.components import LocalCluster
    from argosy.deploy.spec.layout import Layout

STATUS_TIMEOUT_S: Final = 3.0
UNDO_TIMEOUT_S: Final = 120.0


@dataclass
class Undone:
    """What has become of the leftovers of killed runs."""

    texts: list[str] = field(default_factory=list)
    """What was undone."""
    kept: list[str] = field(default_factory=list)
    """What was left alone, and why."""
    problem: str = ""
    """Which records cannot be read, and what to do about them."""


async def list_ended(client: Client, layout: Layout | None, named: Collection[str] = ()) -> list[RunRecord]:
    """Return the records of the runs whose process is gone. Raises ApiError or FaultError.

    That cannot be seen from another machine, so there the user has to name a run. `layout` is None on a machine that
    reaches the cluster only through a kubeconfig.
    """

    def has_ended(record: RunRecord) -> bool:
        if layout is None or record.machine not in ("", socket.gethostname()):
            return record.id in named
        return not _is_held(layout.run_lock_file(record.id))

    ended = {each.id for each in (await read_records(client)).values() if has_ended(each)}
    # A run that has finished in between has removed its record first.
    return [each for each in (await read_records(client)).values() if each.id in ended] if ended else []


def describe_leftovers(layout: Layout) -> list[str]:
    """Return a warning for each killed run and unreadable record. There are none if the API server is away."""

    async def read(client: Client) -> tuple[list[RunRecord], list[str]]:
        return await list_ended(client, layout), list((await read_stored(client)).unreadable.values())

    objects = FaultObjects.of_cluster(layout.name)
    try:
        ended, warnings = objects.call(read, STATUS_TIMEOUT_S) if objects.is_running() else ([], [])
    except FaultError, OSError:
        return []
    advice = f"run `argosy chaos heal{cluster_name_flag(layout.name)}` to undo that"
    for record in ended:
        left = "".join(f"{step.text}, " for step in record.steps)
        warnings.append(f"{record.text} was killed, and has left {left}its lock and any of its faults; {advice}")
    return warnings


def undo_leftovers(cluster: LocalCluster | None, objects: FaultObjects) -> list[str]:
    """Undo what killed runs have left before a new run, and say what that was.

    Raises FaultError, and changes nothing if a record is unreadable, because the new run could then take no lock.
    """
    objects.call(read_stored).check_is_readable()
    return heal_leftovers(cluster, objects).texts


def heal_leftovers(cluster: LocalCluster | None, objects: FaultObjects, named: Collection[str] = ()) -> Undone:
    """Undo what killed runs have left, or only the named ones. Raises FaultError."""
    layout, undone = cluster.layout if cluster else None, Undone()
    for record in objects.call(lambda client: list_ended(client, layout, named)):
        if named and record.id not in named:
            continue
        undone.texts += _heal_faults(cluster, objects, record)
        objects.call(functools.partial(_undo_steps, record=record, undone=undone), UNDO_TIMEOUT_S)
        if layout:
            with contextlib.suppress(OSError):
                os.unlink(layout.run_lock_file(record.id))
    if not named:
        undone.problem = "; ".join(objects.call(read_stored).unreadable.values())
    return undone


def _heal_faults(cluster: LocalCluster | None, objects: FaultObjects, record: RunRecord) -> list[str]:
    count = 0
    if cluster:
        from argosy.deploy.faults import inject, journal  # A machine with only a kubeconfig need not run Unix.

        ids = [each.id for each in journal.list_faults(cluster.layout) if each.settings.get("run") == record.id]
        count += len(inject.heal_faults(cluster, ids)) if ids else 0
    with contextlib.suppress(FaultsDisabled):
        own = [each for each in objects.list() if meta.labels(each).get(RUN_LABEL) == record.id]
        for deleted in list(filter(None, map(objects.delete, own))):
            objects.wait_until_healed(deleted)
        count += len(own)
    return [f"the faults that the killed `{record.command}` had left"] if count else []


async def _undo_steps(client: Client, record: RunRecord, undone: Undone) -> None:
    texts, origin = [], f"which the killed `{record.command}` had left"
    for step in reversed(record.steps):
        try:
            outcome = await undo_step(client, step)
        except ApiError as error:
            raise FaultError(f"cannot undo {step.text}, which {record.text} has left: {error.message}") from None
        because = "because somebody has changed or deployed it since"
        if outcome is Outcome.UNDONE:
            texts.append(step.text)
        elif outcome is Outcome.PARTLY_UNDONE:
            texts.append(f"a part of {step.text}")
            undone.kept.append(f"the rest of {step.text}, {because}")
        elif outcome is Outcome.KEPT:
            undone.kept.append(f"{step.text}, {because}")
    await change_records(client, lambda records: records.pop(record.id, None))
    undone.texts += [f"{text}, {origin}" for text in texts or ["the lock"]]


def _is_held(path: str) -> bool:
    from argosy.deploy.linux import locks  # A machine with only a kubeconfig need not run Unix.

    try:
        with open(path, "rb") as file:
            return not locks.try_lock(file, shared=True)
    except FileNotFoundError:
        return False
