"""Test that causes which the evidence only suggests are listed as possible, and only if it does suggest them."""

import pytest

from argosy._diagnosis.why import Finding, LogKey
from tests.unit.argosy._diagnosis.why.objects import (
    build_object,
    crash_loop_status,
    event,
    explain_first,
    pod,
    running_status,
    timestamp_ago,
)

SERVICE = build_object("Service", "my-db", spec={"clusterIP": "10.96.0.9", "ports": [{"port": 5432}]})
MOUNTED = {"volumeMounts": [{"name": "conf", "mountPath": "/app"}]}


def explain_crash(line: str, container: dict | None = None, **spec) -> Finding:
    spec["volumes"] = [{"name": "conf", "configMap": {"name": "conf"}}]
    crashing = pod(state=crash_loop_status(1), container=container, spec=spec)
    (finding,) = explain_first(crashing, SERVICE, logs={LogKey("shop", "web", "app"): [line]}).findings
    assert finding.cause == "container app crashes with exit code 1 (general error)"
    return finding


@pytest.mark.parametrize(
    ("line", "container", "suspect"),
    [
        ("invalid port 'tcp://10.96.0.9:5432'", {}, "Service my-db sets that variable to tcp://10.96.0.9:5432"),
        ("MY_DB_PORT is not a number", {}, "it reads MY_DB_PORT"),
        ("MY_DB_PORT is not a number", {"env": [{"name": "MY_DB_PORT", "value": "x"}]}, ""),
        ("invalid port 'tcp://10.96.0.10:5432'", {}, ""),
        ("upstream host db not found in /app/site.conf:1", MOUNTED, ""),
        ("usage: sleep N", {"command": ["sh", "-c", "sleep", "9"]}, "only the first item after -c"),
        ("bad address $HOST", {"args": ["--to=$HOST"]}, "$HOST reaches the program unexpanded"),
        ("bad address $HOST", {"command": ["sh", "-c", "echo '$HOST'"]}, ""),
    ],
)
def test_log_of_a_crash(line: str, container: dict, suspect: str) -> None:
    finding = explain_crash(line, container)
    assert suspect in finding.possible_causes[0] if suspect else not finding.possible_causes
    assert finding.advice.startswith("if so, " if suspect else "read its full log")


def test_service_variables_are_not_suspected_if_they_are_off() -> None:
    assert not explain_crash("MY_DB_PORT is not a number", enableServiceLinks=False).possible_causes


@pytest.mark.parametrize("uses_host_network", [False, True])
def test_probe_of_localhost_reaches_only_a_pod_on_the_host_network(uses_host_network: bool) -> None:
    probe = {"readinessProbe": {"tcpSocket": {"host": "127.0.0.1", "port": 80}}}
    unready = pod(state=running_status(False), container=probe, spec={"hostNetwork": uses_host_network})
    (finding,) = explain_first(unready, event(unready, "Unhealthy", "Readiness probe failed: refused")).findings
    assert ("its host 127.0.0.1 is the node" in finding.cause) != uses_host_network


@pytest.mark.parametrize(("age_s", "is_mentioned"), [(10, True), (200, False)])
def test_change_of_a_config_map_that_a_container_has_copied(age_s: float, is_mentioned: bool) -> None:
    writes = [{"time": timestamp_ago(age_s), "fieldsV1": {"f:data": {}}}, {"time": timestamp_ago(1)}]
    settings = build_object("ConfigMap", "settings", metadata={"managedFields": writes})
    explanation = explain_first(pod(container={"envFrom": [{"configMapRef": {"name": "settings"}}]}), settings)
    assert explanation.is_healthy and bool(explanation.notes) == is_mentioned


def variables(**values: str) -> dict:
    return {"env": [{"name": name, "value": value} for name, value in values.items()]}


@pytest.mark.parametrize(
    ("container", "suspect"),
    [
        (variables(LEADER="$(GROUP)-0", GROUP="ray"), "in variable LEADER, because GROUP is defined only after it"),
        (variables(GROUP="ray", LEADER="$(GROUP)-0"), ""),
        (variables(LEADER="$$(GROUP)-0", GROUP="ray"), ""),
        (variables(PATH="$(PATH):/app"), "the image's variables do not count"),
        (variables(URL="$(MY_DB_SERVICE_HOST)", PASSWORD="a$(Xk29)b"), ""),
        ({**variables(URL="$(HOST)"), "envFrom": [{"configMapRef": {"name": "conf"}}]}, ""),
        ({"args": ["--node=$(NODE_NAME)"]}, "$(NODE_NAME) stays unexpanded in its command"),
        ({"command": ["sh", "-c", "serve $(HOST)"]}, ""),
    ],
)
def test_the_spec_alone_shows_a_reference_that_stays_unexpanded(container: dict, suspect: str) -> None:
    found = explain_crash("name or service not known", container).possible_causes
    assert [suspect in each for each in found] == [True] * bool(suspect)


@pytest.mark.parametrize(
    ("code", "container", "is_suspected"),
    [
        (0, {}, True),
        (0, {"stdin": True}, False),
        (0, {"command": ["sh", "-c", "httpd; exec cat"]}, True),
        (0, {"command": ["sh", "-c", "echo done"]}, False),
        (1, {"command": ["sh", "-c", "httpd\nread key"]}, True),
        (1, {"command": ["sh", "-c", "read key < /conf"]}, False),
        (1, {}, False),
    ],
)
def test_a_quick_exit_may_come_from_a_closed_stdin(code: int, container: dict, is_suspected: bool) -> None:
    (finding,) = explain_first(pod(state=crash_loop_status(code), container=container)).findings
    assert any("stdin: true" in each for each in finding.possible_causes) == is_suspected
