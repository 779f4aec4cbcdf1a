"""The gRPC probe, which uses the gRPC health checking protocol."""

from __future__ import annotations

from google.protobuf.message import DecodeError

from argosy.node_agent.pod.hooks import port_number
from argosy.node_agent.pod.probes.probe import Outcome, Result, Subject
from argosy.objects.types import JsonObject
from argosy.pb import health_pb2 as pb
from argosy.wire.rpc import Code, Network, RpcError

METHOD = "/grpc.health.v1.Health/Check"


async def probe_grpc(network: Network, action: JsonObject, subject: Subject, timeout_s: float) -> Result:
    try:
        port = port_number(subject.container, action.get("port"))
    except ValueError as error:
        return Result(Outcome.UNKNOWN, str(error))
    host = subject.pod_ips[0] if subject.pod_ips else ""
    address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    service = str(action.get("service") or "")
    channel = network.dial(address)
    try:
        request = pb.HealthCheckRequest(service=service).SerializeToString()
        answer = pb.HealthCheckResponse.FromString(await channel.unary(METHOD, request, timeout_s=timeout_s))
    except RpcError as error:
        if error.code is Code.UNIMPLEMENTED:
            message = "error: this server does not implement the grpc health protocol (grpc.health.v1.Health)"
            return Result(Outcome.FAILURE, f"{message}: {error.message}")
        if error.code is Code.DEADLINE_EXCEEDED:
            return Result(Outcome.FAILURE, f"timeout: health rpc did not complete within {timeout_s:g}s")
        return Result(Outcome.FAILURE, f"error: health rpc probe failed: {error}")
    except DecodeError as error:
        return Result(Outcome.FAILURE, f"error: cannot decode the health rpc response: {error}")
    finally:
        await channel.close()
    if answer.status == pb.HealthCheckResponse.SERVING:
        return Result(Outcome.SUCCESS, f"service healthy (responded with {answer.status})")
    name = pb.HealthCheckResponse.ServingStatus.Name(answer.status)
    return Result(Outcome.FAILURE, f"service unhealthy (responded with {name!r})")
