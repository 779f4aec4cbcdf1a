"""Tests for the rarer branches of CoreDNS's kubernetes and forward plugins, over real sockets."""

from typing import Any

from tests.support.scene import real_time, scene
from tests.unit.control_plane.dns.test_corefile import (
    DEFAULT_COREFILE,
    WEB,
    put_corefile,
    put_default_corefile,
    resolve,
    resolver,
    send_query,
    wait_for_answer,
)
from tests.unit.control_plane.dns.test_server import run_dns_server, service


def put_slice(api: Any, name: str, owner: str, address: str, port: int = 80) -> None:
    metadata = {"namespace": "default", "name": name, "labels": {"kubernetes.io/service-name": owner}}
    endpoints = [{"addresses": [address], "hostname": name}]
    api.endpointslices.put(
        {"metadata": metadata, "addressType": "IPv4", "ports": [{"port": port}], "endpoints": endpoints}
    )


@scene(real_time)
async def test_endpoint_names_follow_their_slices_and_their_service(*, api: Any) -> None:
    put_corefile(api, ". {\n kubernetes cluster.local\n}")
    api.services.put(service("10.96.0.80"))
    put_slice(api, "a", "web", "10.244.0.1")
    async with run_dns_server(api) as dns:
        put_slice(api, "b", "web", "10.244.0.2")
        await wait_for_answer(dns, f"b.{WEB}", ["10.244.0.2"])
        api.endpointslices.delete("default/b")
        await wait_for_answer(dns, f"b.{WEB}", "NXDOMAIN")
        assert await resolve(dns, f"a.{WEB}") == ["10.244.0.1"]
        api.services.delete("default/web")
        await wait_for_answer(dns, f"a.{WEB}", "NXDOMAIN")
        assert await resolve(dns, WEB) == "NXDOMAIN"


@scene(real_time)
async def test_server_block_can_forward_to_the_servers_own_service(*, api: Any) -> None:
    put_default_corefile(api, "")
    api.services.put(service("10.96.0.10", "own", ports=[{"port": 53, "protocol": "UDP"}]))
    async with run_dns_server(api) as dns:
        put_slice(api, "own", "own", *dns.address)
        rewrite = "rewrite name suffix .alias.test .default.svc.cluster.local answer auto"
        blocks = f"alias.test {{\n {rewrite}\n forward . 10.96.0.10\n}}\n"
        blocks += "loop.test {\n cache\n forward . 10.96.0.10\n}"
        put_corefile(api, f"{DEFAULT_COREFILE}\n{blocks}")
        await wait_for_answer(dns, "web.alias.test", ["10.96.0.80"])
        assert await resolve(dns, "a.loop.test") == "SERVFAIL"
        assert not dns.metrics.rejected_forwards


@scene(real_time)
async def test_zone_has_a_name_server_and_refuses_transfers(*, api: Any) -> None:
    put_default_corefile(api, "")
    api.services.put({**service("10.96.0.10"), "metadata": {"namespace": "kube-system", "name": "kube-dns"}})
    async with run_dns_server(api) as dns:
        reply = await send_query(dns, "cluster.local", "NS")
        assert [str(record.rdata) for record in reply.rr] == ["kube-dns.kube-system.svc.cluster.local."]
        assert [str(record.rdata) for record in reply.ar] == ["10.96.0.10"]
        assert await resolve(dns, "ns.dns.cluster.local") == ["10.96.0.10"]
        assert await resolve(dns, "cluster.local", "AXFR") == "REFUSED"
        assert await resolve(dns, WEB, "ANY") == await resolve(dns, f"missing.{WEB}", "SOA") == []


@scene(real_time)
async def test_external_name_with_a_missing_target_is_still_an_alias(*, api: Any) -> None:
    api.services.put(service("", "web", type="ExternalName", externalName="nowhere.test"))
    async with resolver("192.0.2.1") as outside, run_dns_server(api, upstream=(outside.address,)) as dns:
        assert await resolve(dns, WEB) == ["nowhere.test."]
