"""Test when the requests that the API server has refused a pod are a cause, a possible cause or a note."""

import pytest

from argosy._diagnosis.pod_facts import PodFacts
from argosy._diagnosis.refusals import Permission, Refusals
from argosy._diagnosis.why import Explanation, LogKey
from tests.unit.argosy._diagnosis.why.objects import NOW, explain_first, pod
from tests.unit.argosy._diagnosis.why.rules.observed.test_failures import EXIT_S, crashing

LOGGED = (
    'User "system:serviceaccount:shop:default" cannot list resource "jobs" in API group "batch" in the namespace '
    '"shop"'
)
LACK = "its ServiceAccount default may not list jobs.batch in namespace shop"
SHUTDOWN = ("stopping",) * 12
BINDINGS = ("RoleBinding", "ClusterRoleBinding")


def refused(at_s: float = EXIT_S, count: int = 4, verb: str = "list") -> Refusals:
    return Refusals(Permission(verb, "batch", "jobs", namespace="shop"), count, at_s)


def explain(first: dict, *seen: Refusals, log: tuple[str, ...] = (), complete: tuple = BINDINGS) -> Explanation:
    logs, facts = {LogKey("shop", "web", "app"): log}, PodFacts(now_s=NOW, refusals=seen)
    return explain_first(first, facts=lambda _: facts, logs=logs, complete=complete)


@pytest.mark.parametrize(
    ("seen", "log"),
    [
        (refused(), (LOGGED, LOGGED, *SHUTDOWN)),
        (refused(EXIT_S - 40), (LOGGED, LOGGED, *SHUTDOWN)),
        (refused(), ("Traceback:", "  raise error", "HTTP Error 403")),
        (refused(), ()),
    ],
    ids=["long shutdown", "backoff", "last line", "silent"],
)
def test_a_refusal_that_the_program_dwells_on_or_ends_with_is_the_cause(seen: Refusals, log: tuple[str, ...]) -> None:
    first, second = explain(crashing(), seen, log=log).findings
    assert (first.label, first.cause, second.label) == ("Cause", LACK, "Effect")
    assert first.evidence[1] == "no binding names it"


@pytest.mark.parametrize("log", [(LOGGED, "going on without", "fatal: no key"), ("fatal: no key",)])
def test_another_refusal_is_only_a_possible_cause(log: tuple[str, ...]) -> None:
    (finding,) = explain(crashing(), refused(), refused(verb="watch"), log=log).findings
    assert finding.role == "symptom" and "may not list or watch jobs.batch" in finding.possible_causes[0]


def test_a_refusal_in_an_earlier_run_is_no_cause() -> None:
    assert "ServiceAccount" not in str(explain(crashing(), refused(NOW - 200), log=("fatal: no key",)))


def test_a_log_alone_gives_a_possible_cause_where_the_api_server_reports_refusals() -> None:
    (finding,) = explain(crashing(), log=(LOGGED, *SHUTDOWN)).findings
    assert finding.possible_causes == (f"according to its log, {LACK}",)


def test_a_ready_pod_stays_healthy_with_a_note() -> None:
    told = explain(pod(), refused(NOW - 2))
    assert told.is_healthy and LACK in told.notes[0]
    assert not explain(pod(), refused(NOW - 3000)).notes


def test_bindings_that_could_not_be_listed_are_not_said_to_be_absent() -> None:
    assert "no binding" not in str(explain(crashing(), refused(), complete=()))
