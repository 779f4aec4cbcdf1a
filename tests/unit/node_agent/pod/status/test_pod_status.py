"""Tests for deriving pod phases and container statuses from runtime state."""

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.status.phase import compute_phase
from argosy.node_agent.pod.status.pod_status import PodFailure, WaitingState, build_pod_status
from argosy.node_agent.runtime.interface import ContainerState
from argosy.node_agent.runtime.pod_state import PodState
from tests.unit.node_agent.node_world import make_pod
from tests.unit.node_agent.pod.seen_pods import container, inputs, make_pod_state


def state(kind: str, last: int | None = None) -> JsonObject:
    """Build a container status. `kind` is `run`, `wait` or an exit code."""
    content: JsonObject = {"running": {}} if kind == "run" else {"waiting": {}}
    if kind.isdigit():
        content = {"terminated": {"exitCode": int(kind)}}
    before = {} if last is None else {"terminated": {"exitCode": last}}
    return {"state": content, "lastState": before, "started": kind == "run"}


@pytest.mark.parametrize(
    ("policy", "states", "wanted"),
    [
        ("Always", ["wait"], "Pending"),
        ("Always", ["run", "wait"], "Pending"),
        ("Always", ["run", "run"], "Running"),
        ("Always", ["run", "1"], "Running"),
        ("Always", ["0"], "Running"),
        ("OnFailure", ["0", "0"], "Succeeded"),
        ("OnFailure", ["0", "1"], "Running"),
        ("Never", ["0", "1"], "Failed"),
        ("Never", ["0", "0"], "Succeeded"),
        ("Never", ["run", "1"], "Running"),
    ],
)
def test_phase(policy: str, states: list[str], wanted: str) -> None:
    containers = [{"name": str(number)} for number in range(len(states))]
    statuses = [{"name": str(number), **state(kind)} for number, kind in enumerate(states)]
    assert compute_phase(make_pod(containers=containers, restartPolicy=policy), [], statuses, False) == wanted


def test_a_pod_that_a_rule_will_restart_has_not_failed() -> None:
    rules = [{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]
    own = {"restartPolicy": "Never", "restartPolicyRules": rules}
    pod = make_pod(containers=[{"name": "main", **own}], restartPolicy="Never")
    assert compute_phase(pod, [], [{"name": "main", **state("42")}], False) == "Running"
    assert compute_phase(pod, [], [{"name": "main", **state("wait", last=42)}], False) == "Running"
    assert compute_phase(pod, [], [{"name": "main", **state("1")}], False) == "Failed"
    before = make_pod(initContainers=[{"name": "i", **own}], restartPolicy="Never")
    main = [{"name": "main", **state("wait")}]
    assert compute_phase(before, [{"name": "i", **state("42")}], main, False) == "Pending"
    assert compute_phase(before, [{"name": "i", **state("1")}], main, False) == "Failed"


def test_a_waiting_container_that_ran_before_keeps_the_pod_running() -> None:
    statuses = [{"name": "main", **state("wait", last=1)}]
    assert compute_phase(make_pod(), [], statuses, False) == "Running"


def test_init_containers_decide_before_the_others() -> None:
    pod = make_pod(initContainers=[{"name": "i"}], restartPolicy="Never")
    main = [{"name": "main", **state("wait")}]
    assert compute_phase(pod, [{"name": "i", **state("run")}], main, False) == "Pending"
    assert compute_phase(pod, [{"name": "i", **state("0")}], main, False) == "Pending"
    assert compute_phase(pod, [{"name": "i", **state("1")}], main, False) == "Failed"


def test_lost_container_is_container_status_unknown() -> None:
    pod = make_pod()
    running = {"name": "main", "containerID": "containerd://x", "restartCount": 2, "lastState": {},
               "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}}  # fmt: skip
    pod["status"]["containerStatuses"] = [running]
    (found,) = build_pod_status(pod, inputs(PodState()))["containerStatuses"]
    assert found["state"]["terminated"]["reason"] == "ContainerStatusUnknown"
    assert found["state"]["terminated"]["exitCode"] == 137 and found["restartCount"] == 2


def test_crash_loop_backoff_shows_the_last_termination() -> None:
    shown = make_pod_state(
        container("b", ContainerState.EXITED, 4, attempt=1), container("a", ContainerState.EXITED, 3)
    )
    waits = {"main": WaitingState("CrashLoopBackOff", "back-off")}
    (found,) = build_pod_status(make_pod(), inputs(shown, waiting=waits, termination_messages={"b": "why"}))[
        "containerStatuses"
    ]
    assert found["state"] == {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off"}}
    assert found["lastState"]["terminated"]["exitCode"] == 4 and found["lastState"]["terminated"]["message"] == "why"


@pytest.mark.parametrize(
    ("exit_code", "allows_success", "wanted"),
    [(0, True, ("Succeeded", None)), (143, True, ("Failed", "Stopped")), (0, False, ("Failed", "Stopped"))],
)
def test_an_evicted_pod_succeeds_if_it_exits_with_0(exit_code: int, allows_success: bool, wanted: tuple) -> None:
    shown = make_pod_state(container("a", ContainerState.EXITED, exit_code))
    failure = PodFailure("Stopped", "why", "the node is short", allows_success)
    status = build_pod_status(make_pod(), inputs(shown, failure=failure, terminal=True))
    assert (status["phase"], status.get("reason")) == wanted
    assert "DisruptionTarget" in [condition["type"] for condition in status["conditions"]]


def test_a_terminal_phase_never_goes_back() -> None:
    pod = make_pod()
    pod["status"]["phase"] = "Failed"
    assert build_pod_status(pod, inputs(make_pod_state(container("a", ContainerState.RUNNING))))["phase"] == "Failed"


@pytest.mark.parametrize(
    "shown", [make_pod_state(), make_pod_state(container("c", ContainerState.RUNNING))], ids=["waiting", "running"]
)
def test_status_lists_mounts_with_recursive_read_only_disabled(shown: PodState) -> None:
    data, token = {"name": "data", "mountPath": "/data"}, {"name": "token", "mountPath": "/token", "readOnly": True}
    mounts = [{**data, "readOnly": False, "subPath": "a"}, {**token, "recursiveReadOnly": "IfPossible"}]
    pod = make_pod(containers=[{"name": "main", "volumeMounts": mounts}, {"name": "bare"}])
    main, bare = build_pod_status(pod, inputs(shown))["containerStatuses"]
    assert main["volumeMounts"] == [data, {**token, "recursiveReadOnly": "Disabled"}]
    assert "volumeMounts" not in bare
