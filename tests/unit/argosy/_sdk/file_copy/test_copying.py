"""Test copying to and from a pod, whose commands run in a temporary directory of this machine."""

import asyncio
import subprocess
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import ClassVar

import orjson
import pytest

from argosy import ApiError, Client, SyncClient
from argosy._base.pb import api_pb2 as pb
from argosy._wire.streaming import remotecommand


class LocalExec:
    """A network that has one pod, and runs its commands in the directory `pod`."""

    status: ClassVar = {"phase": "Running"}

    def dial(self, *_: object) -> LocalExec:
        return self

    async def close(self) -> None:
        pass

    async def unary(self, *_: object, **_options: object) -> bytes:
        return pb.Object(
            json=orjson.dumps({"apiVersion": "v1", "kind": "Pod", "status": self.status})
        ).SerializeToString()

    async def stream(self, _method: str, frames: AsyncIterator[bytes], **_: object) -> AsyncIterator[bytes]:
        options = orjson.loads(pb.ExecFrame.FromString(await anext(frames)).start.options_json)
        stdin = b""
        while (
            options["stdin"]
            and (frame := pb.ExecFrame.FromString(await anext(frames))).channel == remotecommand.STDIN
        ):
            stdin += frame.data
        done = await asyncio.to_thread(
            subprocess.run, options["command"], input=stdin, capture_output=True, cwd="pod"
        )
        status = remotecommand.exit_status(done.returncode) if done.returncode else remotecommand.success_status()
        for channel, data in enumerate((done.stdout, done.stderr, orjson.dumps(status)), start=1):
            yield pb.ExecFrame(channel=channel, data=data).SerializeToString()


@pytest.fixture
def client(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SyncClient]:
    monkeypatch.chdir(tmp_path)
    for directory in ("pod/srv", "site"):
        Path(directory).mkdir(parents=True)
        Path(directory, "file").write_text(directory)
    Path("pod/link").symlink_to("srv/file")
    with SyncClient(lambda: Client(LocalExec(), ["api"])) as connected:
        yield connected


@pytest.mark.parametrize(
    ("source", "destination", "copy"),
    [("site", "srv", "srv/site/file"), ("site/", "new", "new/file"), ("site/file", "srv/new", "srv/new")],
)
def test_upload(client: SyncClient, source: str, destination: str, copy: str) -> None:
    client.pods.copy_to("a", source, destination)
    assert Path("pod", copy).read_text() == "site"


def test_download(client: SyncClient) -> None:
    assert client.pods.copy_from("a", "srv/", "site") == Path("site/srv")
    client.pods.copy_from("a", "link", "followed")
    with pytest.warns(UserWarning, match="not copied: .*link"):
        client.pods.copy_from("a", "srv/..", "all")
    assert {Path(copy).read_text() for copy in ("site/srv/file", "followed", "all/srv/file")} == {"pod/srv"}


def test_failures(client: SyncClient) -> None:
    for copy in (client.pods.copy_to, client.pods.copy_from):
        with pytest.raises(ValueError, match="may not be empty"):
            copy("a", "", "")
        with pytest.raises(ApiError, match="tar failed in the container: tar: ") as caught:
            copy("a", "site", "absent/")
        assert caught.value.code == 500


def test_an_error_while_sending_fails_the_upload(client: SyncClient, monkeypatch: pytest.MonkeyPatch) -> None:
    async def fail(*_: object) -> None:
        raise OSError("the disk has failed")

    monkeypatch.setattr("argosy._sdk.process.Process.write", fail)
    with pytest.raises(OSError, match="the disk has failed"):
        client.pods.copy_to("p", "site", "srv")


def test_a_sync_process(client: SyncClient) -> None:
    with client.pods.open_exec("a", ["cat"], stdin=True) as process:
        process.write(b"a")
        process.close_stdin()
        assert (list(process), process.exit_code) == ([(1, b"a")], 0)


def test_a_finished_pod_is_named_as_the_cause(client: SyncClient, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(LocalExec, "status", {"phase": "Succeeded"})
    with pytest.raises(ApiError, match="pod a has finished"):
        client.pods.copy_from("a", "absent", "site")
