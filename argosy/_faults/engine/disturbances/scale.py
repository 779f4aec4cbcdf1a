"""Scales a target down by one and back up, through its `scale` subresource as `kubectl scale` does."""

from typing import Final

from argosy._faults.engine.account import changes
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.changes.change import Change, NoEffect
from argosy._faults.engine.changes.guard import list_replicas, wait_for_copies
from argosy._faults.engine.changes.runner import ChangeRunner
from argosy._faults.engine.disturbance import ALL, Disturbance, Kind, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence
from argosy._faults.engine.under_traffic import prepare_change, run_change
from argosy._kube.objects import meta, storage
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.targets.owners import Owner
from argosy.deploy.faults.targets.pods import find_target
from argosy.deploy.faults.undo.journal import address_of


async def scale_down_and_up(change: Change, _runner: ChangeRunner | None = None) -> None:
    """Remove one replica, judge the data, and add the replica again.

    Raises NoEffect, Stuck, Interrupted or ApiError.
    """
    owner, replicas = await _find_scalable(change)
    change.text = f"scaled {owner.text} from {replicas} to {replicas - 1} and back"
    pods = _list_pods(change, owner)
    # The writes that come after the check are the application's to keep, because the pod ends gracefully.
    async with change.writes.hold():
        if owner.group_kind == ("apps", "StatefulSet") and pods:
            last = max(pods, key=lambda pod: (len(meta.name(pod)), meta.name(pod)))
            await wait_for_copies(change, list_replicas(change, last))
        else:  # Whichever pod the controller removes, one of two complete copies is left.
            first = next((pod for pod in pods if storage.pod_pvc_names(pod)), next(iter(pods), change.pod))
            await wait_for_copies(change, [first, *list_replicas(change, first)], 2)

    text = f"the scale-down of {owner.text} from {replicas} to {replicas - 1} replicas"
    address = address_of(owner.resource, owner.name, change.owners.namespace)
    step = await change.journal.patch(text, address, {"spec": {"replicas": replicas - 1}}, subresource="scale")
    try:
        await _wait_for_removal(change, owner, pods, replicas - 1)
        await change.writes.judge()
        await change.sleep(0)  # The read ends early after Ctrl-C, and the change must not count then.
    finally:
        await change.journal.undo(step)
    if change.owners.refresh(owner) and await change.owners.count_wanted(owner) < replicas:
        raise NoEffect(f"{owner.text} did not get its {replicas} replicas back")

    def is_complete() -> bool:
        return not change.owners.refresh(owner) or len(_list_pods(change, owner)) >= len(pods)

    if not await change.wait(lambda: is_complete() and change.is_healthy()):
        missing = f"it has {len(_list_pods(change, owner))} of its {len(pods)} pods"
        raise await change.explain_stuck(f"scaling {owner.text} up again", missing if change.is_healthy() else "")
    if not change.owners.refresh(owner):
        raise NoEffect(f"{owner.text} was deleted while it was scaled down; change the target's size with --step")


async def _find_scalable(change: Change) -> tuple[Owner, int]:
    """Return the target's own object, or else its pods' highest owner that can be scaled, and its replicas."""
    root = change.target.root
    # A release's database matters more than its proxy.
    pods = sorted(change.target.select(change.before), key=lambda pod: not storage.pod_pvc_names(pod))
    above = {each.key: each for pod in pods for each in reversed(change.owners.above(pod))}
    for owner in [root] if root else above.values():
        if replicas := meta.spec(await change.owners.read(owner.resource, owner.name, "scale") or {}).get("replicas"):
            return owner, replicas
    what = root.text if root else f"what owns the pods of {change.target.text}"
    raise NoEffect(f"{what} has no scale subresource; change its size with --step")


def _list_pods(change: Change, owner: Owner) -> list[JsonObject]:
    pods = change.application.all_pods()
    if change.target.root:
        return change.target.select(pods)
    return [pod for pod in pods if not meta.is_deleting(pod) and change.owners.is_below(pod, owner)]


async def _wait_for_removal(change: Change, owner: Owner, pods: list[JsonObject], wanted: int) -> None:
    def is_removed() -> bool:
        return len(change.list_remaining(pods)) < len(pods)

    # An operator may move the replica's data away first, so only a built-in controller is expected to be prompt.
    patience_s = change.timeout_s if owner.is_custom else change.patience_s([])
    has_begun = await change.wait(lambda: len(change.list_untouched(pods)) < len(pods), patience_s)
    if has_begun and not await change.wait(is_removed):
        raise await change.explain_stuck(f"scaling {owner.text} down")
    await change.sleep(change.hold_s if has_begun else 0.0)
    if await change.owners.count_wanted(owner) > wanted:
        raise NoEffect(
            f"an operator or an HPA reverted the replicas of {owner.text}; name its resource as the target"
        )
    if not has_begun or len(_list_pods(change, owner)) >= len(pods):
        raise NoEffect(f"{owner.text} accepted {wanted} replicas, but kept its number of pods")
    change.note_hit(pods, spared=change.list_remaining(pods))


def _find_obstacle(bench: Bench, evidence: Evidence) -> str | None:
    owners, pods = bench.application.owners, bench.list_pods(evidence.subject)
    owner = next((each for each in owners.above(pods[0]) if each.text == evidence.subject), None)
    if owner is None or owner.resource.kind == "DaemonSet" or owners.find_custom_owner(pods[0]):
        return "its number of pods is not the user's to set"
    if len(pods) < 2:
        return "it has only one replica"
    retention = meta.spec(owner.obj).get("persistentVolumeClaimRetentionPolicy") or {}
    if retention.get("whenScaled") == "Delete" and not bench.settings.is_temporary:
        return "scaling it down would delete a PVC"
    return None


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    pods = bench.list_pods(evidence.subject)
    target = await find_target(bench.application.owners, evidence.subject)
    await run_change(bench, evidence, scale_down_and_up, prepare_change(bench, target, pods[0]))
    # An HPA may add the replica again at once, but the pod has stopped all the same.
    if gone := [meta.name(pod) for pod in pods if not bench.observer.refresh(pod)]:
        evidence.hit = gone
        evidence.doubt = None
    evidence.text = f"scaled from {len(pods)} to {len(pods) - 1} replicas and back"


SCALE_DOWN: Final = Disturbance(
    Category.CHANGE,
    Scenario(
        "scale-down",
        "no request may fail while a replica is removed",
        Subject.COMPONENT,
        order=70,
        action=_run_scenario,
        allowers=changes.ALLOWERS,
        judges=changes.JUDGES,
        precondition=_find_obstacle,
    ),
    Kind("scale", "remove and add one of", 10, 25, change=scale_down_and_up, first=ALL, later=ALL, removes_copy=True),
)
