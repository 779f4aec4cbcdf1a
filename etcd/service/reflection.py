"""gRPC server reflection, from which tools such as grpcurl discover the services and their message types."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable

from google.protobuf.descriptor import FileDescriptor

from argosy.etcd.service.store import parse_request
from argosy.pb import POOL, election_pb2, etcd_pb2, health_pb2, lock_pb2
from argosy.pb import reflection_pb2 as pb
from argosy.wire.rpc import Call, Code, Methods

SERVED_PROTO_MODULES = (etcd_pb2, lock_pb2, election_pb2, health_pb2, pb)
"""The protobuf modules whose services a member serves."""


class ReflectionService:
    def methods(self) -> Methods:
        """Return the handlers for v1 and for the identical v1alpha, which older tools use."""
        versions = ("v1", "v1alpha")
        return Methods(
            {},
            {
                f"/grpc.reflection.{name}.ServerReflection/ServerReflectionInfo": self.server_reflection_info
                for name in versions
            },
        )

    async def server_reflection_info(self, requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        async for data in requests:
            request = parse_request(pb.ServerReflectionRequest, data)
            response = _build_response(request)
            response.valid_host = request.host
            response.original_request.CopyFrom(request)
            yield response.SerializeToString()


def _build_response(request: pb.ServerReflectionRequest) -> pb.ServerReflectionResponse:
    kind = request.WhichOneof("message_request")
    if kind == "list_services":
        names = sorted(name for module in SERVED_PROTO_MODULES for name in _services(module.DESCRIPTOR))
        found = pb.ListServiceResponse(service=[pb.ServiceResponse(name=name) for name in names])
        return pb.ServerReflectionResponse(list_services_response=found)
    try:
        if kind == "file_by_filename":
            return _files(POOL.FindFileByName(request.file_by_filename))
        if kind == "file_containing_symbol":
            return _files(POOL.FindFileContainingSymbol(request.file_containing_symbol))
    except KeyError:
        return _error(Code.NOT_FOUND, "not found")
    return _error(Code.UNIMPLEMENTED, f"{kind} is not supported: there are no extensions")


def _services(file: FileDescriptor) -> Iterable[str]:
    return (service.full_name for service in file.services_by_name.values())


def _files(file: FileDescriptor) -> pb.ServerReflectionResponse:
    """Build a response with the descriptors of a proto file and its direct imports."""
    files = {one.name: one.serialized_pb for one in (file, *file.dependencies)}
    found = pb.FileDescriptorResponse(file_descriptor_proto=files.values())
    return pb.ServerReflectionResponse(file_descriptor_response=found)


def _error(code: Code, message: str) -> pb.ServerReflectionResponse:
    return pb.ServerReflectionResponse(error_response=pb.ErrorResponse(error_code=code, error_message=message))
