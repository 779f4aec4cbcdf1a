"""Tests the limits on what a container can make the SDK buffer, wait for or write to disk."""

import asyncio
import io
import os
import tarfile
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import aiohttp
import orjson
import pytest

from argosy import ApiError, Client
from argosy._base.pb import api_pb2 as pb
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.file_copy import archives
from argosy._sdk.pods import Pods
from argosy._sdk.transport.http_session import WebSocketPipe
from argosy._wire.streaming import remotecommand
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.file_copy.test_archives import archive_of, unpack
from tests.unit.argosy._sdk.test_requests import rejection

KIB = 1024
MIB = 1024 * KIB
SUCCESS = pb.ExecFrame(channel=remotecommand.ERROR_CHANNEL, data=orjson.dumps(remotecommand.success_status()))


def pods_with(stream) -> Pods:
    missing = AsyncMock(side_effect=rejection(errors.status_error(404, "NotFound", "no such pod")))
    return Client(Mock(dial=lambda *_: Mock(stream=stream, unary=missing)), ["api"]).pods


def sending(*messages: object, then_silent_s: float = 0) -> Pods:
    async def stream(*_: object, **_options: object) -> AsyncIterator[bytes]:
        for message in messages:
            yield message.SerializeToString()
        await asyncio.sleep(then_silent_s)

    return pods_with(stream)


@scene(virtual_time)
async def test_a_log_line_is_split_after_a_mebibyte() -> None:
    pods = sending(*(pb.Chunk(data=data) for data in (bytes(MIB), b"\n", bytes(MIB + 1))))
    assert [len(line) async for line in pods.logs("a")] == [MIB, MIB, 1]


@scene(virtual_time)
async def test_exec_collects_sixteen_mebibytes_and_waits_a_minute() -> None:
    full = [pb.ExecFrame(channel=1, data=bytes(MIB))] * 16
    assert len((await sending(*full, SUCCESS).exec("a", ["yes"])).stdout) == 16 * MIB
    with pytest.raises(ApiError, match="wrote more than"):
        await sending(*full, pb.ExecFrame(channel=2, data=b"x"), SUCCESS).exec("a", ["yes"])
    with pytest.raises(ApiError, match="within 60 s"):
        await sending(then_silent_s=99).exec("a", ["sleep"])


@scene(virtual_time)
async def test_a_writer_waits_once_four_mebibytes_of_input_are_unsent() -> None:
    async def stream(_method: str, frames: AsyncIterator[bytes], **_: object) -> AsyncIterator[bytes]:
        options = orjson.loads(pb.ExecFrame.FromString(await anext(frames)).start.options_json)
        assert (options["stdin"], options["tty"]) == (True, False)
        yield pb.ExecFrame().SerializeToString()
        await asyncio.sleep(2)
        for _ in range(17):
            yield pb.ExecFrame(channel=1, data=pb.ExecFrame.FromString(await anext(frames)).data).SerializeToString()
        yield SUCCESS.SerializeToString()

    data = bytes(range(256)) * 16 * KIB
    async with asyncio.timeout(9), pods_with(stream).open_exec("a", ["cat"], stdin=True) as process:
        await process.write(data)
        writing = asyncio.create_task(process.write(b"x"))
        await asyncio.sleep(1)
        assert not writing.done()
        assert b"".join([part async for _, part in process]) == data + b"x"


