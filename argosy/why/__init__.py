"""Why something is not as asked for: the cause, the evidence and the next command.

    snapshot = Snapshot(objects, events=events, logs=logs, now=now)
    print(explain(snapshot, pod))
    for each in unwell(snapshot, "shop"): print(each)

All that is named here is pure. `argosy.why.live` asks a cluster, and `argosy why` prints its answer.
"""

from __future__ import annotations

from argosy.why.diagnosis import explain, unwell
from argosy.why.explanation import Explanation, Finding, Reason
from argosy.why.snapshot import LogKey, Snapshot

__all__ = ["Explanation", "Finding", "LogKey", "Reason", "Snapshot", "explain", "unwell"]
