"""Tests for the counting of a gRPC server's calls."""

from argosy._base.host import RealClock
from argosy._wire.rpc import Call, Methods
from argosy._wire.served_calls import ServerCallStats


def test_counting_keeps_the_limits_on_requests_and_on_large_responses() -> None:
    async def echo(request: bytes, call: Call) -> bytes:
        return request

    methods = Methods({"/a/List": echo}, largest={"/a/List": 9}, long=frozenset(["/a/List"]))
    counted = ServerCallStats(RealClock()).instrument(methods)
    assert (counted.largest, counted.long) == ({"/a/List": 9}, {"/a/List"})
