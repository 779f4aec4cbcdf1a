"""Builds scenarios in which a server acknowledges one job each second, and a worker loses some of them."""

from collections.abc import Collection

from argosy._faults.check.logbook import Decision, Logbook, Run
from argosy._faults.check.planning import Planned
from argosy._faults.engine.evidence import Evidence, Exit, Write
from tests.support.scenarios import Scenario
from tests.unit.argosy._faults.engine.builders import request

POST, WORKER = "POST ingress/shop/orders/{key}", "deployment/worker"


def queue_jobs(run: Scenario, lost: Collection[int], **fields) -> Evidence:
    """Return the evidence with the jobs from 70 to 129 s. Each one's key is its second."""
    run.send(run.old[0], range(70, 130), name=POST)
    writes = []
    for each in run.requests[-60:]:
        read = request("GET", 159, 0.01, "HTTP 404" if each.sent_s in lost else "")
        writes.append(Write(str(each.sent_s), each, "GET", None if read.has_failed else 159, read))
    return run.build(**{"writes": writes, "workers": [WORKER], "request_timeout_s": 5.0, **fields})


def kill_worker(lost: Collection[int], *, exit_s: float = 101.8, restart_s: float = 101.2) -> Evidence:
    """Return the evidence of a killed worker. By default, its exit is seen after its restart."""
    run = Scenario("pod-kill")
    worker = run.add_pod("worker-0", workload=WORKER)
    worker.exits.append(Exit("main", exit_s, 137))
    worker.starts.append((restart_s, "main"))
    return queue_jobs(run, lost, subject=WORKER, hit=["worker-0"], healed_s=restart_s, text="killed worker-0")


def lose_jobs() -> Logbook:
    """Return a check whose only scenario loses the jobs 98 and 99."""
    planned = Planned("pod-kill", WORKER)
    runs = [Run(planned, WORKER, kill_worker([98, 99]))]
    return Logbook("shop", plan=[planned], runs=runs, decisions=[Decision(planned, [0])])
