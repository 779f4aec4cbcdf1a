"""Heals both the faults injected into a cluster's processes, disks and links, and the faults that are API objects."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

from argosy._kube.chaos_mesh.api import EXPERIMENT_ANNOTATION
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import Fault, FaultError
from argosy.deploy.faults.fault_objects import ApiUnavailable, FaultObjects, FaultsDisabled
from argosy.deploy.faults.undo.leftovers import Undone, heal_leftovers
from argosy.deploy.faults.undo.records import read_records

if TYPE_CHECKING:
    from argosy.deploy.faults.components import LocalCluster


class Healed(NamedTuple):
    """The result of healing: the component faults that were undone, the fault objects that were deleted, and any
    warning.
    """

    faults: Sequence[Fault]
    objects: Sequence[JsonObject] = ()
    """The final states of the deleted fault objects."""
    warning: str = ""
    undone: Sequence[str] = ()
    """What killed runs of `argosy check` or `argosy chaos test` had left."""
    kept: Sequence[str] = ()
    """What they had left too, but somebody has changed or deployed since."""
    problem: str = ""
    """Which of their records cannot be read. The caller fails with it, after it has reported the rest."""


def heal_all_kinds(cluster: LocalCluster | None, objects: FaultObjects, ids: Sequence[str]) -> Healed:
    """Heal the faults with these IDs, object names or targets, or all faults if `ids` is empty. Raises FaultError.

    What a killed check or chaos test has left is undone too, and an ID may be that of such a run.
    Faults on cluster components are healed before fault objects such as ApiFaults are deleted, because a component's
    fault may keep the API server down. Pass None as `cluster` if the cluster runs on another machine.
    """
    from argosy.deploy.faults import inject, journal  # `heal_objects` must not need Unix.

    recorded = journal.list_faults(cluster.layout) if cluster else []
    local = [id_ for id_ in ids if any(id_ in (fault.id, *fault.targets) for fault in recorded)]
    names = [id_ for id_ in ids if id_ not in local]
    runs = set[str]()
    if names:
        existing = _list_objects(cluster, objects)
        if objects.is_running() and not set(names) <= set(map(meta.name, existing)):
            runs = set(names).intersection(objects.call(read_records))
        if unknown := [name for name in names if name not in (*map(meta.name, existing), *runs)]:
            active = ", ".join((*(fault.id for fault in recorded), *map(meta.name, existing))) or "none"
            raise FaultError(f"fault {unknown[0]} is not active; active faults: {active}")
    faults = inject.heal_faults(cluster, local) if cluster and (local or not ids) else []
    if ids and not names:
        return Healed(faults)
    try:
        found = _list_objects(cluster, objects)
    except ApiUnavailable as error:
        if names or cluster is None:
            raise
        return Healed(faults, warning=f"faults that are API objects, if there are any, were not healed: {error}")
    chosen = [fault for fault in found if not ids or meta.name(fault) in names]
    deleted, warning = heal_objects(objects, chosen)
    undone = heal_leftovers(cluster, objects, runs) if runs or (not ids and objects.is_running()) else Undone()
    return Healed(faults, deleted, warning, undone.texts, undone.kept, undone.problem)


def heal_objects(objects: FaultObjects, chosen: Sequence[JsonObject]) -> tuple[list[JsonObject], str]:
    """Delete fault objects and wait until they are undone. Return their final states, and a warning or ""."""
    deleted = [fault for fault in map(objects.delete, chosen) if fault is not None]
    return list(map(objects.wait_until_healed, deleted)), _describe_experiments(deleted)


def _describe_experiments(deleted: Sequence[JsonObject]) -> str:
    """Return a warning about the Chaos Mesh experiments that created any of these PodFaults, or "" if none did."""
    keys = sorted({meta.annotations(fault).get(EXPERIMENT_ANNOTATION, "") for fault in deleted})
    experiments = [parts for key in keys if len(parts := key.split("/")) == 3]
    commands = ", ".join(f"`kubectl delete {kind.lower()} {name} -n {space}`" for kind, space, name in experiments)
    return commands and f"a running Chaos Mesh experiment injects its fault again; to end it, run {commands}"


def _list_objects(cluster: LocalCluster | None, objects: FaultObjects) -> Sequence[JsonObject]:
    try:
        return objects.list()
    except FaultsDisabled:
        if cluster is None:
            raise
        return []
