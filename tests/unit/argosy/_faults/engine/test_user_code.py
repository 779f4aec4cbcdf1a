"""Test that a user's function runs to its end, whatever its kind."""

import asyncio

from argosy._faults.engine.user_code import call_function


def test_an_async_generator_is_read_to_its_end() -> None:
    async def read():
        yield 1
        yield 2

    assert asyncio.run(call_function(read)) == [1, 2]
