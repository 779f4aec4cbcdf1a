"""Test when a readiness probe is blamed for an outage, and when it may be right."""

from dataclasses import replace

import pytest

from argosy._faults.check.judging.attempts import Attempt
from tests.support.scenarios import API, GET, LIVE, Scenario
from tests.unit.argosy._faults.engine.builders import assess_evidence, request


def run_outage(
    kind: str = "dependency-refuses",
    *,
    name: str = GET,
    error: str = "",
    latency_s: float = 0.01,
    has_failed_before: bool = False,
    how: str = "HTTP probe failed with statuscode: 503",
    **fields,
) -> Attempt:
    """Return the outcome of an outage in which both pods are unready from 110 s, and one gets requests at 125 s."""
    run = Scenario(kind, "12", livenessProbe=LIVE)
    run.use_db()
    for pod in run.old:
        if how:
            run.fail_probe(pod, "Readiness", 102.0, how)
        pod.ready += [(110.0, False), (131.0, True)]
        run.send(pod, range(101, 109), "HTTP 500" if has_failed_before else "", name=name)
        run.send(pod, range(135, 160), name=name)
    run.send(None, range(111, 130), "HTTP 503", name=name)
    direct = [request(name, 125.0 + at / 10, latency_s, error if at == 4 else "", "api-0") for at in range(5)]
    usual = {"hit": ["api-0", "api-1"], "baseline": [request(name, 50.0, 0.01)], "direct": direct}
    return assess_evidence(replace(run.build(**usual), **fields))


@pytest.mark.parametrize(
    ("kind", "latency_s"), [("dependency-refuses", 0.01), ("dependency-hangs", 0.3), ("dependency-slow", 0.01)]
)
def test_a_probe_that_withholds_working_pods_fails_with_a_fix(kind: str, latency_s: float) -> None:
    (finding,) = run_outage(kind, latency_s=latency_s).findings
    assert list(map(str, finding.by_key)) == ["readiness-needs-dependency deployment/api with db"]
    assert "although all 5 that went straight to one succeeded" in finding.failure.text
    assert "/healthz" in finding.patch


@pytest.mark.parametrize(
    "difference",
    [
        {"error": "HTTP 500"},
        {"has_failed_before": True},
        {"name": "GET service/api/healthz"},
        {"health_requests": [GET]},
        {"serving": {GET: [API], "GET ingress/shop/orders": [API]}},
        {"kind": "dependency-slow", "latency_s": 3.0},
    ],
    ids=str,
)
def test_a_probe_is_not_blamed_unless_the_pod_has_served_all_that_matters(difference: dict) -> None:
    attempt = run_outage(**difference)
    assert (attempt.outcome, attempt.risks) == ("passed", [])


def test_a_probe_is_blamed_even_if_the_kubelet_has_dropped_its_events() -> None:
    (finding,) = run_outage(how="", is_overloaded=True).findings
    assert finding.causes[0].rule == "readiness-needs-dependency"


def test_a_probe_that_times_out_on_a_busy_machine_has_no_verdict() -> None:
    assert run_outage(how="context deadline exceeded", is_overloaded=True).outcome == "inconclusive"


@pytest.mark.parametrize("difference", [{"has_guessed_requests": True}, {"singletons": {API: [GET]}}], ids=str)
def test_a_probe_that_may_be_right_is_only_a_risk(difference: dict) -> None:
    attempt = run_outage(**difference)
    assert (attempt.outcome, [each.rule for each in attempt.risks]) == ("passed", ["readiness-needs-dependency"])
