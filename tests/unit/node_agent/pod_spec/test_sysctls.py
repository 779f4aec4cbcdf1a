"""Tests for which sysctls a pod may set."""

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.admission import check_admission
from argosy.node_agent.pod_spec.sysctls import build_allowlist
from tests.unit.node_agent.node_world import make_pod


@pytest.mark.parametrize(
    ("spec", "refusal"),
    [
        ({"securityContext": {"sysctls": [{"name": "kernel.shm_rmid_forced", "value": "1"}]}}, ""),
        ({"securityContext": {"sysctls": [{"name": "net/ipv4/tcp_syncookies", "value": "1"}]}}, ""),
        (
            {"securityContext": {"sysctls": [{"name": "kernel.msgmax", "value": "1"}]}},
            'forbidden sysctl: "kernel.msgmax" not allowlisted',
        ),
        (
            {
                "hostNetwork": True,
                "securityContext": {"sysctls": [{"name": "net.ipv4.tcp_syncookies", "value": "1"}]},
            },
            'forbidden sysctl: "net.ipv4.tcp_syncookies" not allowed with host net enabled',
        ),
        (
            {"hostIPC": True, "securityContext": {"sysctls": [{"name": "kernel.shm_rmid_forced", "value": "1"}]}},
            'forbidden sysctl: "kernel.shm_rmid_forced" not allowed with host ipc enabled',
        ),
    ],
)
def test_only_harmless_sysctls_are_allowed(spec: JsonObject, refusal: str) -> None:
    expected = ("SysctlForbidden", refusal) if refusal else None
    assert check_admission(make_pod(**spec), [], {"pods": "2"}, None) == expected


def with_sysctl(name: str, **spec: object) -> JsonObject:
    return make_pod(securityContext={"sysctls": [{"name": name, "value": "1"}]}, **spec)


def test_an_administrator_allows_further_sysctls() -> None:
    """This is upstream's --allowed-unsafe-sysctls (pkg/kubelet/sysctl/allowlist.go)."""
    allowed = build_allowlist(["kernel.msg*", "net.core.somaxconn", "net/ipv4/route/min_pmtu"])

    def refused(pod: JsonObject) -> str:
        return (check_admission(pod, [], {"pods": "2"}, None, allowed) or ("", ""))[1]

    for name in ("kernel.msgmax", "net.core.somaxconn", "net.ipv4.route.min_pmtu", "net.ipv4.tcp_syncookies"):
        assert refused(with_sysctl(name)) == ""
    assert refused(with_sysctl("net.core.rmem_max")) == 'forbidden sysctl: "net.core.rmem_max" not allowlisted'
    assert refused(with_sysctl("kernel.msgmax", hostIPC=True)) == (
        'forbidden sysctl: "kernel.msgmax" not allowed with host ipc enabled'
    )
    for pattern, why in (
        ("vm.swappiness", "is not namespaced"),
        ("*", "not a sysctl name"),
        ("net.*.x", "not a sysctl name"),
    ):
        with pytest.raises(ValueError, match=why):
            build_allowlist([pattern])


def test_tcp_send_sysctls_are_safe_since_1_37(emulate) -> None:
    before = build_allowlist(()).keys()
    emulate("1.37")
    assert build_allowlist(()).keys() - before == {"net.ipv4.tcp_slow_start_after_idle", "net.ipv4.tcp_notsent_lowat"}
