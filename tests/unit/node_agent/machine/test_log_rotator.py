"""Tests that container logs are rotated without losing lines."""

import gzip
import os
from pathlib import Path

from argosy.node_agent.machine.log_rotator import LogRotator
from argosy.node_agent.runtime import rotated_logs
from argosy.node_agent.runtime.interface import TIMEOUT, ContainerState, ContainerStatus, RuntimeFailure
from tests.support.scene import real_time, scene
from tests.unit.small_disk import fill, small_disk


class Writer:
    """A fake runtime that writes one container's log. `trouble` lists how its next reopen calls fail."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.file = path.open("a")
        self.trouble: list[str] = []
        self.written: list[str] = []

    def write(self, line: str) -> None:
        self.written.append(line)
        self.file.write(line + "\n")
        self.file.flush()

    async def reopen(self, container_id: str) -> None:
        assert container_id == "c"
        trouble = self.trouble.pop(0) if self.trouble else ""
        if trouble != "refused":
            self.file.close()
            self.file = self.path.open("a")
        if trouble:
            raise RuntimeFailure(trouble, TIMEOUT)

    def lines_on_disk(self) -> list[str]:
        """Return all lines on disk, oldest first."""
        old = sorted(self.path.parent.glob("0.log.*"), key=lambda path: int(path.name.split(".")[2]))
        texts = [gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes() for path in old]
        return b"".join([*texts, self.path.read_bytes()]).decode().split()

    @property
    def status(self) -> ContainerStatus:
        return ContainerStatus("c", "main", 0, ContainerState.RUNNING, 1, 2, 0, 0, "", "", "i", "i", str(self.path))


@scene(real_time)
async def test_a_full_disk_leaves_no_partial_archive_and_rotation_resumes(*, tmp_path: Path) -> None:
    with small_disk(tmp_path) as disk:
        keeper, writer = LogRotator(10, 5), Writer(disk / "0.log")
        writer.write("the-first-line")
        await keeper.rotate_if_needed(writer.status, writer.reopen)
        writer.write("the-second-line")
        ballast = fill(disk)
        await keeper.rotate_if_needed(writer.status, writer.reopen)
        ballast.unlink()
        assert sorted(os.listdir(disk)) == ["0.log", "0.log.1", "0.log.2"]
        writer.write("the-third-line")
        await keeper.rotate_if_needed(writer.status, writer.reopen)
        assert writer.lines_on_disk() == writer.written


@scene(real_time)
async def test_logs_rotate_and_the_oldest_go(*, tmp_path: Path) -> None:
    keeper, writer = LogRotator(10, 4), Writer(tmp_path / "0.log")
    for number in range(5):
        writer.write(f"{number}-is-long-enough")
        await keeper.rotate_if_needed(writer.status, writer.reopen)
    writer.write("short")
    await keeper.rotate_if_needed(writer.status, writer.reopen)
    assert sorted(os.listdir(tmp_path)) == ["0.log", "0.log.3.gz", "0.log.4.gz", "0.log.5"]
    assert writer.lines_on_disk() == writer.written[2:]


@scene(real_time)
async def test_no_line_is_lost_when_the_runtime_fails_to_reopen_the_log(*, tmp_path: Path) -> None:
    """As upstream, the file is renamed back, but a new file that the runtime opened anyway is kept."""
    keeper, writer = LogRotator(10, 9), Writer(tmp_path / "0.log")
    writer.trouble = ["refused", "late", "refused"]
    writer.write("the-first-line")
    await keeper.rotate_if_needed(writer.status, writer.reopen)
    assert os.listdir(tmp_path) == ["0.log"]
    writer.write("the-second-line")
    await keeper.rotate_if_needed(writer.status, writer.reopen)
    for number in range(4):
        writer.write(f"further-line-{number}")
        await keeper.rotate_if_needed(writer.status, writer.reopen)
    assert writer.lines_on_disk() == writer.written
    assert Path(f"/proc/self/fd/{writer.file.fileno()}").resolve() == tmp_path / "0.log"


@scene(real_time)
async def test_interrupted_rotation_reopens_the_log(*, tmp_path: Path) -> None:
    writer = Writer(tmp_path / "0.log")
    writer.write("before")
    writer.path.rename(tmp_path / "0.log.1")
    await LogRotator(100, 4).rotate_if_needed(writer.status, writer.reopen)
    writer.write("after")
    assert writer.path.read_text() == "after\n" and writer.lines_on_disk() == writer.written


def test_compressed_log_keeps_its_file_mode(tmp_path: Path) -> None:
    for number in (1, 2):
        (tmp_path / f"0.log.{number}").touch(0o640)
    rotated_logs.compress_rotated_logs(str(tmp_path / "0.log"))
    assert (tmp_path / "0.log.1.gz").stat().st_mode & 0o777 == 0o640