@pytest.mark.parametrize(("channel", "message", "waited_s"), [(2, ": x{4096}$", 5), (1, "was lost", 99)])
@scene(virtual_time)
async def test_an_upload_gives_up_on_a_silent_tar_only_after_an_error(
    *, channel: int, message: str, waited_s: int, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr(asyncio, "to_thread", lambda work, *arguments: asyncio.sleep(0, work(*arguments)))
    await asyncio.sleep(100)
    began_s = asyncio.get_running_loop().time()
    with pytest.raises(ApiError, match=message):
        await sending(pb.ExecFrame(channel=channel, data=b"x" * 9999), then_silent_s=99).copy_to(
            "a", tmp_path, "/srv/"
        )
    assert asyncio.get_running_loop().time() - began_s == pytest.approx(waited_s)


def test_a_copy_belongs_to_root_and_keeps_its_mode_but_stays_writable(tmp_path: Path, request) -> None:
    umask = os.umask(0)
    request.addfinalizer(lambda: os.umask(umask))
    (tmp_path / "in").mkdir()
    for name, mode in (("a", 0o400), ("b", 0o777)):
        (tmp_path / "in" / name).touch(mode)
    archive = io.BytesIO(b"".join([*archives.pack(tmp_path / "in", "in"), archives.END]))
    with tarfile.open(fileobj=archive) as tar:
        assert {(member.uid, member.gid) for member in tar} == {(0, 0)}
    for _ in range(2):
        unpack(archive, "in", tmp_path / "new/out")
    assert [(tmp_path / "new/out" / name).stat().st_mode & 0o777 for name in "ab"] == [0o600, 0o777]


@pytest.mark.parametrize(
    ("confirmed", "unconfirmed", "waited_s"),
    [(0, 32 * KIB - 1, 40), (0, 32 * KIB, 600), (1, 32 * KIB - 1, 40), (1, 99 * KIB, 600)],
)
@scene(virtual_time)
async def test_a_silent_websocket_gets_longer_if_its_pings_may_be_stuck_behind_input(
    *, confirmed: int, unconfirmed: int, waited_s: int
) -> None:
    incoming = asyncio.Queue()
    websocket = Mock(
        receive=lambda timeout_s: asyncio.wait_for(incoming.get(), timeout_s),
        ping=lambda data: incoming.put(Mock(type=aiohttp.WSMsgType.PONG, data=data)),
        send_bytes=lambda _: asyncio.sleep(0),
    )
    pipe = WebSocketPipe(websocket)
    if confirmed:
        await pipe.write(bytes(confirmed))
        await background.wait_first(pipe.ping_forever(), asyncio.sleep(6))
    await pipe.write(bytes(unconfirmed))
    began_s = asyncio.get_running_loop().time()
    assert (await pipe.read(), pipe.is_closed_by_server) == (b"", False)
    assert asyncio.get_running_loop().time() - began_s == pytest.approx(waited_s)


def exits(code: int, stdout: bytes = b"") -> list[pb.ExecFrame]:
    status = pb.ExecFrame(channel=remotecommand.ERROR_CHANNEL, data=orjson.dumps(remotecommand.exit_status(code)))
    return [pb.ExecFrame(channel=1, data=stdout), status if code else SUCCESS]


def running(monkeypatch: pytest.MonkeyPatch, *outcomes: list | Exception) -> tuple[Pods, list[tuple[str, bool]]]:
    """Return pods whose commands have these outcomes, and the list of each command and whether it had stdin."""

    async def stream(_method: str, frames: AsyncIterator[bytes], **_: object) -> AsyncIterator[bytes]:
        options = orjson.loads(pb.ExecFrame.FromString(await anext(frames)).start.options_json)
        commands.append((" ".join(options["command"]), options["stdin"]))
        if isinstance(outcome := outcomes[len(commands) - 1], Exception):
            raise outcome
        for message in outcome:
            yield message.SerializeToString()

    commands = []
    monkeypatch.setattr(asyncio, "to_thread", lambda work, *arguments: asyncio.sleep(0, work(*arguments)))
    return pods_with(stream), commands


@scene(virtual_time)
async def test_an_upload_goes_on_without_the_test_program_but_not_without_permission(
    *, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    failures = [rejection(errors.status_error(code, "", "no")) for code in (500, 403, 503)]
    pods, commands = running(monkeypatch, failures[0], exits(1), *failures[1:])
    for message in ("it printed no message", "no", "no"):
        with pytest.raises(ApiError, match=f"{message}$"):
            await pods.copy_to("a", tmp_path, "new")
    assert commands == [("test -d new", False), ("tar -xmf - -C .", True), *[("test -d new", False)] * 2]


@scene(virtual_time)
async def test_a_download_follows_a_link_once_and_names_what_it_cannot_copy(
    *, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fifo = exits(0, archive_of(("./a", tarfile.FIFOTYPE, "")).getvalue())
    root = exits(0, archive_of(("./" + "x" * 4094, tarfile.FIFOTYPE, "")).getvalue())
    pods, commands = running(monkeypatch, fifo, fifo, root)
    with pytest.raises(ApiError, match="neither a regular file nor a directory"):
        await pods.copy_from("a", "/run/a", tmp_path)
    monkeypatch.setattr(Path, "resolve", lambda path: path)  # The name is too long for the file system.
    with pytest.warns(UserWarning, match="not copied: './x{4093}[^x]") as caught:
        assert await pods.copy_from("a", "/", tmp_path) == tmp_path
    assert caught[0].filename == __file__
    assert commands == [
        ("tar -cf - -C /run ./a", False),
        ("tar -chf - -C /run ./a", False),
        ("tar -cf - -C / ./.", False),
    ]


@scene(virtual_time)
async def test_a_process_has_no_input_by_default_and_drops_what_follows_its_end(*, monkeypatch) -> None:
    pods, commands = running(monkeypatch, rejection(errors.bad_request("no")))
    async with pods.open_exec("a", ["cat"], container="main") as process:
        with pytest.raises(ApiError, match="no"):
            await anext(aiter(process))
        await asyncio.wait_for(process.write(bytes(2 * MIB)), 1)
    assert commands == [("cat", False)]
