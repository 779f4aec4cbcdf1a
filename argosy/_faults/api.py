"""The Python interface to fault injection, which `argosy.chaos` exports and `cluster.chaos` returns."""

import os
from typing import TYPE_CHECKING, Any

from argosy._faults.injection import Injection

if TYPE_CHECKING:
    from argosy._faults.chaos_test.result import ChaosTestResult


class Chaos(Injection):
    """Injects faults into the named cluster on this machine. All but `api` and `pod` need a cluster with nodes.

    Targets are named as in `argosy status`, such as `etcd-1`, `apiserver-1` or `node-1`. `zone/NAME` and a
    selector of node labels stand for their nodes, and `[NAMESPACE:]deployment/NAME` and other workloads for the nodes
    that run their pods.

    Each method injects its fault at once and returns an `Injected`. With `for_s`, the fault heals itself after that
    many seconds. A network fault's `direction` is `egress` (what the targets send), `ingress` or `both`, the default.

    Network faults count the packets that they hit. Healing one that no packet reached raises `FaultNeverFired`,
    unless `must_hit` is false. With `must_hit=True`, so does one whose hits could not be counted.

    Methods raise `FaultError` if the fault is not possible, and CommandError or OSError if a system operation fails.
    """

    def test(
        self, *targets: str, workload: str | os.PathLike[str], check: bool = True, **options: Any
    ) -> ChaosTestResult:
        """Run clients against an application under seeded faults, and check that it lost no acknowledged write.

        `targets` and `workload` are those of `argosy chaos test`, as in `test("statefulset/db", workload="redis")`.
        So are the options `namespace`, `service`, `duration_s`, `seed`, `kinds`, `leader`, `only`, `corrupt_path`,
        `clients`, `rate`, `timeout_s`, `recovery_timeout_s`, `linearizable`, `check_budget`, `password_secret`,
        `isolation`, `check_as`, `shrink_s`, `report`, `junit`, `accept`, `overlap`, `operator`, `max_downtime_s`,
        `max_failed` and `trust_steps`. `steps` is a list of command lines, lists of words, or functions without
        arguments, and `step_until` is one of these. A step and a lost volume are not undone.

        Raises `ChaosTestFailed` if the test fails or is inconclusive, unless `check` is false.
        """
        from argosy._faults.chaos_test.options import ChaosTestOptions
        from argosy._faults.chaos_test.result import ChaosTestFailed
        from argosy._faults.chaos_test.run import run_test
        from argosy._faults.report.console import Console

        self.before_component_fault()
        chosen = ChaosTestOptions(targets, os.fspath(workload), **options)
        result, _ = run_test(self._layout.name, chosen, Console())
        if result.is_interrupted:
            raise KeyboardInterrupt
        if check and result.verdict != "passed":
            raise ChaosTestFailed(result)
        return result
