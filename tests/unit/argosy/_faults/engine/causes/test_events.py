"""Test the verdicts and causes of a burst, a restart of all pods and a Helm upgrade."""

import pytest

from argosy._diagnosis.pod_facts import Connections, PodFacts
from argosy._faults.engine.disturbances.chart_upgrade import UpgradeFacts, list_changed_secrets
from argosy._faults.engine.evidence import Evidence, Exit, PodTimeline
from argosy._faults.engine.judges.bursts import BurstFacts
from argosy._faults.engine.traffic.sending import is_strong
from tests.unit.argosy._faults.engine.builders import (
    assess_evidence,
    evidence,
    pod,
    request,
    service,
    stream,
    timeline,
)


def follow(name: str, container: dict | None = None, **fields) -> PodTimeline:
    found = timeline(f"{name}-0", f"deployment/{name}", **fields)
    found.pod = pod(f"deployment/{name}", **container or {})
    return found


def explain(run: Evidence) -> tuple[str, list[str]]:
    attempt = assess_evidence(run)
    return attempt.outcome, [each.rule for one in attempt.findings for each in one.causes]


@pytest.mark.parametrize(
    ("exits", "load", "expected"),
    [
        ([], {"own": BurstFacts(1.0, False)}, ("passed", [])),
        ([], {"own": BurstFacts(0.0, True)}, ("inconclusive", [])),
        ([Exit("api", 105.0, 137, "OOMKilled")], {}, ("failed", ["out-of-memory"])),
        ([Exit("api", 105.0, 137, failed_probe="liveness")], {}, ("failed", ["liveness-fails-under-load"])),
        ([Exit("api", 105.0, 137, failed_probe="liveness")], {"own": BurstFacts(0.97, False)}, ("inconclusive", [])),
        ([Exit("api", 105.0, 137, "OOMKilled")], {"is_overloaded": True}, ("failed", ["out-of-memory"])),
        (
            [],
            {"own": BurstFacts(0.97, False), "trouble": "api-0 is not ready", "has_recovered": False},
            ("inconclusive", []),
        ),
    ],
)
def test_a_burst_fails_for_a_restart_unless_the_machine_was_busy(exits: list, load: dict, expected: tuple) -> None:
    api = follow("api", {"livenessProbe": {"httpGet": {"path": "/", "port": 80}}}, exits=exits)
    requests = [*stream(100, 110, "HTTP 503"), *stream(110, 130)]
    assert explain(evidence("burst", requests, [api], hit=["api-0"], **load)) == expected


@pytest.mark.parametrize(("rate", "latency_s", "is_burst"), [(200, 0.01, True), (20, 5.0, True), (11, 1.0, False)])
def test_a_burst_needs_many_requests_at_once_or_in_a_second(rate: int, latency_s: float, is_burst: bool) -> None:
    assert is_strong([request("GET", at / rate, latency_s) for at in range(10 * rate)]) is is_burst


@pytest.mark.parametrize("is_mutual", [True, False])
def test_workloads_wait_in_a_circle_only_if_each_tries_the_next(is_mutual: bool) -> None:
    def trying(address: str) -> list[PodFacts]:
        return [PodFacts(connections=(Connections("TCP", address, 80, "refused", 9, 110.0, 129.0),))]

    run = evidence(
        "restart-all",
        stream(100, 130, "connection refused", pods=[""]),
        [follow(name, ready=[(101.0, False)]) for name in ("api", "auth")],
        services=[service("api", "10.96.0.1"), service("auth", "10.96.0.2")],
        facts={"api-0": trying("10.96.0.2"), "auth-0": trying("10.96.0.1" if is_mutual else "10.96.0.9")},
        has_recovered=False,
        trouble="api-0 is not ready",
    )
    assert explain(run) == ("failed", ["circular-wait"] if is_mutual else [])


@pytest.mark.parametrize(("secret", "rules"), [("auth", ["upgrade-changes-secret"]), ("other", [])])
def test_a_changed_secret_is_blamed_only_if_the_new_pods_read_it(secret: str, rules: list[str]) -> None:
    changed = list_changed_secrets(
        {"auth": {"user": "a", "password": "b"}, "same": {}},
        {"auth": {"user": "a", "password": "c"}, "same": {}, "new": {"a": "b"}},
    )
    assert changed == {"auth": ["password"]}
    api = follow("api", {"envFrom": [{"secretRef": {"name": secret}}]}, created_s=101.0)
    run = evidence(
        "upgrade", stream(105, 130, "HTTP 500", pods=[""]), [api], own=UpgradeFacts(changed), trouble="fails"
    )
    assert explain(run) == ("failed", rules)
