"""Says whether retries have multiplied the calls to a dependency. These are counts, which hold on a busy machine."""

from typing import Final

from argosy._diagnosis.traffic.scene import shorten
from argosy._faults.engine.evidence import CallCount, CallGrowth, Cause, Evidence, Failure
from argosy._faults.engine.judges.judgement import Judgement

MAX_GROWTH: Final = 3.0
MARGIN: Final = 1.1
"""The calls of the requests at both ends of a period are counted only in part."""
STORM_GROWTH: Final = 1.5
"""At 60 % of its capacity, a dependency has next to no room for so many more calls."""
RECONNECTS_PER_S: Final = 1.0
"""Each pod may try so often to get its connection back, whether or not it has requests."""
LEAST_USUAL: Final = 0.2
"""The calls for each request that are assumed of a dependency which gets fewer, such as only heartbeats."""
ADVICE: Final = (
    "Retry with a backoff that grows and has jitter, and within a budget, such as one retry for every ten calls that "
    "succeed. Retry in only one layer, and let the dependency drop a call whose client has given up."
)


def measure_factor(usual: CallCount, later: CallCount | None) -> float:
    """Return by which factor the calls for each request have grown, or 0 if that is not known."""
    if later is None or not (usual.requests and later.requests):
        return 0.0
    # It is not known which of the two kinds cause the calls, so the one that has grown more is held to.
    scale = max(later.requests / usual.requests, later.looks / max(usual.looks, usual.requests))
    expected = max(usual.calls, LEAST_USUAL * usual.requests) * scale
    # These come on top of a few calls, and are lost among many.
    reconnects = RECONNECTS_PER_S * later.pods * later.length_s if usual.calls < usual.requests else 0.0
    return max(0.0, later.calls - reconnects) / expected


def describe_growth(growth: CallGrowth, later: CallCount) -> str:
    """Say how often a workload called its dependency, as in `api made 5.0 calls to db for each request, …`."""
    now, usually = (each.calls / each.requests for each in (later, growth.usual))
    return (
        f"{shorten(growth.workload)} made {now:.1f} calls or connections to {growth.dependency} for each request, "
        f"instead of {usually:.1f}"
    )


def judge_calls(evidence: Evidence) -> Judgement[Failure]:
    """Find the workloads whose calls have multiplied while a dependency was at fault."""
    return Judgement(
        risks=[
            Cause(
                "retries-multiply",
                each.workload,
                f"while {each.dependency} {evidence.outage.text}, {describe_growth(each, each.during)}",
                ADVICE,
            )
            for each in evidence.calls
            if each.during and measure_factor(each.usual, each.during) > MAX_GROWTH * MARGIN
        ]
    )


def explain_storm(evidence: Evidence) -> list[Cause]:
    """Return the workloads whose calls were still multiplied at the end of a scenario."""
    return [
        Cause(
            "retry-storm",
            each.workload,
            f"retries keep {each.dependency} overloaded: long after the fault, {describe_growth(each, each.after)}",
            ADVICE,
        )
        for each in evidence.calls
        if each.after and measure_factor(each.usual, each.after) >= STORM_GROWTH
    ]
