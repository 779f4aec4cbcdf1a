"""Tests for a pod's resolv.conf, hosts file and hostname."""

from argosy.node_agent.pod_spec import dns
from argosy.node_agent.runtime.interface import DnsConfig
from tests.unit.node_agent.node_world import make_pod


def test_dns_by_policy() -> None:
    node = DnsConfig(("9.9.9.9",), ("example.com",), ("timeout:1",))
    first = dns.pod_dns(make_pod(dnsPolicy="ClusterFirst"), node, ("10.96.0.10",), "cluster.local")[0]
    assert first.servers == ("10.96.0.10",) and first.options == ("ndots:5",)
    assert first.searches == ("default.svc.cluster.local", "svc.cluster.local", "cluster.local", "example.com")
    assert dns.pod_dns(make_pod(dnsPolicy="Default"), node, ("10.96.0.10",), "cluster.local") == (node, [])
    assert dns.pod_dns(make_pod(hostNetwork=True), node, ("10.96.0.10",), "cluster.local") == (node, [])
    own = {"nameservers": ["1.1.1.1"], "searches": ["a.b"], "options": [{"name": "ndots", "value": "2"}]}
    none = dns.pod_dns(make_pod(dnsPolicy="None", dnsConfig=own), node, ("10.96.0.10",), "cluster.local")[0]
    assert none == DnsConfig(("1.1.1.1",), ("a.b",), ("ndots:2",))
    assert dns.parse_resolv_conf("# x\nnameserver 1.2.3.4\nsearch a b\noptions ndots:1 rotate\n") == DnsConfig(
        ("1.2.3.4",), ("a", "b"), ("ndots:1", "rotate")
    )


def test_search_domains_are_truncated_to_resolver_limits() -> None:
    def searches(*domains: str) -> tuple[str, ...]:
        pod = make_pod(dnsPolicy="None", dnsConfig={"nameservers": ["1.1.1.1"], "searches": list(domains)})
        return tuple(dns.pod_dns(pod, DnsConfig(), (), "cluster.local")[0].searches)

    assert searches("_sip._tcp.abc_d.example.com", ".") == ("_sip._tcp.abc_d.example.com", ".")
    assert len(searches(*(f"a{number}.b" for number in range(40)))) == 32
    assert searches("a." * 127, "b.c") == ("b.c",)
    assert len(searches(*(f"{number:02}{'x' * 200}" for number in range(12)))) == 10
    assert dns.parse_resolv_conf("search a.b. .\n").searches == ("a.b",)


def test_exceeding_resolver_limits_gives_upstreams_warnings() -> None:
    """The messages come from upstream's pkg/kubelet/network/dns/dns.go."""
    node = DnsConfig(("9.9.9.9",), tuple(f"d{number}.example" for number in range(30)))
    found, omitted = dns.pod_dns(make_pod(), node, ("10.96.0.10",), "cluster.local")
    assert len(found.searches) == 32 and found.searches[-1] == "d28.example"
    assert omitted == [
        "Search Line limits were exceeded, some search paths have been omitted, the applied search line is: "
        + " ".join(found.searches)
    ]
    servers = make_pod(dnsPolicy="None", dnsConfig={"nameservers": ["1.1.1.1", "1.1.1.2", "1.1.1.3", "1.1.1.4"]})
    assert dns.pod_dns(servers, node, (), "cluster.local")[1] == [
        "Nameserver limits were exceeded, some nameservers have been omitted, the applied nameserver line is: "
        "1.1.1.1 1.1.1.2 1.1.1.3"
    ]


def test_hosts_and_hostnames() -> None:
    pod = make_pod(hostname="h", subdomain="s", hostAliases=[{"ip": "1.2.3.4", "hostnames": ["x", "y"]}])
    content = dns.render_hosts_file(pod, ("10.244.1.2",), "cluster.local", "")
    assert "10.244.1.2\th.s.default.svc.cluster.local\th\n" in content
    assert content.endswith("# Entries added by HostAliases.\n1.2.3.4\tx\ty\n")
    assert dns.sandbox_hostname({**pod, "spec": {**pod["spec"], "setHostnameAsFQDN": True}}, "cluster.local") == (
        "h.s.default.svc.cluster.local"
    )
    assert len(dns.hostname(make_pod("x" * 62 + "-yz"))) == 62
    renamed = make_pod(hostname="h", subdomain="s", hostnameOverride="other.example")
    assert dns.sandbox_hostname(renamed, "cluster.local") == "other.example"
    assert "10.244.1.2\tother.example\n" in dns.render_hosts_file(renamed, ("10.244.1.2",), "cluster.local", "")


def test_resolv_conf_options_lines_are_merged() -> None:
    node = dns.parse_resolv_conf("options ndots:1 edns0\noptions trust-ad ndots:2\n")
    assert node.options == ("ndots:2", "edns0", "trust-ad")


def test_root_search_domain_is_not_inherited() -> None:
    """systemd-resolved writes `search .` if there are no domains. After other domains, that breaks musl's lookups."""
    node = dns.parse_resolv_conf("search old.example\nsearch .\n")
    found, _ = dns.pod_dns(make_pod(), node, ("10.96.0.10",), "cluster.local")
    assert found.searches == ("default.svc.cluster.local", "svc.cluster.local", "cluster.local")
