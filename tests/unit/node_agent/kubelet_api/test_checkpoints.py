"""`POST /checkpoint` has the runtime write an archive, and fails with upstream's status codes."""

import re
from pathlib import Path

import orjson
import pytest

from argosy._wire.streaming import http1
from argosy._wire.streaming.http1 import Target
from tests.support.scene import scene
from tests.unit.stream_path import stream_path


async def send(path, target, method="POST"):
    response = await http1.send(Target(*path.kubelet.address, path.dialer.tls_context), method, target)
    text = await response.error_text()
    response.close()
    return response.status, text.strip()


@pytest.mark.parametrize(("query", "timeout_s"), [("", 120), ("?timeout=1&timeout=30", 30)])
@scene(stream_path)
async def test_a_checkpoint_is_named_as_upstream_and_kept_private(path, *, query, timeout_s):
    code, text = await send(path, f"/checkpoint/default/web/app{query}")
    (archive,) = map(Path, orjson.loads(text)["items"])
    assert code == 200
    assert re.fullmatch(r"checkpoint-web_default-app-[\d-]{10}T[\d:]{8}Z\.tar", archive.name)
    assert archive.read_text() == f"app-0 within {timeout_s} s"
    assert (archive.parent.name, archive.parent.stat().st_mode & 0o777) == ("checkpoints", 0o700)


@scene(stream_path)
async def test_no_checkpoint_is_reported_that_was_not_made(path):
    failed = "checkpointing of default/web/app failed"
    for target, expected in {
        "default/other/app": (404, 'pod "other" does not exist'),
        "default/web/other": (404, "container other does not exist"),
        "default/web": (404, "404 page not found"),
        "default/web/app?timeout=1s": (404, "cannot parse value of timeout parameter"),
        "default/web/app?timeout=-1": (500, f"{failed} (the timeout must not be negative)"),
    }.items():
        assert await send(path, f"/checkpoint/{target}") == expected
    assert (await send(path, "/checkpoint/default/web/app", "GET"))[0] == 405
    path.runtime.exit("app")
    assert await send(path, "/checkpoint/default/web/app") == (500, f'{failed} (container not found ("app"))')


@scene(stream_path)
async def test_the_gate_removes_the_route(path, *, emulate):
    emulate("", "ContainerCheckpoint=false")
    assert await send(path, "/checkpoint/default/web/app") == (404, "404 page not found")
