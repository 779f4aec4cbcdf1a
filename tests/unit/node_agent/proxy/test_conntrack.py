"""Tests for which conntrack entries are deleted when a Service changes."""

from __future__ import annotations

from argosy.node_agent.proxy import conntrack
from tests.unit.node_agent.proxy.service_cases import EXTERNAL, VIP, build, example, ready


def test_udp_cleanup_names_gone_endpoints_and_fresh_services() -> None:
    shape = example(protocol="UDP", node_port=True)
    two, one, none = build(shape, [ready(1), ready(2)]), build(shape, [ready(1)]), build(shape, [])
    base = ("-D", "-f", "ipv4", "-p", "udp")
    assert conntrack.deletions(two, one) == [
        (*base, "--orig-dst", VIP, "--dport", "80", "--dst-nat", "10.244.1.2", "--reply-port-src", "8080"),
        (*base, "--dport", "30080", "--dst-nat", "10.244.1.2", "--reply-port-src", "8080"),
    ]
    assert conntrack.deletions(none, one) == [
        (*base, "--orig-dst", VIP, "--dport", "80"),
        (*base, "--dport", "30080"),
    ]
    assert conntrack.deletions(one, one) == []
    tcp = build(example(), [ready(1)])
    assert conntrack.deletions(tcp, ()) == []


def test_tcp_cleanup_covers_new_external_addresses() -> None:
    plain, external = build(example(node_port=True), [ready(1)]), build(example(external_ip=True), [])
    assert conntrack.deletions((), plain) == [], "nobody routes a cluster IP here"
    assert conntrack.deletions(plain, external) == conntrack.deletions((), external)
    assert [entry[5:] for entry in conntrack.deletions((), external)] == [
        ("--orig-dst", EXTERNAL, "--reply-src", EXTERNAL, "--dport", "80", "--state", "SYN_SENT")
    ]
    assert conntrack.deletions(external, build(example(external_ip=True), [ready(1)])) == []


def test_udp_flows_stay_with_an_endpoint_for_as_long_as_it_serves() -> None:
    shape = example(protocol="UDP")
    draining = {**ready(2), "ready": False, "terminating": True}
    before, during = build(shape, [ready(1), ready(2)]), build(shape, [ready(1), draining])
    assert conntrack.deletions(before, during) == []
    (entry,) = conntrack.deletions(during, build(shape, [ready(1), {**draining, "serving": False}]))
    assert entry[-4:] == ("--dst-nat", "10.244.1.2", "--reply-port-src", "8080")


def test_new_external_ip_does_not_flush_other_udp_flows() -> None:
    before, after = (build(example(protocol="UDP", external_ip=has), [ready(1)]) for has in (False, True))
    assert [entry[5:] for entry in conntrack.deletions(before, after)] == [("--orig-dst", EXTERNAL, "--dport", "80")]
