"""Test that a copy arrives intact, and that an archive from a container cannot write outside its destination."""

import contextlib
import io
import os
import tarfile
from pathlib import Path

import pytest

from argosy import ApiError
from argosy._sdk.file_copy import archives


def archive_of(*members: tuple[str, bytes, str]) -> io.BytesIO:
    """Build an archive from (name, type, link target) triples. Regular files are setuid and contain `data`."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, kind, link in members:
            member = tarfile.TarInfo(name)
            member.type, member.linkname, member.mode = kind, link, 0o4755
            member.size = 4 if kind == tarfile.REGTYPE else 0
            tar.addfile(member, io.BytesIO(b"data"))
    return archive


def unpack(archive: io.BytesIO, name: str, destination: Path, chunk_bytes: int = 700) -> list[str]:
    archive.seek(0)
    with contextlib.closing(archives.Unpacker(name, destination)) as unpacker:
        while chunk := archive.read(chunk_bytes):
            unpacker.feed(chunk)
        unpacker.check_end()
        return unpacker.skipped


@pytest.mark.parametrize("format_", [tarfile.GNU_FORMAT, tarfile.PAX_FORMAT])
def test_an_archive_that_is_cut_anywhere_leaves_no_partial_file(tmp_path: Path, format_: int) -> None:
    archive, member = io.BytesIO(), tarfile.TarInfo("d/" + "é" * 100)
    member.size = 1500
    with tarfile.open(fileobj=archive, mode="w", format=format_) as tar:
        tar.addfile(member, io.BytesIO(b"x" * 1500))
    for size in range(0, 3600, 100):
        try:
            unpack(io.BytesIO(archive.getvalue()[:size]), "d", tmp_path, 37)
        except archives.ArchiveCut:
            assert [path.stat().st_size for path in tmp_path.iterdir()] in ([], [1500])
        else:
            assert size >= 3584
    assert (tmp_path / ("é" * 100)).read_bytes() == b"x" * 1500


def test_a_directory_survives_the_round_trip(tmp_path: Path) -> None:
    (tmp_path / "in" / "empty").mkdir(parents=True)
    (tmp_path / "in" / ("é" * 100)).write_bytes(b"\0\xff")
    os.link(tmp_path / "in" / ("é" * 100), tmp_path / "in" / "twin")
    archive = io.BytesIO(b"".join(archives.pack(tmp_path / "in", "renamed")) + archives.END)
    assert unpack(archive, "renamed", tmp_path / "out") == []
    assert sorted(os.listdir(tmp_path / "out")) == sorted(os.listdir(tmp_path / "in"))
    assert {path.read_bytes() for path in (tmp_path / "out").iterdir() if path.is_file()} == {b"\0\xff"}


@pytest.mark.parametrize("name", ["../escaped", "d/../../escaped", "{root}/escaped", "other", "d/link/escaped"])
def test_an_entry_outside_the_destination_is_rejected(tmp_path: Path, name: str) -> None:
    destination = tmp_path / "deep" / "out"
    destination.mkdir(parents=True)
    (destination / "link").symlink_to(tmp_path)
    archive = archive_of((name.format(root=tmp_path), tarfile.REGTYPE, ""))
    with pytest.raises(ApiError, match="leads out of"):
        unpack(archive, "d", destination)
    assert (os.listdir(tmp_path), os.listdir(destination.parent), os.listdir(destination)) == (
        ["deep"],
        ["out"],
        ["link"],
    )


def test_links_devices_and_setuid_bits_are_not_created(tmp_path: Path) -> None:
    archive = archive_of(
        ("d/link", tarfile.SYMTYPE, str(tmp_path)),
        ("d/link/file", tarfile.REGTYPE, ""),
        ("d/pipe", tarfile.FIFOTYPE, ""),
    )
    assert unpack(archive, "d", tmp_path / "out") == ["d/link", "d/pipe"]
    assert os.listdir(tmp_path) == ["out"]
    assert (tmp_path / "out/link/file").stat().st_mode & 0o7100 == 0o100


def test_a_malformed_archive_or_a_hard_link_to_a_local_file_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "private").write_text("private")
    for archive in (io.BytesIO(b"not tar" * 100), archive_of(("d", tarfile.LNKTYPE, str(tmp_path / "private")))):
        with pytest.raises(ApiError, match="invalid tar archive"):
            unpack(archive, "d", tmp_path / "out")
    assert os.listdir(tmp_path) == ["private"]


@pytest.mark.parametrize("name", ["d/a/../b", "/d/a"])
def test_an_odd_name_is_rejected_although_it_stays_inside(tmp_path: Path, name: str) -> None:
    with pytest.raises(ApiError, match="leads out of"):
        unpack(archive_of((name, tarfile.REGTYPE, "")), name[: name.index("d") + 1], tmp_path)


def test_a_sparse_file_and_a_link_to_itself_cannot_fill_the_disk_or_the_stack(tmp_path: Path) -> None:
    assert unpack(archive_of(("d", tarfile.GNUTYPE_SPARSE, "")), "d", tmp_path / "out") == ["d"]
    with pytest.raises(ApiError, match="invalid tar archive"):
        unpack(archive_of(("d/a", tarfile.SYMTYPE, "a"), ("d/b", tarfile.LNKTYPE, "d/a")), "d", tmp_path)


def test_an_archive_cannot_write_to_a_special_file_in_the_destination(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    with open(os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK), "rb") as outside:
        unpack(archive_of(("d/pipe", tarfile.REGTYPE, "")), "d", tmp_path)
        assert not outside.read()
    assert (tmp_path / "pipe").read_bytes() == b"data"


def test_headers_cannot_fill_the_memory(tmp_path: Path) -> None:
    assert archives._parse_extension(tarfile.XHDTYPE, b"6 k=v\n9 path=d\n") == {"path": "d"}
    with pytest.raises(ApiError, match="a name has 5002 characters"):
        unpack(archive_of(("d/" + "./" * 2499 + "ab", tarfile.SYMTYPE, "x")), "d", tmp_path)
