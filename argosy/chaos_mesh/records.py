"""Computes a Chaos Mesh experiment's status from the PodFault objects that carry it out.

The status has conditions and records. A record is an entry of `status.experiment.containerRecords`, which tracks
fault injection into one pod or container.

Upstream: chaos-mesh `controllers/common/{records,condition}` and `controllers/utils/controller/finished.go`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from argosy.chaos_mesh import api
from argosy.chaos_mesh.translation import split_record_id
from argosy.objects import meta
from argosy.objects.chaos import pod_faults
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

RUN, STOP = "Run", "Stop"
NOT_INJECTED, INJECTING, INJECTED, RECOVERING = "Not Injected", "Not Injected/Wait", "Injected", "Injected/Wait"
MAX_RECORD_EVENTS: Final = 10


def new_record(record_id: str, selector_key: str) -> JsonObject:
    """Build the initial `containerRecords` status entry for a pod or container that a Chaos Mesh experiment selected.

    `record_id` is `NAMESPACE/POD` or `NAMESPACE/POD/CONTAINER`. `selector_key` says which of the experiment's
    selectors chose it.
    """
    counts = {"injectedCount": 0, "recoveredCount": 0}
    return {"id": record_id, "selectorKey": selector_key, "phase": NOT_INJECTED, **counts}


def records_of(experiment: JsonObject) -> list[JsonObject]:
    """Return a Chaos Mesh experiment's `containerRecords`, skipping those in namespaces that its spec does not name.

    Only the spec is authorized, and a user who may write the status could add records for other namespaces.
    """
    allowed = api.affected_namespaces(experiment)
    given = (meta.status(experiment).get("experiment") or {}).get("containerRecords") or ()
    return [each for each in given if "/" in each["id"] and each["id"].partition("/")[0] in allowed]


def after_injecting(
    records: Sequence[JsonObject], faults: Sequence[JsonObject], error: str, now_s: float
) -> list[JsonObject]:
    """Return a running experiment's `containerRecords`, updated with the pods to which its PodFaults were applied.

    `error` says why the PodFaults could not be created, and is empty if they were.
    """
    outcomes: dict[str, list[str | None]] = {}
    for fault in faults:
        entries = {f"{each['namespace']}/{each['name']}": each for each in meta.status(fault).get("pods") or ()}
        for pod in meta.spec(fault)["target"]["names"]:
            outcomes.setdefault(pod, []).append(_outcome(fault, entries.get(pod)))
    updated = []
    for record in records:
        is_source = record["selectorKey"] == api.SOURCE
        # A target is injected together with the pods whose traffic to it is affected.
        pods = [split_record_id(record["id"])[0]] if is_source else list(outcomes)
        results = [result for pod in pods for result in outcomes.get(pod, [None])] or [None]
        if record["phase"] == INJECTED:
            updated.append(record)
        elif not error and set(results) == {""}:
            injected = {**record, "phase": INJECTED, "injectedCount": record["injectedCount"] + 1}
            updated.append(_with_event(injected, "Apply", "", now_s))
        else:
            waiting, failure = {**record, "phase": INJECTING}, error or next(filter(None, results), "")
            updated.append(_with_event(waiting, "Apply", failure, now_s) if failure and is_source else waiting)
    return updated


def _outcome(fault: JsonObject, entry: JsonObject | None) -> str | None:
    """Return the result of applying the PodFault `fault` to one pod: "" if applied, None if pending, or an error
    message.

    `entry` is that pod's item in the PodFault's `status.pods`, or None if the pod is not listed there.
    """
    status = meta.status(fault)
    if entry is None:
        return None if status.get("phase") == pod_faults.PENDING else "the pod no longer exists or is not on a node"
    if status.get("phase") == pod_faults.NO_PODS:
        return str(status.get("message"))
    if entry["state"] == pod_faults.FAILED:
        return str(entry.get("message") or "the fault could not be applied")
    return "" if entry["state"] == pod_faults.APPLIED else None


def after_recovering(records: Sequence[JsonObject], *, is_healed: bool, now_s: float) -> list[JsonObject]:
    """Return a stopping experiment's `containerRecords`, with the injected ones marked as recovering or recovered.

    `is_healed` means that the experiment's PodFaults are gone, rather than still being deleted.
    """
    updated = []
    for record in records:
        if record["phase"] not in (INJECTED, RECOVERING):
            updated.append({**record, "phase": NOT_INJECTED} if is_healed else record)
        elif is_healed:
            recovered = {**record, "phase": NOT_INJECTED, "recoveredCount": record["recoveredCount"] + 1}
            updated.append(_with_event(recovered, "Recover", "", now_s))
        else:
            updated.append({**record, "phase": RECOVERING})
    return updated


def last_failure(record: JsonObject) -> str:
    """Return the failure message of the latest event in a `containerRecords` entry of a Chaos Mesh experiment.

    Return an empty string if the entry has no events, or if its latest event is not a failure.
    """
    return next((str(event.get("message") or "") for event in (record.get("events") or [])[-1:]), "")


def _with_event(record: JsonObject, operation: str, failure: str, now_s: float) -> JsonObject:
    if failure and failure == last_failure(record):
        return record
    event = {"type": "Failed" if failure else "Succeeded", "operation": operation, "timestamp": rfc3339(now_s)}
    events = [*(record.get("events") or ()), event | ({"message": failure} if failure else {})]
    return {**record, "events": events[-MAX_RECORD_EVENTS:]}


def build_status(experiment: JsonObject, desired_phase: str, records: Sequence[JsonObject]) -> JsonObject:
    """Return an experiment's status, with the conditions that follow from its records."""
    phases = {record["phase"] for record in records}
    conditions = {
        "Selected": bool(records),
        "AllInjected": phases == {INJECTED},
        "AllRecovered": phases == {NOT_INJECTED},
        "Paused": api.is_paused(experiment),
    }
    return {
        "conditions": [{"type": name, "status": str(is_true)} for name, is_true in conditions.items()],
        "experiment": {"desiredPhase": desired_phase, **({"containerRecords": list(records)} if records else {})},
    }


def is_finished(experiment: JsonObject, now_s: float) -> bool:
    """Return whether a Chaos Mesh experiment is over, so that its Schedule may start another or delete it.

    Unlike in Chaos Mesh, a kill experiment that found no pod or failed also counts as over. Otherwise it would block
    its Schedule forever.
    """
    desired_phase, records = (
        (meta.status(experiment).get("experiment") or {}).get("desiredPhase"),
        records_of(experiment),
    )
    if api.is_one_shot(experiment):
        return bool(desired_phase) and all(each["phase"] == INJECTED or last_failure(each) for each in records)
    left_s = api.seconds_left(experiment, now_s)
    is_recovered = desired_phase == STOP and all(each["phase"] == NOT_INJECTED for each in records)
    return left_s is not None and left_s <= 0 and is_recovered
