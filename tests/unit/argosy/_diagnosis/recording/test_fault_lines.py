"""Faults that are API objects show in a recording for as long as they are in effect."""

import msgspec

from argosy._diagnosis.recording.line_converter import LineConverter

POD = {"namespace": "shop", "name": "web-0", "state": "Applied"}
READY = [{"type": "Ready", "status": "True"}]


def fault_lines(kind: str, spec: dict, *statuses: dict | None, first: str = "change") -> list[tuple[int, str, str]]:
    """Record one status a second, where None is the deletion, and return the derived lines."""
    lines = []
    for second, status in enumerate(statuses):
        fault = {"apiVersion": "chaos.argosy.dev/v1alpha1", "kind": kind, "metadata": {"name": "f", "uid": "1"}}
        body = {"object": msgspec.json.encode({**fault, "spec": spec, "status": status})} if status else {}
        key = f"/registry/chaos.argosy.dev/{kind.lower()}s/f"
        lines.append({"type": "change" if second else first, "t": second, "key": key, "rev": second, **body})
    converted = LineConverter(0).convert(lines)
    return [(line["t"], line["state"], line["text"]) for line in converted if line["type"] == "fault"]


def test_pod_fault_lasts_from_its_first_pod_until_its_deletion() -> None:
    spec = {"target": {"names": ["web-0"], "namespaces": ["shop"]}, "effect": {"pause": {}}}
    active = {"phase": "Active", "pods": [POD]}
    text = "pause: pod web-0 in shop"
    found = fault_lines("PodFault", spec, {"phase": "NoPods"}, active, active, None)
    assert found == [(1, "begun", text), (3, "healed", text)]


def test_kill_shows_once_and_not_in_a_recording_that_starts_later() -> None:
    spec, done = {"target": {}, "effect": {"kill": {}}}, {"phase": "Finished", "pods": [POD], "conditions": READY}
    assert fault_lines("PodFault", spec, {"phase": "Pending"}, done, done, None) == [
        (1, "struck", "kill: shop/web-0")
    ]
    assert fault_lines("PodFault", spec, done, None, first="object") == []


def test_api_fault_shows_each_firing_although_its_status_keeps_only_the_last() -> None:
    def active(*names: str) -> dict:
        return {
            "phase": "Active",
            "firings": [{"verb": "get", "resource": "nodes", "name": n, "user": "u"} for n in names],
        }

    found = fault_lines("ApiFault", {"effect": {"status": {"code": 500}}}, active(), active("a"), active("b"), None)
    assert [state for _, state, _ in found] == ["begun", "struck", "struck", "healed"]
    assert found[2] == (2, "struck", "API status 500 hit get nodes b from u")


def test_lapse_shows_once_with_its_time_and_length() -> None:
    lapse = {**POD, "startedAt": "2026-01-01T10:00:00Z", "endedAt": "2026-01-01T10:00:02Z", "reason": "it died"}
    active = {"phase": "Active", "pods": [POD], "conditions": READY}
    reported = {**active, "nodes": {"a": [{"lapses": [lapse]}]}}
    recorded = {"phase": "Pending", "conditions": READY, "lapses": [lapse]}
    found = fault_lines("PodFault", {"effect": {"pause": {}}}, active, reported, recorded)
    assert found[1:] == [
        (1, "struck", "fault f lapsed on shop/web-0 at 2026-01-01T10:00:00Z for up to 2.0 s: it died")
    ]
