"""Runs whole attempts of `argosy chaos test` against a store in memory."""

import contextlib
import itertools
import tempfile
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

from msgspec.structs import replace

from argosy._faults.chaos_test.attempt import Attempt
from argosy._faults.chaos_test.options import ChaosTestOptions
from argosy._faults.chaos_test.report import build_report, plan_files
from argosy._faults.chaos_test.result import ChaosTestResult
from argosy._faults.chaos_test.testbed import Testbed
from argosy._faults.chaos_test.traffic.address_guard import AddressGuard
from argosy._faults.engine.interrupt import Interrupt
from argosy._faults.engine.strike import ActiveFault
from argosy._faults.report.progress import Progress
from argosy._faults.report.text import format_text
from argosy._sdk.blocking.loop_thread import LoopThread
from argosy.deploy.faults.fault import Fault
from argosy.deploy.faults.schedule import WRITER, Step
from tests.unit.argosy._faults.chaos_test.stores import Store

REQUEST_TIMEOUT_S = 120.0


class Application(Store):
    """A `Store` with the parts of the real `Application` that an attempt uses."""

    def __init__(self) -> None:
        super().__init__("db-0", "db-1")
        self.primaries = {"db-1"}
        self.events, self.silent_nodes, self.victims = [], [], []
        self.stop, self.count_run = Interrupt(), itertools.count().__next__
        self.unready: set[str] = set()
        self.is_named_pod_ready = lambda name: name not in self.unready
        self.is_ready = lambda pod: self.is_named_pod_ready(pod["metadata"]["name"])
        self.is_behind_service, self.owners = False, SimpleNamespace(above=lambda _: [])
        self.remember_workloads = self.explain_deleted_target = str
        self.pods_on = self.pod_cidrs_of = self.note_killed = lambda _: []
        self.list_problems, self.measure_delay_s = list, float
        self.list_silent_nodes = lambda: self.silent_nodes

    def pods(self) -> list[dict]:
        return [
            {
                "metadata": {"name": name, "labels": {"name": name}},
                "spec": {"nodeName": "node-1"},
                "status": {"podIP": f"address-of-{name}"},
            }
            for name in self.data
        ]

    def pods_of(self, _: int) -> list[dict]:
        return self.pods()

    def run(
        self,
        fault: Callable[[], object],
        heal: Callable[[], str] = str,
        timeout_s: float = 60,
        kinds: tuple = ("kill",),
        caveat: str = "",
        is_patient: bool = False,
        **settings: object,
    ) -> ChaosTestResult:
        def inject(_: Step, victims: object) -> ActiveFault:
            self.victims += victims.names
            bed.ask(fault)
            return ActiveFault("hit <b>it</b>", heal, caveat=caveat)

        # On a busy machine, a request to memory can outlast the default timeout, and its outcome becomes unknown.
        settings["timeout_s"] = REQUEST_TIMEOUT_S
        options = ChaosTestOptions(
            ["sts/db"], "", duration_s=1, seed=1, rate=200, recovery_timeout_s=timeout_s, kinds=kinds, **settings
        )
        result = ChaosTestResult("sts/db", "memory", 1, "argosy_1")
        with contextlib.ExitStack() as stack:
            stack.callback((loop := LoopThread()).stop)
            guard = AddressGuard(bool, print)
            bed = Testbed(
                options, self.workload, self, inject, loop, self.stop, Progress(print), guard, self.count_run, None
            )
            steps = [Step(0, 0, Fault(kind, (WRITER,), {"round": 0, "target": 0, "pick": 0})) for kind in kinds]
            Attempt(bed, result, is_patient=is_patient).run(dict(enumerate(steps, 1)), len(steps))
        result.summary = summarize(result)
        return result


def summarize(result: ChaosTestResult) -> str:
    return format_text(build_report(result))


def render_report(result: ChaosTestResult) -> str:
    with tempfile.TemporaryDirectory() as directory:
        for file in plan_files(copy := replace(result, report=f"{directory}/report.html")):
            file.write()
        return Path(copy.report).read_text()
