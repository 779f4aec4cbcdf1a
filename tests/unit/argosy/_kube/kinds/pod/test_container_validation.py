"""Test validation of container resize policies."""

from argosy._kube.kinds import KINDS


def test_init_container_resize_policy_cannot_be_restart_container() -> None:
    """An init container may have a resize policy, but only a sidecar may use RestartContainer."""
    kind = KINDS.get_by_resource("", "pods")
    assert kind is not None
    found: dict[str, list[str]] = {}
    for policy in ("NotRequired", "RestartContainer"):
        first = {"name": "i", "image": "a", "resizePolicy": [{"resourceName": "cpu", "restartPolicy": policy}]}
        pod = {"spec": {"initContainers": [first], "containers": [{"name": "a", "image": "a"}]}}
        kind.default(pod)
        found[policy] = [str(error) for error in kind.validate(pod)]
    detail = "must not be set to 'RestartContainer' for non-sidecar initContainers"
    path = "spec.initContainers[0].resizePolicy[0].restartPolicy"
    assert found == {"NotRequired": [], "RestartContainer": [f'{path}: Invalid value: "RestartContainer": {detail}']}
