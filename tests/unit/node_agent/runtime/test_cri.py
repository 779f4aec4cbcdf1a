"""Tests for timeouts and cancellation of CRI calls to containerd."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path

import pytest

from argosy._base.pb import containerd_events_pb2 as events_pb
from argosy._base.pb import containerd_snapshots_pb2 as snapshots_pb
from argosy._base.pb import cri_pb2 as pb
from argosy._wire.rpc import Code, Metadata, RpcError
from argosy.node_agent.runtime import cni_results
from argosy.node_agent.runtime.cri import CriRuntime
from argosy.node_agent.runtime.interface import TIMEOUT, RuntimeFailure
from tests.support.scene import scene, virtual_time


class FakeContainerd:
    """A fake channel to a containerd that takes `work_s` for each call, and downloads until `stalls_at_s`."""

    def __init__(self, work_s: float, stalls_at_s: float | None = None, *, unpacks: bool = False) -> None:
        """Create the fake. Without `stalls_at_s` it reports no progress; with `unpacks` it unpacks after that
        time.
        """
        self._work_s, self._stalls_at_s, self._unpacks = work_s, stalls_at_s, unpacks
        self.ended: list[str] = []

    async def unary(
        self, method: str, request: bytes, *, timeout_s: float | None = None, metadata: Metadata | None = None
    ) -> bytes:
        name = method.rpartition("/")[2]
        now = asyncio.get_running_loop().time()
        if name == "ListStatuses":
            if self._stalls_at_s is None:
                raise RpcError(Code.UNIMPLEMENTED, "unknown service")
            if not self._stalls_at_s or (self._unpacks and now > self._stalls_at_s):
                return b""
            offset = int(min(now, self._stalls_at_s))
            layer = events_pb.Ingest(ref="layer-sha256:1", offset=offset)
            return bytes(events_pb.ListStatusesResponse(statuses=[layer]).SerializeToString())
        if name == "ImageFsInfo":
            folder = "/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs"
            usage = pb.FilesystemUsage(fs_id=pb.FilesystemIdentifier(mountpoint=folder))
            return bytes(pb.ImageFsInfoResponse(image_filesystems=[usage]).SerializeToString())
        await asyncio.sleep(self._work_s)
        self.ended.append(name)
        return bytes(pb.PullImageResponse(image_ref="sha256:1").SerializeToString()) if name == "PullImage" else b""

    async def stream(
        self, method: str, requests: bytes | AsyncIterator[bytes], *, metadata: Metadata | None = None
    ) -> AsyncIterator[bytes]:
        if not self._unpacks:
            raise RpcError(Code.UNIMPLEMENTED, method)
        layer = snapshots_pb.Snapshot(name="extract-1-abc sha256:1")
        yield snapshots_pb.ListSnapshotsResponse(info=[layer]).SerializeToString()

    async def close(self) -> None: ...


@pytest.mark.parametrize(
    ("call", "waits"),
    [
        (lambda runtime: runtime.start_container("c"), True),
        (lambda runtime: runtime.remove_sandbox("s"), True),
        (lambda runtime: runtime.stop_container("c", 30), False),
        (lambda runtime: runtime.exec_sync("c", ["true"], 5.0), False),
    ],
)
@scene(virtual_time)
async def test_cancelling_the_caller_does_not_cancel_the_cri_call(
    *, call: Callable[[CriRuntime], Awaitable[object]], waits: bool
) -> None:
    """The call completes however often its caller is cancelled. Only potentially long calls release the caller
    early.
    """
    containerd = FakeContainerd(10.0)
    task = asyncio.ensure_future(call(CriRuntime(containerd)))
    for _ in range(3):
        await asyncio.sleep(1)
        task.cancel()
    await asyncio.sleep(0)
    assert task.done() != waits
    await asyncio.sleep(10)
    assert task.cancelled() and len(containerd.ended) == 1


@pytest.mark.parametrize(("stalls_at_s", "within_s"), [(3000.0, 3400.0), (0.0, 1000.0)])
@scene(virtual_time)
async def test_stalled_pull_fails_with_a_timeout(*, stalls_at_s: float, within_s: float) -> None:
    """This includes a pull that never downloads anything, from a registry that connects but never responds."""
    told: list[float] = []
    with pytest.raises(RuntimeFailure, match="no progress") as failure:
        await CriRuntime(FakeContainerd(10_000.0, stalls_at_s)).pull_image("large:1", None, None, told.append)
    assert failure.value.reason == TIMEOUT
    assert stalls_at_s < asyncio.get_running_loop().time() < within_s
    assert told[:3] == [10.0, 20.0, 30.0]


@pytest.mark.parametrize("containerd", [FakeContainerd(10_000.0, None), FakeContainerd(10_000.0, 20.0, unpacks=True)])
@scene(virtual_time)
async def test_pull_has_no_timeout_when_progress_is_unknown_or_unpacking(*, containerd: FakeContainerd) -> None:
    """Upstream has no timeout either, and large images on slow disks can take over fifteen minutes."""
    assert await CriRuntime(containerd).pull_image("large:1", None, None) == "sha256:1"


@scene(virtual_time)
async def test_a_slow_pull_takes_as_long_as_it_needs() -> None:
    pulled = await CriRuntime(FakeContainerd(5000.0, 10_000.0)).pull_image("large:1", None, None)
    assert pulled == "sha256:1"


@scene(virtual_time)
async def test_a_container_that_hangs_hides_only_its_own_statistics() -> None:
    """containerd queries every container's shim and waits for all of them."""

    class Hanging(FakeContainerd):
        async def unary(self, method: str, request: bytes, *, timeout_s: float = 0.0, **more: object) -> bytes:
            if method.endswith("ListPodSandbox"):
                items = [pb.PodSandbox(id=name, state=pb.SANDBOX_READY) for name in ("one", "stuck", "two")]
                return bytes(pb.ListPodSandboxResponse(items=items).SerializeToString())
            asked = pb.ListContainerStatsRequest.FromString(request).filter.pod_sandbox_id
            if asked in ("", "stuck"):
                await asyncio.sleep(timeout_s)
                raise RpcError(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
            stats = pb.ContainerStats(attributes=pb.ContainerAttributes(id=asked))
            return bytes(pb.ListContainerStatsResponse(stats=[stats]).SerializeToString())

    assert [item.id for item in await CriRuntime(Hanging(0.0)).container_stats()] == ["one", "two"]
    assert asyncio.get_running_loop().time() == pytest.approx(10, abs=0.1)


@scene(virtual_time)
async def test_sandbox_stops_despite_a_truncated_cni_result(
    *, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If containerd was killed while writing the result, it could otherwise never stop the sandbox."""
    monkeypatch.setattr(cni_results, "RESULT_CACHE_DIR", str(tmp_path))
    broken, whole = tmp_path / "argosy-one-eth0", tmp_path / "cni-loopback-one-lo"
    other = tmp_path / "argosy-two-eth0"
    for path in (broken, other):
        path.write_text("")
    whole.write_text("{}")

    class Failing(FakeContainerd):
        async def unary(self, method: str, request: bytes, **more: object) -> bytes:
            if broken.exists():
                raise RpcError(
                    Code.UNKNOWN, 'failed to get network "argosy" cached result: unexpected end of JSON input'
                )
            return await super().unary(method, request)

    runtime = CriRuntime(Failing(1.0))
    await runtime.stop_sandbox("one")
    assert sorted(tmp_path.iterdir()) == [other, whole]
    broken.write_text("{}")
    with pytest.raises(RuntimeFailure, match="cached result"):
        await runtime.stop_sandbox("one")


class FailingContainerd(FakeContainerd):
    def __init__(self, error: RpcError) -> None:
        super().__init__(0)
        self._error = error

    async def unary(self, method: str, request: bytes, **_: object) -> bytes:
        raise self._error


@scene(virtual_time)
async def test_error_message_omits_secrets_in_registry_urls() -> None:
    """Error messages become Events, which users who may not pull the image can read."""
    said = (
        'failed to do request: Get "https://blobs.test/a/data?sig=s3cret&se=2026": EOF, also http://b.test/?t=s3cret'
    )
    with pytest.raises(RuntimeFailure) as caught:
        await CriRuntime(FailingContainerd(RpcError(Code.UNKNOWN, said))).pull_image("reg.test/app:1", None, None)
    assert caught.value.message == (
        'failed to do request: Get "https://blobs.test/a/data?sig=[REDACTED]&se=[REDACTED]": EOF, '
        "also http://b.test/?t=[REDACTED]"
    )


@scene(virtual_time)
async def test_stopping_a_missing_container_or_sandbox_succeeds() -> None:
    runtime = CriRuntime(FailingContainerd(RpcError(Code.NOT_FOUND, "not found")))
    await runtime.stop_container("c", 1)
    await runtime.stop_sandbox("s")
    with pytest.raises(RuntimeFailure):
        await runtime.start_container("c")
