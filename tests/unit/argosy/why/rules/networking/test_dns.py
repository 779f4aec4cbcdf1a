"""Test the diagnosis of cluster DNS and its Corefile."""

from __future__ import annotations

from argosy.why import LogKey
from argosy.why.snapshot import ServiceProbe
from tests.unit.argosy.why.objects import build_object, causes_of, crash_loop_status, event, explain_first, pod

SYSTEM = {"namespace": "kube-system"}
SERVICE = build_object("Service", "kube-dns", metadata=SYSTEM, spec={})
SLICE = build_object(
    "EndpointSlice", "kube-dns-argosy", metadata={**SYSTEM, "labels": {"kubernetes.io/service-name": "kube-dns"}}
)
COREFILE = build_object("ConfigMap", "coredns", metadata=SYSTEM)
PROBE = ServiceProbe("kube-system", "kube-dns", "metrics", "/metrics")
REJECTED = event(COREFILE, "InvalidCorefile", "Corefile:5: acl: not supported")


def test_dns_service_is_healthy_only_if_its_server_responds() -> None:
    assert explain_first(SERVICE, SLICE, probes={PROBE: ""}).is_well
    assert causes_of(explain_first(SERVICE, SLICE, probes={PROBE: "refused"})) == ["the DNS server does not respond"]
    assert "was not checked" in str(explain_first(SERVICE, SLICE))


def test_rejected_corefile_is_reported_until_it_is_reloaded() -> None:
    cause = ["the DNS server rejected the Corefile"]
    assert causes_of(explain_first(COREFILE, REJECTED)) == cause
    assert causes_of(explain_first(SERVICE, SLICE, COREFILE, REJECTED, probes={PROBE: ""})) == cause
    assert explain_first(COREFILE, REJECTED, event(COREFILE, "Reloaded", "", age_s=1)).is_well


def test_dns_outage_is_the_cause_only_for_pods_that_fail_to_resolve_names() -> None:
    def first_cause(line: str) -> str:
        logs = {LogKey("shop", "web", "app"): [line]}
        crashing = pod(state=crash_loop_status(1))
        return causes_of(explain_first(crashing, SERVICE, SLICE, logs=logs, probes={PROBE: "refused"}))[0]

    assert first_cause("wget: bad address 'db'") == "the DNS server does not respond"
    assert first_cause("division by zero").startswith("container app crashes")
