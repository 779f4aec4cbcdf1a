"""Describes the result of a chaos test for a terminal, and as JSON."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from argosy.deploy.chaos.pods.probe import ProbeReport, Sample, summarize
from argosy.deploy.chaos.verdict.result import ChaosTestResult, FaultRun


def measure_traffic(result: ChaosTestResult) -> ProbeReport:
    """Return the latencies and errors of a test's operations."""
    samples = [Sample(each.begun_s, each.ended_s - each.begun_s, each.error) for each in result.operations]
    return summarize(samples, 0.0)


def describe_recovery(fault: FaultRun) -> str:
    """Say what became of a fault, such as `down 8.0 s, recovered in 3.1 s`."""
    if fault.problem:
        return f"no effect: {fault.problem}"
    if fault.time_to_recover_s is None:
        return "no write succeeded before the clients stopped"
    if not fault.downtime_s:
        return "no downtime"
    return f"down {fault.downtime_s:.1f} s, recovered in {fault.time_to_recover_s:.1f} s"


def describe_verdict(result: ChaosTestResult) -> str:
    """Return the most important sentence about a result, without its final period."""
    if result.verdict == "passed":
        return f"none of {result.acknowledged:,} acknowledged writes was lost"
    return next(iter([anomaly.text for anomaly in result.anomalies] + result.doubts), "nothing was tested")


def format_summary(result: ChaosTestResult) -> str:
    """Return the text that ends a test."""
    return "\n".join(_list_lines(result))


def _list_lines(result: ChaosTestResult) -> Iterator[str]:
    for fault in result.faults:
        lost = f"; {fault.lost:,} lost, sent from {fault.first_lost_s:.0f} s on" if fault.lost else ""
        yield f"Fault {fault.number} at {fault.begun_s:.0f} s: {fault.text}; {describe_recovery(fault)}{lost}"
    counts, traffic = result.count_writes(), measure_traffic(result)
    if counts["acknowledged"]:
        writes = ", ".join(f"{counts[outcome]:,} {outcome}" for outcome in ("acknowledged", "rejected", "unknown"))
        yield f"Writes: {writes}; latency p50 {traffic.p50_ms} ms, p99 {traffic.p99_ms} ms"
        longest_s = max((outage.length_s for outage in result.outages), default=0.0)
        yield f"Downtime: {result.downtime_s:.1f} s of {result.elapsed_s:.0f} s, at most {longest_s:.1f} s at a time"
    yield from (f"Note: {note}." for note in result.notes)
    yield from (f"FAILED: {anomaly.text}." for anomaly in result.anomalies)
    yield from (f"{'Note' if result.anomalies else 'INCONCLUSIVE'}: {doubt}." for doubt in result.doubts)
    if result.verdict == "passed":
        yield f"PASSED: {describe_verdict(result)}."
    if result.report:
        yield f"Report: {result.report}"
    if result.anomalies and result.log_file:
        yield f"Evidence: {result.history_file}, {result.log_file}"
    if result.anomalies:
        yield f"Replay: {result.replay}"


def build_json(result: ChaosTestResult) -> dict[str, Any]:
    """Return a result without its history, for `-o json`."""
    traffic = measure_traffic(result)
    plain = ("target", "workload", "seed", "verdict", "elapsed_s", "downtime_s", "read_from", "doubts", "notes")
    files = ("report", "history_file", "log_file")
    return {
        **{name: getattr(result, name) for name in (*plain, "is_interrupted", "replay", "shrunk", *files)},
        "writes": {each: result.count_writes()[each] for each in ("acknowledged", "rejected", "unknown")},
        "lost": len(result.lost),
        "anomalies": [
            {"kind": each.kind, "text": each.text, "count": len(each.operations)} for each in result.anomalies
        ],
        "faults": msgspec.to_builtins(result.faults),
        "latency_ms": {"p50": traffic.p50_ms, "p95": traffic.p95_ms, "p99": traffic.p99_ms, "max": traffic.max_ms},
    }
