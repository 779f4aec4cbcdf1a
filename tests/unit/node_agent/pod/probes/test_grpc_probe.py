"""gRPC probes against a real server."""

import asyncio

from argosy._base.host import SeededRng
from argosy._base.pb import health_pb2
from argosy._wire.grpc_network import GrpcNetwork
from argosy._wire.memory import MemoryNetwork
from argosy._wire.rpc import Call, Methods
from argosy.node_agent.pod.probes.grpc_probe import HEALTH_CHECK_METHOD, probe_grpc
from argosy.node_agent.pod.probes.probe import ProbeOutcome
from tests.support.scene import real_time, scene, virtual_time
from tests.unit.node_agent.pod.probe_cases import SUBJECT


@scene(real_time)
async def test_grpc_outcomes() -> None:
    network = GrpcNetwork()

    async def check(body: bytes, _call: Call) -> bytes:
        service = health_pb2.HealthCheckRequest.FromString(body).service
        serving = health_pb2.HealthCheckResponse.SERVING
        down = health_pb2.HealthCheckResponse.NOT_SERVING
        status = serving if service == "up" else down
        return bytes(health_pb2.HealthCheckResponse(status=status).SerializeToString())

    server = await network.serve("127.0.0.1:0", Methods({HEALTH_CHECK_METHOD: check}))
    port = int(server.address.rpartition(":")[2])
    up = await probe_grpc(network, {"port": port, "service": "up"}, SUBJECT, 5.0)
    down = await probe_grpc(network, {"port": port, "service": "down"}, SUBJECT, 5.0)
    await server.stop(0)
    assert up.outcome is ProbeOutcome.SUCCESS
    assert (down.outcome, down.message) == (
        ProbeOutcome.FAILURE,
        'service unhealthy (responded with "NOT_SERVING")',
    )


@scene(virtual_time)
async def test_refused_connection_is_retried_until_the_timeout() -> None:
    async def check(_body: bytes, _call: Call) -> bytes:
        return bytes(
            health_pb2.HealthCheckResponse(status=health_pb2.HealthCheckResponse.SERVING).SerializeToString()
        )

    network, address = MemoryNetwork(SeededRng(1)), f"{SUBJECT.pod_ips[0]}:50051"
    refused = await probe_grpc(network.host("node"), {"port": 50051}, SUBJECT, 3.0)
    assert refused.message == f'timeout: failed to connect service "{address}" within 3s: context deadline exceeded'
    probing = asyncio.create_task(probe_grpc(network.host("node"), {"port": 50051}, SUBJECT, 3.0))
    await asyncio.sleep(0.5)
    await network.host("pod").serve(address, Methods({HEALTH_CHECK_METHOD: check}))
    assert (await probing).outcome is ProbeOutcome.SUCCESS
