"""The parts of libraries that Argosy uses although they are not documented, and the upper bounds that guard them.

A failure here names what a new version of a library has removed. Adapt the code before raising the bound in
pyproject.toml; `make test-versions` then tests the lowest and the newest versions.
"""

import ast
import inspect
import pkgutil
import re
import tomllib

import pytest
from aiohttp import StreamReader, web
from aiohttp.http import RawRequestMessage

from argosy.control_plane.apiserver.edges.rest.http2 import StreamProtocolAdapter
from argosy.etcd.consensus import syncobj
from tests.root import ROOT

INTERNALS = {
    "hpack": (
        "hpack.hpack:decode_integer",
        "hpack.table:HeaderTable.STATIC_TABLE",
        "hpack.table:HeaderTable.get_by_index",
        "hpack.table:HeaderTable.add",
        *(f"hpack.huffman_table:HUFFMAN_{name}" for name in ("TABLE", "COMPLETE", "EMIT_SYMBOL", "FAIL")),
    ),
    "aiohttp": (
        "aiohttp.helpers:rfc822_formatted_time",
        "aiohttp.http:SERVER_SOFTWARE",
        "aiohttp.web:StreamResponse._send_headers_immediately",
        "aiohttp.web:RequestHandler.handle_error",
        "aiohttp.web:RequestHandler.force_close",
    ),
    "testcontainers": ("testcontainers.core.container:DockerContainer._configure",),
    "redis": ("redis.asyncio.connection:RedisSSLContext.get",),
    "aiokafka": (
        "aiokafka.conn:create_conn",
        "aiokafka.protocol.commit:OffsetFetchRequest",
        "aiokafka.protocol.coordination:FindCoordinatorRequest",
        "aiokafka.protocol.metadata:MetadataRequest",
        "aiokafka.protocol.offset:OffsetRequest",
    ),
    "pysyncobj": ("pysyncobj.syncobj:_COMMAND_TYPE", "pysyncobj.syncobj:_RAFT_STATE"),
    "dnspython": ("dns.tokenizer:Tokenizer.as_name",),
    "typer": (
        *(f"typer.core:TyperGroup.{name}" for name in ("invoke", "resolve_command", "format_commands")),
        "typer.core:TyperCommand.format_options",
        "typer.core:TyperOption.get_runtime_param",
        "typer.main:get_command",
    ),
    "lightkube-models": (),  # Its source is read as text; test_definitions.py checks that.
}


@pytest.mark.parametrize("name", [name for names in INTERNALS.values() for name in names])
def test_library_internal_still_exists(name: str) -> None:
    pkgutil.resolve_name(name)


@pytest.mark.parametrize("package", INTERNALS)
def test_the_package_has_an_upper_bound(package: str) -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    required = [
        *project["dependencies"],
        *(text for some in project["optional-dependencies"].values() for text in some),
    ]
    (requirement,) = {text for text in required if re.match(rf"{package}[<>=]", text)}  # Extras may repeat it.
    assert re.search("<|==", requirement.partition(";")[0])


def test_aiohttp_takes_the_requests_that_http2_builds() -> None:
    fields = ("method", "path", "version", "headers", "raw_headers", "should_close", "compression", "upgrade")
    fields += ("chunked", "url")
    message = RawRequestMessage(*fields)
    assert tuple(getattr(message, name) for name in fields) == fields
    parameters = list(inspect.signature(web.BaseRequest).parameters)
    assert parameters[:6] == ["message", "payload", "protocol", "payload_writer", "task", "loop"]


@pytest.mark.parametrize("user", [web.BaseRequest, StreamReader])
def test_an_http2_stream_has_all_that_aiohttp_reads_from_a_connection(user: type) -> None:

    read = {
        node.attr
        for node in ast.walk(ast.parse(inspect.getsource(user)))
        if isinstance(node, ast.Attribute) and ast.unparse(node.value) in ("protocol", "self._protocol")
    }
    read -= {"max_field_size", "max_headers"}  # For multipart bodies, which the API does not take.
    assert read and {name for name in read if not hasattr(StreamProtocolAdapter, name)} == set()


def test_pysyncobj_has_the_private_members_that_raft_uses() -> None:
    used = set(re.findall(r"\b_(SyncObj|FastQueue)(__[a-zA-Z]+)", inspect.getsource(syncobj)))
    classes = {"SyncObj": "pysyncobj:SyncObj", "FastQueue": "pysyncobj.fast_queue:FastQueue"}
    sources = {name: inspect.getsource(pkgutil.resolve_name(path)) for name, path in classes.items()}
    assert used and {(owner, name) for owner, name in used if not re.search(rf"\b{name}\b", sources[owner])} == set()
