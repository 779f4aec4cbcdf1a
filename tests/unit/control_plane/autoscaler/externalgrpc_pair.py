"""A helper that serves a hollow provider over externalgrpc and connects a client to it, in virtual time."""

from collections.abc import Callable

from argosy._wire.rpc import Call, Methods, Unary
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.nodes.externalgrpc import service
from argosy.control_plane.autoscaler.nodes.externalgrpc.client import ExternalGrpcProvider
from argosy.control_plane.autoscaler.nodes.externalgrpc.messages import GRPC_SERVICE_PATH
from argosy.control_plane.autoscaler.nodes.hollow_provider import HollowProvider
from argosy.control_plane.autoscaler.nodes.provider import GroupOptions
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld

MethodHandler = Callable[[bytes], bytes]


async def connect_provider(
    cluster: NodesWorld, provider: HollowProvider, **instead: MethodHandler | None
) -> ExternalGrpcProvider:
    """Serve `provider` and return a client. `instead` replaces methods by name; None removes a method."""

    def answering(answer: MethodHandler) -> Unary:
        async def unary(body: bytes, _call: Call) -> bytes:
            return answer(body)

        return unary

    unary = dict(service.build_grpc_methods(provider).unary)
    for name, answer in instead.items():
        del unary[GRPC_SERVICE_PATH + name]
        if answer is not None:
            unary[GRPC_SERVICE_PATH + name] = answering(answer)
    cluster.provider, network = provider, cluster.world.network
    await network.host("cloud").serve("cloud:8086", Methods(unary))
    defaults = GroupOptions.from_flags(Config(api_servers=()))
    return ExternalGrpcProvider(network.host("autoscaler").dial("cloud:8086"), cluster.world.host.clock, defaults)
