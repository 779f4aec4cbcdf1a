"""Explains the failures that take two versions: one removes what the other needs, or writes what it cannot read."""

from collections.abc import Iterator

from argosy._diagnosis.traffic.scene import group, shorten
from argosy._faults.engine.evidence import Cause, Evidence, Failure
from argosy._kube.objects import meta, storage


def explain_removed_services(evidence: Evidence) -> Iterator[Cause]:
    """Yield a cause for each user of a dependency whose Services are gone."""
    present = set(map(meta.name, evidence.services))
    for dependency in (each for each in evidence.dependencies if each.namespace == evidence.namespace):
        if (names := {each.rpartition("/")[2] for each in dependency.services}) and names.isdisjoint(present):
            for user in dependency.users:
                text = f"service/{min(names)} was removed while the old pods of {shorten(user)} still called it"
                yield Cause("service-is-removed", user, text, "Keep the old Service until a later release.")


def explain_dropped_volumes(evidence: Evidence) -> Iterator[Cause]:
    """Yield a cause for each replaced workload that had a PVC which no pod uses any longer."""
    present = [each for each in evidence.pods if not each.deleted_s]
    used = {name for each in present for name in storage.pod_pvc_names(each.pod)}
    for workload, old in group(
        (each for each in evidence.pods if each.deleted_s), lambda each: each.workload
    ).items():
        # An ephemeral volume is meant to end with its pod.
        volumes = (one for each in old for one in storage.used_volumes(each.pod) if "persistentVolumeClaim" in one)
        dropped = {each["persistentVolumeClaim"]["claimName"] for each in volumes} - used
        new = [each for each in present if each.workload == workload and (each.created_s or 0.0) >= evidence.fault_s]
        # The members that a smaller StatefulSet no longer has rightly leave their volumes.
        is_smaller = workload.startswith("statefulset/") and len(new) < len(old)
        if dropped and new and not is_smaller:
            text = (
                f"the new pods of {shorten(workload)} no longer mount the PVC {min(dropped)}, so they lack its data"
            )
            yield Cause("volume-is-dropped", workload, text, "Keep the PVC and its name, or copy its data first.")


def explain_lost_between(evidence: Evidence, failure: Failure) -> Iterator[Cause]:
    """Explain keys that new pods acknowledged, and that were lost only while old workers ran beside them."""
    new = {each.name for each in evidence.pods if (each.created_s or 0.0) >= evidence.fault_s}
    old = [each for each in evidence.pods if each.name in evidence.hit and each.workload in evidence.workers]
    if not old or len(failure.writes) < 2 or not all(each.request.pod in new for each in failure.writes):
        return
    times_s = [each.done for each in failure.writes]
    # A worker that loses only its jobs in hand does so when it stops.
    if min(times_s) < min(each.deleted_s or 0.0 for each in old) - 5.0 and max(times_s) <= max(
        each.gone_s or evidence.ended_s for each in old
    ):
        name = shorten(old[0].workload)
        text = f"only keys that the new version had acknowledged were lost, and only while old pods of {name} ran"
        advice = "Let the workers read the new format in one release, and begin to write it in the next."
        yield Cause("old-workers-lose-new-jobs", old[0].workload, text, advice)
