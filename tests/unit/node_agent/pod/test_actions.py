"""Tests for computing a pod's next actions from runtime state."""

from argosy.node_agent.pod.actions import ContainerHealth, compute_actions
from argosy.node_agent.runtime.interface import ContainerState, Sandbox
from argosy.node_agent.runtime.pod_state import PodState, build_pod_state
from tests.unit.node_agent.node_world import make_pod
from tests.unit.node_agent.pod.seen_pods import container, make_pod_state


def test_a_new_pod_begins_with_its_sandbox() -> None:
    todo = compute_actions(make_pod(), PodState(), ContainerHealth())
    assert (
        todo.create_sandbox
        and [item["name"] for item in todo.containers_to_start] == ["main"]
        and todo.sandbox_attempt == 0
    )
    first = compute_actions(make_pod(initContainers=[{"name": "i"}, {"name": "j"}]), PodState(), ContainerHealth())
    assert [item["name"] for item in first.init_to_start] == ["i"] and not first.containers_to_start


def test_a_running_pod_needs_nothing() -> None:
    todo = compute_actions(make_pod(), make_pod_state(container("a", ContainerState.RUNNING)), ContainerHealth())
    assert not (todo.kill_pod or todo.containers_to_kill or todo.containers_to_start or todo.create_sandbox)


def test_second_ready_sandbox_recreates_the_pod() -> None:
    shown = make_pod_state(container("a", ContainerState.RUNNING))
    double = build_pod_state(
        [*shown.sandboxes, Sandbox("t", "web", "default", "u", 1, True, 2.0, ("10.244.1.3",))], [], {}
    )
    todo = compute_actions(make_pod(), double, ContainerHealth())
    assert todo.kill_pod and todo.create_sandbox and todo.sandbox_attempt == 2


def test_restart_rules_by_exit_code() -> None:
    rules = [{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]
    pod = make_pod(
        containers=[{"name": "main", "image": "busybox:1", "restartPolicy": "Never", "restartPolicyRules": rules}]
    )
    assert compute_actions(
        pod, make_pod_state(container("a", ContainerState.EXITED, 42)), ContainerHealth()
    ).containers_to_start
    assert compute_actions(pod, make_pod_state(container("a", ContainerState.EXITED, 1)), ContainerHealth()).kill_pod


def test_a_finished_pod_without_a_sandbox_stays_finished() -> None:
    done = make_pod_state(container("a", ContainerState.EXITED, 0), ready=False)
    assert not compute_actions(make_pod(restartPolicy="OnFailure"), done, ContainerHealth()).create_sandbox
    assert compute_actions(make_pod(restartPolicy="Always"), done, ContainerHealth()).create_sandbox
    assert not compute_actions(make_pod(restartPolicy="Never"), done, ContainerHealth()).create_sandbox
