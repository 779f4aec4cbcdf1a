"""Which endpoints a host name leads to."""

import pytest

from argosy.informer import InformerFactory
from argosy.lookup.service_lookup import NoReadyEndpoint, ServiceLookup
from tests.scene import scene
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
    lookup = ServiceLookup.from_informers(informers)
    informers.start()
    try:
        await lookup.wait_synced()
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
