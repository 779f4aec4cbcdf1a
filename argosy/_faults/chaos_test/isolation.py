"""Connects the check of transactions to a test: adapts its workload, and adds the findings to its result."""

from __future__ import annotations

import importlib.util
from dataclasses import replace
from typing import Final

from argosy._base.optional_dependencies import install_command
from argosy._faults.chaos_test.changes.names import STEP
from argosy._faults.chaos_test.options import ChaosTestOptions
from argosy._faults.chaos_test.result import Anomaly, ChaosTestResult, FinalRead
from argosy._faults.chaos_test.transactions import findings
from argosy._faults.chaos_test.transactions.check import check_isolation
from argosy._faults.chaos_test.workloads.base import Workload
from argosy.deploy.faults.fault import FaultError

_SAME_AS: Final = {"lost-append": "lost", "duplicate": "doubled", "garbage": "unwritten"}
"""The findings that the check of the writes reports too, if the final read shows them."""


def adapt_workload(workload: Workload, options: ChaosTestOptions) -> Workload:
    """Return a workload as a test with these options uses it. Raises FaultError if it lacks what they need."""
    if not options.isolation:
        if not workload.has_write:
            raise FaultError(f"--workload {options.workload}: it defines only transact, which needs --isolation")
        return workload
    if not workload.has_transact:
        raise FaultError(
            "--isolation needs the workload postgres or mysql, or a Python file that defines "
            "transact(connection, key, steps, isolation)"
        )
    if importlib.util.find_spec("rustworkx") is None:
        raise FaultError(f"--isolation needs the library rustworkx: {install_command('cluster')}")
    return replace(
        workload, has_read=True, has_drain=False, has_delete=False, allows_duplicates=False, may_ignore_keys=False
    )


def check_transactions(result: ChaosTestResult, final: FinalRead | None, options: ChaosTestOptions) -> None:
    """Add the anomalies that the level forbids to a result, or a doubt if too little was tested."""
    result.final_lists = final.by_key if final and final.is_current else {}
    level = options.check_as or options.isolation
    is_timed = options.fault_kinds != (STEP,)  # A test of nothing but steps ends with the last of them.
    check = check_isolation(result.transactions, result.final_lists, level, options.check_budget, is_timed=is_timed)
    known = {anomaly.kind for anomaly in result.anomalies}
    check.forbidden = [each for each in check.forbidden if _SAME_AS.get(each.kind) not in known]
    result.isolation = check
    for each in check.forbidden:
        text, details = findings.describe_violation(each, level), "\n".join(findings.list_details(each))
        result.anomalies.append(Anomaly(each.kind, text, [*each.transactions], explanation=details))
    result.doubts += check.doubts
    if check.allowed:
        result.notes.append(findings.describe_allowed(check))
