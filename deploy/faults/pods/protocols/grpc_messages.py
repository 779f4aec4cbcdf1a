"""Turns the JSON of a gRPC request into its message, with types from `--proto` or from server reflection."""

import importlib.util
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any, Final

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import DecodeError
from google.protobuf.unknown_fields import UnknownFieldSet
from google.protobuf.wrappers_pb2 import StringValue

from argosy._wire.rpc import Code, RpcError
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe_request import HEALTH_METHOD, ProbeRequest

MAX_FILES: Final = 500
MAX_DESCRIPTOR_BYTES: Final = 16 << 20
COMPILE_S: Final = 60.0
_REFLECTION_METHODS: Final = [
    f"/grpc.reflection.{each}.ServerReflection/ServerReflectionInfo" for each in ("v1", "v1alpha")
]
# The numbers of fields in grpc/reflection/v1/reflection.proto.
_BY_FILENAME: Final = 3
_BY_SYMBOL: Final = 4
_FILES_RESPONSE: Final = 4
_HEALTH: Final = """file { name: "health.proto" package: "grpc.health.v1" syntax: "proto3"
  message_type { name: "Request" field { name: "service" number: 1 type: TYPE_STRING } }
  enum_type { name: "Status" value { name: "UNKNOWN" number: 0 } value { name: "SERVING" number: 1 }
    value { name: "NOT_SERVING" number: 2 } value { name: "SERVICE_UNKNOWN" number: 3 } }
  message_type { name: "Response" field { name: "status" number: 1 type: TYPE_ENUM type_name: "Status" } }
  service { name: "Health" method { name: "Check" input_type: "Request" output_type: "Response" } } }"""
_SERVING: Final = 1
_NODE_WELL_KNOWN: Final = "google_protobuf.proto"
"""The one file in which Node.js's server describes the package google.protobuf."""
_WELL_KNOWN: Final = (
    *("any", "descriptor", "duration", "empty", "field_mask", "source_context", "struct", "timestamp", "wrappers"),
    *("type", "api"),
)


class Codec:
    """The messages of one method. An empty request needs no types."""

    def __init__(self, path: str) -> None:
        """Raises FaultError unless the path names a method."""
        self.service, _, self._name = path.strip("/").partition("/")
        if not self._name or "/" in self._name:
            raise FaultError(f"GRPC {path}: expected a method, as in GRPC service/catalog/shop.Catalog/List")
        self._is_health = path == HEALTH_METHOD
        self._method: Any = None
        if self._is_health:
            self.learn([text_format.Parse(_HEALTH, descriptor_pb2.FileDescriptorSet()).SerializeToString()])

    def needs_types(self, request: ProbeRequest) -> bool:
        """Return whether `learn` has yet to be called."""
        return self._method is None and bool(request.descriptors or request.contains or not _is_empty(request.body))

    def learn(self, sets: Sequence[bytes]) -> None:
        """Find the method in some encoded FileDescriptorSets. Raises FaultError."""
        known = []
        for files in (descriptor_pb2.FileDescriptorSet.FromString(each).file for each in sets):
            try:
                services = [one for each in _load(files) for one in each.services_by_name.values()]
            except (TypeError, KeyError) as error:
                raise FaultError(f"the descriptors of {self.service} are incomplete: {error}") from None
            for service in services:
                known += [f"{service.full_name}/{each.name}" for each in service.methods]
                if service.full_name == self.service and self._name in service.methods_by_name:
                    self._method = service.methods_by_name[self._name]
        if self._method is None:
            raise FaultError(
                f"there is no method {self.service}/{self._name}; choose from: {', '.join(known[:20]) or 'none'}"
            )
        if self._method.client_streaming or self._method.server_streaming:
            raise FaultError(f"{self.service}/{self._name} streams, and GRPC makes only unary calls; use --traffic")

    def encode(self, body: bytes) -> bytes:
        """Return the message for a request's JSON. Raises FaultError."""
        if _is_empty(body):
            return b""
        kind = self._method.input_type
        try:
            message = json_format.Parse(body, message_factory.GetMessageClass(kind)(), descriptor_pool=kind.file.pool)
        except json_format.ParseError, ValueError:  # Its text would quote the body, which may be secret.
            fields = ", ".join(each.name for each in kind.fields) or "none"
            raise FaultError(f"the body is not the JSON of {kind.full_name}, whose fields are: {fields}") from None
        return message.SerializeToString()

    def is_unhealthy(self, response: bytes) -> bool:
        """Return whether this is a health check that has failed, which its status code does not show."""
        try:
            return self._is_health and self._decode(response).status != _SERVING
        except DecodeError:
            return True

    def to_json(self, response: bytes) -> bytes:
        """Return a response as JSON, or nothing if it cannot be read."""
        try:
            pool = self._method.output_type.file.pool
            shown = json_format.MessageToJson(
                self._decode(response), indent=None, descriptor_pool=pool, ensure_ascii=False
            )
        except DecodeError, TypeError, json_format.Error:
            return b""
        return shown.encode()

    def _decode(self, response: bytes) -> Any:
        return message_factory.GetMessageClass(self._method.output_type).FromString(response)


