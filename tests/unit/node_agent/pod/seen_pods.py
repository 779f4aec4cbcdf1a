"""Builders for a pod's state as the container runtime reports it."""

from argosy.node_agent.pod.actions import container_hash
from argosy.node_agent.pod.status.pod_status import StatusInputs
from argosy.node_agent.runtime.interface import HASH_ANNOTATION, ContainerState, ContainerStatus, Sandbox
from argosy.node_agent.runtime.pod_state import PodState, build_pod_state


def container(
    identity: str, state_: ContainerState, code: int = 0, attempt: int = 0, name: str = "main"
) -> ContainerStatus:
    spec = {"name": name, "image": "busybox:1"}
    return ContainerStatus(
        identity, name, attempt, state_, 10.0 + attempt, 11.0, 12.0 if state_ is ContainerState.EXITED else 0.0, code,
        "", "",
        "busybox:1", "sha256:1", "", {}, {HASH_ANNOTATION: container_hash(spec)},
    )  # fmt: skip


def make_pod_state(*containers: ContainerStatus, ready: bool = True) -> PodState:
    sandbox = Sandbox("s", "web", "default", "u", 0, ready, 1.0, ("10.244.1.2",))
    return build_pod_state([sandbox], containers, {item.id: "s" for item in containers})


def inputs(shown: PodState, **more: object) -> StatusInputs:
    return StatusInputs(pod_state=shown, now=100.0, host_ips=("10.77.3.1",), **more)  # type: ignore[arg-type]
