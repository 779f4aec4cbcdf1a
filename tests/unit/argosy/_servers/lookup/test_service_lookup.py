"""Test resolving a host name to a Service's endpoints."""

import pytest

from argosy._sdk.controllers.informer import InformerFactory
from argosy._servers.lookup.service_lookup import NoReadyEndpoint, ServiceLookup
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_names_of_services_and_of_their_pods(world: World) -> None:
    endpoints = [
        {"addresses": [f"10.244.0.{number}"], "hostname": f"kafka-{number}", "conditions": {"ready": number < 3}}
        for number in (1, 2, 3)
    ]
    metadata = {"name": "a", "namespace": "data", "labels": {"kubernetes.io/service-name": "kafka"}}
    world.api.put("endpointslices", {"metadata": metadata, "endpoints": endpoints, "ports": [{"port": 9092}]})
    informers = InformerFactory(world.client, world.host)
    lookup = ServiceLookup.from_informers(informers, "cluster.local")
    informers.start()
    try:
        await lookup.wait_synced()
        for name in ("kafka.data.svc.cluster.lcoal", "kafka.data.svc.cluster", "kafka.data.svc.", "kafka.data."):
            assert lookup.resolve(name, 80) == (name, 80)
        assert lookup.endpoints("kafka.data", 80) == [("10.244.0.1", 9092), ("10.244.0.2", 9092)]
        for name in ("kafka-2.kafka.data", "kafka-2.kafka.data.svc.cluster.local"):
            assert lookup.resolve(name, 9093) == ("10.244.0.2", 9093)
        for name in ("localhost", "example.com", "www.example.com", "192.0.2.1"):
            assert lookup.resolve(name, 1) == (name, 1)
        for name in ("kafka-3.kafka.data.svc", "other.data.svc"):
            with pytest.raises(NoReadyEndpoint):
                lookup.resolve(name, 1)
    finally:
        await informers.stop()


@scene(run)
async def test_service_port_leads_to_the_target_port_of_the_same_name(world: World) -> None:
    ports = [
        {"name": "admin", "port": 8080},
        {"name": "udp", "port": 80, "protocol": "UDP"},
        {"name": "http", "port": 80},
    ]
    targets = [{"name": "admin", "port": 7000}, {"name": "udp", "port": 1}, {"name": "http", "port": 8080}]
    specs = {
        "queue": {"clusterIP": "10.96.0.9", "ports": ports},
        "headless": {"clusterIP": "None", "ports": ports},
        "alias": {"type": "ExternalName", "externalName": "queue.data.svc.cluster.local"},
        "outside": {"type": "ExternalName", "externalName": "queue.example.com"},
        "loop": {"type": "ExternalName", "externalName": "loop.data.svc"},
    }
    for name, spec in specs.items():
        metadata = {"name": name, "namespace": "data", "labels": {"kubernetes.io/service-name": name}}
        world.api.put("services", {"metadata": metadata, "spec": spec})
        if "ports" in spec:
            endpoints = [{"addresses": ["10.244.0.1"]}]
            world.api.put("endpointslices", {"metadata": {**metadata}, "endpoints": endpoints, "ports": targets})
    informers = InformerFactory(world.client, world.host)
    lookup = ServiceLookup.from_informers(informers)
    informers.start()
    try:
        await lookup.wait_synced()
        for name in ("queue.data", "Queue.data.svc.cluster.local.", "10.96.0.9", "alias.data"):
            assert [lookup.resolve(name, port) for port in (80, 8080)] == [("10.244.0.1", 8080), ("10.244.0.1", 7000)]
        for name in ("headless.data", "10-244-0-1.queue.data.svc"):
            assert lookup.resolve(name, 80) == ("10.244.0.1", 80)
        assert lookup.resolve("outside.data", 80) == ("queue.example.com", 80)
        with pytest.raises(NoReadyEndpoint, match="has no TCP port 7000"):
            lookup.resolve("queue.data", 7000)
        with pytest.raises(NoReadyEndpoint, match="loop"):
            lookup.resolve("loop.data", 80)
    finally:
        await informers.stop()
