"""Diagnoses any kind that has no rules of its own, using the API conventions for `status`.

A custom resource's status may have any shape, so every field's type is checked.
"""

from __future__ import annotations

from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, FindingReason
from argosy.why.rules.phrases import RuleResult, format_list, format_object_name, kubectl_command
from argosy.why.snapshot import Snapshot, object_kind

_GOOD: Final = (
    *("Ready", "Available", "Healthy", "Synced", "Reconciled", "Succeeded", "Established", "Accepted"),
    *("Programmed", "ResolvedRefs", "AbleToScale", "ScalingActive"),
)
"""The suffixes of condition types that should be True."""
_BAD: Final = (
    "Failed",
    "Failure",
    "Error",
    "Degraded",
    "Stalled",
    "Denied",
    "Invalid",
    "NotReady",
    "Unhealthy",
    "Unavailable",
)
"""The suffixes of condition types that should not be True."""
NO_PROBLEMS_SUMMARY: Final = "it exists and reports no problems"
_BAD_PHASES: Final = ("failed", "error", "degraded", "lost")


def _is_wrong(condition: JsonObject) -> bool:
    type_, is_true = str(condition.get("type")), str(condition.get("status")).lower() == "true"
    if type_.endswith(_BAD):
        return is_true
    return type_.endswith(_GOOD) and not is_true and condition.get("reason") != "ScalingDisabled"


def diagnose_generic(snapshot: Snapshot, obj: JsonObject) -> RuleResult:
    status = obj["status"] if isinstance(obj.get("status"), dict) else {}
    given = status.get("conditions")
    conditions = [each for each in given if isinstance(each, dict)] if isinstance(given, list) else []
    describe = kubectl_command(snapshot, "describe", obj)
    found = []
    for each in filter(_is_wrong, conditions):
        cause = f"{each.get('type')} is {each.get('status')}" + (f": {each['reason']}" if each.get("reason") else "")
        evidence = (str(each.get("message") or ""),)
        found.append(
            Finding(
                FindingReason.CONDITION, format_object_name(obj), cause, evidence, "see its full status", describe
            )
        )
    phase = str(status.get("phase") or "")
    if phase.lower() in _BAD_PHASES and not found:
        evidence = (str(status.get("message") or ""),)
        found.append(
            Finding(
                FindingReason.FAILED,
                format_object_name(obj),
                f"its phase is {phase}",
                evidence,
                "see its full status",
                describe,
            )
        )
    seen = [each.get("observedGeneration") for each in (status, *conditions)]
    newest = max((each for each in seen if isinstance(each, int)), default=None)
    if newest is not None and newest < meta.generation(obj):
        evidence = (f"its generation is {meta.generation(obj)}, but its observedGeneration is {newest}",)
        next_step = "check that its controller is running", snapshot.why_command("", "-A")
        cause = "its controller has not acted on its last change"
        found.append(Finding(FindingReason.NO_CONTROLLER, format_object_name(obj), cause, evidence, *next_step))
    summary = format_list(f"{each.get('type')}={each.get('status')}" for each in conditions) if conditions else phase
    if not status and "." in object_kind(obj):
        return _without_status(snapshot, obj)
    return RuleResult(summary or NO_PROBLEMS_SUMMARY, found)


def _without_status(snapshot: Snapshot, obj: JsonObject) -> RuleResult:
    """Diagnose a custom resource without a status. Events are the only possible trace of its controller."""
    events = snapshot.events_for(obj)
    if events and events[-1].get("type") == "Warning":
        evidence = (str(events[-1].get("message") or ""),)
        next_step = "see all its events", kubectl_command(snapshot, "describe", obj)
        cause = f"its last event is a warning: {events[-1].get('reason')}"
        return RuleResult(
            "it has no status",
            [Finding(FindingReason.CONDITION, format_object_name(obj), cause, evidence, *next_step)],
        )
    if not _has_status_subresource(snapshot, obj):
        return RuleResult("it exists, and its kind has no status to check")
    evidence = (f"it was created {snapshot.format_age(meta.metadata(obj).get('creationTimestamp'))} ago",)
    next_step = "check that its controller is running", snapshot.why_command("", "-A")
    unseen = Finding(
        FindingReason.NO_CONTROLLER,
        format_object_name(obj),
        "no controller has written its status",
        evidence,
        *next_step,
    )
    return RuleResult("it has no status", [unseen], may_be_intentional=True)


def _defined_kind(crd: JsonObject) -> list[str]:
    spec = meta.spec(crd)
    return [f"{spec['names']['kind']}.{spec['group']}"]


def _has_status_subresource(snapshot: Snapshot, obj: JsonObject) -> bool:
    crds = snapshot.index("CustomResourceDefinition", "", _defined_kind).get(object_kind(obj), [])
    versions = (version for each in crds[:1] for version in meta.spec(each).get("versions") or ())
    return any("status" in (version.get("subresources") or ()) for version in versions)