def _load(files: Sequence[descriptor_pb2.FileDescriptorProto]) -> list[Any]:
    """Return the descriptors of some files in any order. Raises TypeError or KeyError if one lacks a type."""
    pool = descriptor_pool.DescriptorPool()
    # Node.js renames the fields of the well-known types, by which their special JSON is written.
    if any(each.name == _NODE_WELL_KNOWN for each in files):
        for name in _WELL_KNOWN:
            module = importlib.import_module(f"google.protobuf.{name}_pb2")
            pool.AddSerializedFile(module.DESCRIPTOR.serialized_pb)
    loaded: list[Any] = []
    waiting = [each for each in files if each.name != _NODE_WELL_KNOWN]
    # It also lists no imports (grpc/grpc-node#2595), so only an attempt shows whether a file needs a later one.
    while waiting:
        failed = []
        for file in waiting:
            file.dependency[:] = [each for each in file.dependency if each != _NODE_WELL_KNOWN]
            try:
                loaded.append(pool.AddSerializedFile(file.SerializeToString()))
            except (TypeError, KeyError) as error:
                failed.append((file, error))
        if len(failed) == len(waiting):
            raise failed[0][1]
        waiting = [file for file, _ in failed]
    return loaded


def _is_empty(body: bytes) -> bool:
    return b"".join(body.split()) in (b"", b"{}")


async def reflect(call: Callable[[str, bytes], Awaitable[bytes]], service: str) -> bytes:
    """Return the FileDescriptorSet of a service, as its server describes it. Raises RpcError."""
    try:
        return await _reflect(call, _REFLECTION_METHODS[0], service)
    except RpcError as error:
        if error.code is not Code.UNIMPLEMENTED:
            raise
    return await _reflect(call, _REFLECTION_METHODS[1], service)


async def _reflect(call: Callable[[str, bytes], Awaitable[bytes]], method: str, service: str) -> bytes:
    fetched: dict[str, descriptor_pb2.FileDescriptorProto] = {}
    ordered: dict[str, descriptor_pb2.FileDescriptorProto] = {}
    begun: set[str] = set()

    async def fetch(field: int, name: str) -> None:
        # The request has one string, so it differs from a StringValue only in the field's number.
        response = await call(method, bytes([field << 3 | 2]) + StringValue(value=name).SerializeToString()[1:])
        for encoded in (one for each in _read_field(response, _FILES_RESPONSE) for one in _read_field(each, 1)):
            file = descriptor_pb2.FileDescriptorProto.FromString(encoded)
            fetched.setdefault(file.name, file)

    async def add(name: str) -> None:
        if name in begun:
            return
        begun.add(name)
        if name not in fetched:  # A server may leave out the files that another imports.
            await fetch(_BY_FILENAME, name)
        if name not in fetched or len(begun) > MAX_FILES:
            raise RpcError(Code.NOT_FOUND, name)
        for imported in fetched[name].dependency:
            await add(imported)
        ordered[name] = fetched[name]

    try:
        await fetch(_BY_SYMBOL, service)
        for name in list(fetched):
            await add(name)
    except DecodeError:
        raise RpcError(Code.INTERNAL, "the response is damaged") from None
    if not ordered:
        raise RpcError(Code.NOT_FOUND, service)
    return descriptor_pb2.FileDescriptorSet(file=ordered.values()).SerializeToString()


def _read_field(message: bytes, number: int) -> list[bytes]:
    fields: Any = UnknownFieldSet(Empty.FromString(message))
    return [each.data for each in fields if each.field_number == number and isinstance(each.data, bytes)]


def read_descriptors(name: str) -> bytes:
    """Return the FileDescriptorSet of a .proto file, or of a file that holds one. Raises FaultError."""
    path = Path(name).expanduser()
    try:
        if path.suffix.lower() == ".proto":
            return _compile(path.resolve(strict=True), name)
        with path.open("rb") as file:
            encoded = file.read(MAX_DESCRIPTOR_BYTES)
        descriptor_pb2.FileDescriptorSet.FromString(encoded)
    except OSError as error:
        raise FaultError(f"--proto {name}: {error.strerror}") from None
    except DecodeError, subprocess.TimeoutExpired:
        raise FaultError(
            f"--proto {name}: expected a .proto file, or a descriptor set as `buf build -o` writes"
        ) from None
    return encoded


def _compile(path: Path, name: str) -> bytes:
    if importlib.util.find_spec("grpc_tools"):
        compiler = [sys.executable, "-P", "-m", "grpc_tools.protoc"]
    elif shutil.which("protoc"):
        compiler = ["protoc"]
    else:
        raise FaultError(
            f"--proto {name}: install protoc or the Python package grpcio-tools, or pass a descriptor set"
        )
    # An import is relative to the root of the project's definitions, which may be any directory above the file.
    roots = [f"-I{each}" for each in path.parents]
    with tempfile.NamedTemporaryFile(prefix="argosy-") as output:
        words = [*compiler, *roots, "--include_imports", f"--descriptor_set_out={output.name}", str(path)]
        done = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=COMPILE_S, check=False)
        if done.returncode:
            raise FaultError(f"--proto {name}: {' '.join(done.stderr.splitlines()[:3])}")
        return output.read()
