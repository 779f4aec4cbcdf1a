"""Test what is said about a probe whose port is closed, and about one whose command cannot start."""

import pytest

from argosy._diagnosis.pod_facts import ContainerFacts, Listener, Lookups, PodFacts, ProbeResponse
from argosy._diagnosis.why import Finding
from tests.unit.argosy._diagnosis.why.objects import NOW, build_object, event, explain_first, pod, running_status

REFUSED = "Readiness probe failed: dial tcp 10.0.0.1:2379: connect: connection refused"
PEER_PORT = (Listener("TCP", "::", 2380, "app"),)


def diagnose(probe: dict, failure: str, facts: PodFacts, *others: dict, **more: object) -> Finding:
    unready = pod("kv-0", running_status(False), container={"readinessProbe": probe}, **more)
    unready["status"]["podIP"] = "10.0.0.1"
    others = (event(unready, "Unhealthy", failure), *others)
    return explain_first(unready, *others, facts=lambda _: facts, complete=["Pod", "Service"]).findings[0]


def diagnose_member(peer: str, policy: str, *, publishes: bool) -> Finding:
    members = build_object("StatefulSet", "kv", spec={"replicas": 2, "podManagementPolicy": policy})
    spec = {"clusterIP": "None", "selector": {"app": "web"}, "publishNotReadyAddresses": publishes}
    facts = PodFacts(PEER_PORT, lookups=(Lookups(f"{peer}.kv", "no such name", 9, NOW - 20, NOW - 1),))
    service = build_object("Service", "kv", spec=spec)
    return diagnose({"tcpSocket": {"port": 2379}}, REFUSED, facts, members, service, owner=members)


def test_another_open_port_is_only_a_possible_cause() -> None:
    found = diagnose({"tcpSocket": {"port": 2379}}, REFUSED, PodFacts(PEER_PORT))
    assert found.role == "symptom" and "listens on [::]:2380, and not on port 2379" in found.possible_causes[0]
    assert found.advice.startswith("if so, probe port 2380")


@pytest.mark.parametrize(
    ("peer", "policy", "publishes", "cause", "advice"),
    [
        ("kv-1", "Parallel", False, "publishes no DNS names", "set publishNotReadyAddresses"),
        ("kv-1", "OrderedReady", True, "pod/kv-1 is never created", "Parallel;"),
        ("kv-1", "OrderedReady", False, "pod/kv-1 is never created", "Parallel, and publishNotReadyAddresses"),
        ("kv-2", "Parallel", True, "statefulset/kv has 2 replicas", "match its replicas"),
    ],
)
def test_a_failing_lookup_outranks_an_open_peer_port(
    peer: str, policy: str, publishes: bool, cause: str, advice: str
) -> None:
    found = diagnose_member(peer, policy, publishes=publishes)
    assert found.role == "cause" and cause in found.cause and advice in found.advice


@pytest.mark.parametrize(
    "error",
    [
        "OCI runtime exec failed: executable file `curl` not found in $PATH: No such file or directory: unknown",
        'unable to start container process: exec: "curl": executable file not found in $PATH',
    ],
    ids=["crun", "runc"],
)
def test_a_probe_whose_program_is_missing_is_a_cause(error: str) -> None:
    found = diagnose(
        {"exec": {"command": ["curl", "-u", "me:sesame"]}}, f"Readiness probe errored: {error}", PodFacts()
    )
    assert found.role == "cause" and "curl" in found.cause and "sesame" not in str(found)


@pytest.mark.parametrize(("code", "role"), [(127, "cause"), (126, "cause"), (7, "symptom")])
def test_a_shell_shows_a_missing_program_by_its_exit_code(code: int, role: str) -> None:
    facts = PodFacts(containers={"app": ContainerFacts(probe_responses={"readiness": ProbeResponse(code, "")})})
    assert diagnose({"exec": {"command": ["sh", "-c", "curl"]}}, "Readiness probe failed: ", facts).role == role
