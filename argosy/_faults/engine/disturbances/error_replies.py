"""Makes a plain HTTP dependency answer 503, and then 429, as an overloaded one does. It gets none of these calls."""

import functools
from collections.abc import Callable
from http import HTTPStatus
from typing import Final

from argosy._faults.engine.account import outages
from argosy._faults.engine.bench import Bench, Handle
from argosy._faults.engine.calls import list_calls
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Dependency, Evidence, Outage
from argosy._faults.engine.holding import LEAST_OUTAGE_S, UNUSED, build_options, hold_outage, skip_unused

MAX_FAULTS: Final = 12


def _prepare_faults(bench: Bench, dependency: Dependency, status: HTTPStatus) -> list[Callable[[], Handle]]:
    # The errors are made in the users' pods, so that the dependency's probes and its other clients get none. Other
    # servers may have the same port, so the calls are told by the host that they name.
    calls = (each for each in reversed(list_calls(bench, dependency)) if each.call.host)
    links = list(dict.fromkeys((each.workload, each.call.port, each.call.host) for each in calls))
    inject = functools.partial(
        bench.chaos.pod.http_status, status=status.value, body=status.phrase, set_headers={"Retry-After": "1"}
    )
    return [
        functools.partial(
            inject, workload, port=port, direction="egress", request_headers={"Host": host}, **build_options(bench)
        )
        for workload, port, host in links[:MAX_FAULTS]
        if bench.list_pods(workload)
    ]


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    dependency = evidence.dependency
    assert dependency is not None
    evidence.text = "answered 503, and then 429,"
    first, then = (
        _prepare_faults(bench, dependency, each)
        for each in (HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.TOO_MANY_REQUESTS)
    )
    affected = bench.topology.list_affected(dependency)
    if await hold_outage(bench, evidence, first, affected, LEAST_OUTAGE_S, then=then) == 0:
        evidence.gap = UNUSED


ERROR_REPLIES: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "dependency-errors",
        "no key may be lost, no server may restart, and errors must end afterwards",
        Subject.DEPENDENCY,
        order=12,
        action=_run_scenario,
        allowers=outages.ALLOWERS,
        judges=outages.JUDGES,
        precondition=skip_unused,
        suits=lambda _topology, dependency: dependency.speaks_http,
        outage=Outage("answered with errors", hinders_calls=True),
    ),
)
