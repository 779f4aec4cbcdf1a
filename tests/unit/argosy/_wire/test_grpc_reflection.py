"""Tests for the server reflection that tools such as grpcurl use."""

import asyncio

import pytest

from argosy._base.pb import api_pb2
from argosy._base.pb import reflection_pb2 as pb
from argosy._wire.grpc_reflection import ReflectionService
from argosy._wire.rpc import Call, Code


def ask(version: str = "v1", **question: str) -> pb.ServerReflectionResponse:
    method = f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo"

    async def requests():
        yield pb.ServerReflectionRequest(**question).SerializeToString()

    async def responses() -> list[bytes]:
        handler = ReflectionService(api_pb2.DESCRIPTOR).methods().stream[method]
        return [response async for response in handler(requests(), Call(method))]

    (response,) = asyncio.run(responses())
    return pb.ServerReflectionResponse.FromString(response)


@pytest.mark.parametrize("version", ["v1", "v1alpha"])
def test_services_are_listed(version: str) -> None:
    names = [service.name for service in ask(version, list_services="").list_services_response.service]
    assert names == ["argosy.v1.Api", "grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection"]


@pytest.mark.parametrize("symbol", ["argosy.v1.Api", "argosy.v1.Api.Get", "argosy.v1.WatchEvent.Type"])
def test_a_service_method_or_type_leads_to_its_file(symbol: str) -> None:
    files = ask(file_containing_symbol=symbol).file_descriptor_response.file_descriptor_proto
    assert files == [api_pb2.DESCRIPTOR.serialized_pb]


def test_unknown_names_are_not_found_and_types_have_no_extensions() -> None:
    assert ask(file_containing_symbol="argosy.v1.Api.Nothing").error_response.error_code == Code.NOT_FOUND
    numbers = ask(all_extension_numbers_of_type="argosy.v1.Target").all_extension_numbers_response
    assert (numbers.base_type_name, numbers.extension_number) == ("argosy.v1.Target", [])
