"""Tests that unresponsive file systems block only the pods that use them."""

import asyncio
import errno
import threading
from pathlib import Path

import pytest

from argosy._base.tasks import bounded_io
from argosy.node_agent.volumes.host_path import ensure_host_path
from tests.support.scene import real_time, scene


@scene(real_time)
async def test_repeated_call_shares_the_hung_one() -> None:
    """Otherwise each attempt would leak another thread."""
    gate, calls = threading.Event(), []

    def look(path: str) -> str:
        calls.append(path)
        gate.wait(20)
        return "there"

    for _ in range(3):
        with pytest.raises(OSError, match="is not responding") as caught:
            await bounded_io.call_with_timeout("/mnt/away", 0.01, look, "/mnt/away")
        assert caught.value.errno == errno.ETIMEDOUT
    assert await bounded_io.call_with_timeout("/mnt/other", 10.0, str, 1) == "1"
    answer = asyncio.ensure_future(bounded_io.call_with_timeout("/mnt/away", 10.0, look, "/mnt/away"))
    await asyncio.sleep(0)
    gate.set()
    assert await answer == "there" and calls == ["/mnt/away"]
    assert await bounded_io.call_with_timeout("/mnt/away", 10.0, look, "/mnt/away") == "there" and len(calls) == 2


@scene(real_time)
async def test_different_calls_for_one_path_get_their_own_results(*, tmp_path: Path) -> None:
    asked = [
        bounded_io.call_with_timeout(str(tmp_path), 10.0, ensure_host_path, str(tmp_path), type_)
        for type_ in ("Directory", "File")
    ]
    found = await asyncio.gather(*asked)
    assert found == ["", f"hostPath type check failed: {tmp_path} is not a file"]


@scene(real_time)
async def test_errors_are_propagated() -> None:
    def refuse() -> None:
        raise PermissionError(errno.EACCES, "Permission denied")

    with pytest.raises(PermissionError):
        await bounded_io.call_with_timeout("/mnt/x", 10.0, refuse)


@scene(real_time)
async def test_number_of_hung_paths_is_bounded(*, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bounded_io, "MAX_PENDING_CALLS", 2)
    gate = threading.Event()
    waiting = [
        asyncio.ensure_future(bounded_io.call_with_timeout(f"/mnt/{n}", 10.0, gate.wait, 20)) for n in range(2)
    ]
    await asyncio.sleep(0)
    with pytest.raises(OSError, match="too many"):
        await bounded_io.call_with_timeout("/mnt/2", 10.0, gate.wait, 20)
    gate.set()
    assert await asyncio.gather(*waiting) == [True, True]
