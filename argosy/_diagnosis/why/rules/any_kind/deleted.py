"""Tells what became of an object that no longer exists, from its Events, which outlast it by an hour."""

import re

from argosy._diagnosis.why.snapshot import Snapshot, last_event_timestamp
from argosy._kube.objects.types import JsonObject


def list_last_events(snapshot: Snapshot, kind: str, namespace: str, name: str) -> list[JsonObject]:
    """Return the Events of the last object with this name, and those about a Job's pods. Warnings come last."""
    with snapshot.optionally():
        events = snapshot.events_named(kind.partition(".")[0], namespace, name)
        events = [
            each for each in events if each["involvedObject"].get("uid") == events[-1]["involvedObject"].get("uid")
        ]
        if events and kind == "Job":
            # The pods are gone too, and with them their owner references.
            pod_name = re.compile(rf"{re.escape(name)}(-\d+)?-[a-z0-9]{{5}}")
            since = events[0].get("firstTimestamp") or last_event_timestamp(events[0])
            events += [
                each
                for each in snapshot.list_warnings("Pod", namespace)
                if pod_name.fullmatch(each["involvedObject"].get("name", "")) and last_event_timestamp(each) >= since
            ]
    return sorted(events, key=lambda each: (each.get("type") == "Warning", last_event_timestamp(each)))
