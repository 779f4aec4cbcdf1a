"""Checks that a cluster's nodes enforce every form of AppArmor profile."""

from __future__ import annotations

from typing import Any

from tests.host.clusters import Cluster, pod

DEFAULT = "cri-containerd.apparmor.d (enforce)"
OWN = "deny-secret (enforce)"
PROFILE = """\
profile deny-secret flags=(attach_disconnected) {
  file,
  network,
  signal,
  unix,
  deny /tmp/secret w,
}
"""
ANNOTATION = "container.apparmor.security.beta.kubernetes.io/main"


def confined(name: str, kind: str, profile: str = "", **context: Any) -> dict[str, Any]:
    choice = {"type": kind, **({"localhostProfile": profile} if profile else {})}
    # With this capability, only AppArmor keeps a container from mounting.
    return pod(name, securityContext={"appArmorProfile": choice, "capabilities": {"add": ["SYS_ADMIN"]}, **context})


def assert_profiles_are_enforced(cluster: Cluster) -> None:
    vm = cluster.vm
    vm.run("apparmor_parser --replace", stdin=PROFILE.encode())
    cluster.apply(
        pod("unspecified", securityContext={"capabilities": {"add": ["SYS_ADMIN"]}}),
        confined("default", "RuntimeDefault"),
        confined("no-escalation", "RuntimeDefault", allowPrivilegeEscalation=False, capabilities={}),
        confined("unconfined", "Unconfined"),
        confined("localhost", "Localhost", "deny-secret"),
        confined("missing", "Localhost", "not-loaded"),
        pod("annotated", metadata={"annotations": {ANNOTATION: "localhost/deny-secret"}}),
    )
    # Without a profile of its own, a container inherits the runtime's, which is only a name.
    expected = {
        "unspecified": [DEFAULT, "wrote", "no mount"],
        "default": [DEFAULT, "wrote", "no mount"],
        "no-escalation": [DEFAULT, "wrote", "no mount"],
        "unconfined": ["runc (unconfined)", "wrote", "mounted"],
        "localhost": [OWN, "no write", "no mount"],
        "annotated": [OWN, "no write", "no mount"],
    }
    cluster.wait_ready(*expected)
    probe = (
        "sleep 60 & kill $! || exit; cat /proc/1/attr/current; touch /tmp/secret && echo wrote || echo no write;"
        " mount -t tmpfs none /var && echo mounted || echo no mount"
    )
    assert {name: vm.run(f"kubectl exec {name} -- sh -c '{probe}'").splitlines() for name in expected} == expected

    waiting = "kubectl get pod missing -o jsonpath='{.status.containerStatuses[0].state.waiting}'"
    assert "not-loaded" in vm.wait_for(f"{waiting} | grep CreateContainerError")

    # The runtime's signal must reach a confined process, or its pod would never go away.
    vm.run(f"kubectl delete pod missing {' '.join(expected)}")
