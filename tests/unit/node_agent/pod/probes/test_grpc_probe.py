"""gRPC probes against a real server."""

from argosy.node_agent.pod.probes.grpc_probe import HEALTH_CHECK_METHOD, probe_grpc
from argosy.node_agent.pod.probes.probe import ProbeOutcome
from argosy.pb import health_pb2
from argosy.wire.grpc_network import GrpcNetwork
from argosy.wire.rpc import Call, Methods
from tests.scene import real_time, scene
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
