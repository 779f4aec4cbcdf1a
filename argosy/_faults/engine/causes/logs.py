"""Chooses the log lines that first appeared with a failure, by comparing times and counts. It knows no pattern."""

from typing import Final

from argosy._diagnosis.traffic.scene import group, shorten
from argosy._faults.engine.evidence import Evidence, Failure

EARLY_S: Final = 1.0
LATE_S: Final = 2.0
MAX_WORKLOADS: Final = 2
LAST_LINES: Final = 3


def quote_new_lines(evidence: Evidence, failure: Failure) -> list[str]:
    """Return a clause for each failing workload or dependency that began to log something when the failure began."""
    failed = [*failure.requests, *(each.request for each in failure.writes)]
    if not failed:
        return _quote_last_words(evidence) if evidence.stuck or failure.pods else []
    first = min(failed, key=lambda each: each.sent_s)
    failing = {one for each in failed for one in evidence.serving.get(each.name, ())}
    failing |= set(evidence.workers) if failure.writes else set()
    used = {one for each in evidence.dependencies if failing & set(each.users) for one in each.workloads}
    # What a new pod logs once as it starts is not about a failure that went on.
    least = min(len(failed), max(2, len(failed) // 10))
    lines = [
        each
        for each in evidence.new_lines
        if each.workload in failing | used
        and each.count >= least
        and first.sent_s - EARLY_S <= each.at_s <= first.ended_s + LATE_S
    ]
    clauses = []
    for workload, own in sorted(
        group(lines, lambda each: each.workload).items(), key=lambda pair: pair[0] not in used
    ):
        # A database begins with its error, and a traceback ends with it.
        own = [each for each in own if any(map(str.isalpha, each.text))] or own
        quoted = " and ".join(f'"{each}"' for each in dict.fromkeys((own[0].text, own[-1].text)))
        clauses.append(f"{shorten(workload)} began to log {quoted}")
    return clauses[:MAX_WORKLOADS]


def _quote_last_words(evidence: Evidence) -> list[str]:
    """Return the lines that came last before the first crash of a new pod."""
    new = (each for each in evidence.pods if (each.created_s or 0.0) >= evidence.fault_s and not each.deleted_s)
    crashes = [(end.at_s, pod.workload) for pod in new for end in pod.exits if end.code and not end.failed_probe]
    if not crashes:
        return []
    at_s, workload = min(crashes)
    # The workload's old pods go on logging, but a line of each crash is about as frequent as the crashes.
    own = (each for each in evidence.new_lines if each.workload == workload and each.count <= 2 * len(crashes) + 2)
    last = [each.text for each in own if at_s - LATE_S <= each.at_s <= at_s + EARLY_S][-LAST_LINES:]
    return [f"before that, it logged {', '.join(f'"{each}"' for each in last)}"] if last else []
