"""Test the diagnosis of containers that the runtime refuses, and of ready pods with hidden problems."""

import pytest

from argosy._diagnosis.why import Snapshot, unwell
from tests.unit.argosy._diagnosis.why.objects import (
    NOW,
    build_object,
    causes_of,
    deployment,
    event,
    explain_first,
    pod,
    running_status,
    terminated_state,
)

ACCOUNTS = build_object("ConfigMap", "accounts", data={"users": ""})
VOLUMES = {"volumes": [{"name": "v", "configMap": {"name": "accounts"}}]}
EMPTY = "container app gets an empty directory at /etc/passwd, as subPath user is not in ConfigMap accounts"


def mounts(sub_path: str, *others: dict) -> dict:
    return {"volumeMounts": [{"name": "v", "mountPath": "/etc/passwd", "subPath": sub_path}, *others]}


@pytest.mark.parametrize(
    ("error", "container", "cause", "advice"),
    [
        ("mount `/pods/1/v/0` to `etc/passwd`: Not a directory", mounts("user"), EMPTY, "use one of the volume's"),
        (
            'error mounting "/pods/exec/0" to rootfs at "/etc/passwd": not a directory',
            mounts("users", {"name": "all", "mountPath": "/etc"}),
            "container app cannot mount subPath users of volume v at /etc/passwd",
            "mount it elsewhere",
        ),
        ('exec: "/bin/mount": no such file', mounts("users"), "container app cannot be started", "fix its command"),
        (
            'invalid environment variable "A": value contains nul byte',
            {},
            "container app cannot be started",
            "remove the NUL",
        ),
        ("something new", {}, "container app cannot be started", "fix the error above"),
    ],
)
def test_runtime_error_gets_fitting_advice(error: str, container: dict, cause: str, advice: str) -> None:
    state = {"state": terminated_state(128, "StartError", message=error)}
    (finding,) = explain_first(pod(state=state, container=container, spec=VOLUMES), ACCOUNTS).findings
    assert finding.cause == cause and finding.advice.startswith(advice)


def test_ready_pod_with_an_unknown_sub_path() -> None:
    assert causes_of(explain_first(pod(container=mounts("user"), spec=VOLUMES), ACCOUNTS)) == [EMPTY]
    assert explain_first(pod(container=mounts("./users"), spec=VOLUMES), ACCOUNTS).is_healthy


def test_liveness_probe_that_cannot_run_makes_its_workload_unhealthy() -> None:
    objects = deployment(running_status())
    objects[-1]["spec"]["containers"][0]["livenessProbe"] = {"exec": {"command": ["curl"]}}
    message = "Liveness probe errored and resulted in unknown state: no curl"
    (told,) = unwell(Snapshot([*objects, event(objects[-1], "Unhealthy", message, 80)], now=NOW))
    assert told.subject == "deployment/web" and "has a liveness probe that cannot run" in told.findings[0].cause
    assert explain_first(*objects, event(objects[-1], "Unhealthy", message, 95)).is_healthy


@pytest.mark.parametrize(("age_s", "is_healthy"), [(5, False), (30, True)])
def test_probe_failure_counts_only_since_the_pod_became_ready(age_s: int, is_healthy: bool) -> None:
    failure = event(pod(), "Unhealthy", "Readiness probe failed", age_s, source={"component": "kubelet"})
    assert explain_first(pod(), failure).is_healthy is is_healthy
