"""The gRPC probe, which uses the gRPC health checking protocol."""

from __future__ import annotations

from google.protobuf.message import DecodeError

from argosy.node_agent.pod.probes.http_action import resolve_port
from argosy.node_agent.pod.probes.probe import ProbeOutcome, ProbeResult, ProbeTarget
from argosy.objects.types import JsonObject
from argosy.pb import health_pb2 as pb
from argosy.wire.rpc import Code, Network, RpcError

HEALTH_CHECK_METHOD = "/grpc.health.v1.Health/Check"


async def probe_grpc(network: Network, action: JsonObject, subject: ProbeTarget, timeout_s: float) -> ProbeResult:
    """Run a gRPC probe against the pod's first IP address. It succeeds if the health service responds with
    SERVING.
    """
    try:
        port = resolve_port(subject.container, action.get("port"))
    except ValueError as error:
        return ProbeResult(ProbeOutcome.UNKNOWN, str(error))
    host = subject.pod_ips[0] if subject.pod_ips else ""
    address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    service = str(action.get("service") or "")
    channel = network.dial(address)
    try:
        request = pb.HealthCheckRequest(service=service).SerializeToString()
        response = pb.HealthCheckResponse.FromString(
            await channel.unary(HEALTH_CHECK_METHOD, request, timeout_s=timeout_s)
        )
    except RpcError as error:
        if error.code is Code.UNIMPLEMENTED:
            message = "error: this server does not implement the grpc health protocol (grpc.health.v1.Health)"
            return ProbeResult(ProbeOutcome.FAILURE, f"{message}: {error.message}")
        if error.code is Code.DEADLINE_EXCEEDED:
            return ProbeResult(ProbeOutcome.FAILURE, f"timeout: health rpc did not complete within {timeout_s:g}s")
        return ProbeResult(ProbeOutcome.FAILURE, f"error: health rpc probe failed: {error}")
    except DecodeError as error:
        return ProbeResult(ProbeOutcome.FAILURE, f"error: cannot decode the health rpc response: {error}")
    finally:
        await channel.close()
    if response.status == pb.HealthCheckResponse.SERVING:
        return ProbeResult(ProbeOutcome.SUCCESS, f"service healthy (responded with {response.status})")
    name = pb.HealthCheckResponse.ServingStatus.Name(response.status)
    return ProbeResult(ProbeOutcome.FAILURE, f'service unhealthy (responded with "{name}")')
