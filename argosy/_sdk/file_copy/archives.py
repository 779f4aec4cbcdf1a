"""Packs and unpacks, as streams, the tar archives with which files are copied to and from containers.

An archive from a container is untrusted: its `tar` can be any program. So nothing is left to `tarfile.extract`, which
would also block a thread while it waits for data. Only directories and regular files are created, and only below the
destination.
"""

import contextlib
import errno
import io
import os
import shutil
import stat
import tarfile
from collections.abc import Callable, Generator, Iterator
from pathlib import Path, PurePosixPath
from tarfile import BLOCKSIZE, TarInfo
from typing import IO, Final, cast

from argosy._base.host import real_host
from argosy._kube.objects import errors

CHUNK_BYTES: Final = 512 << 10
MAX_HEADER_BYTES: Final = 1 << 20
MAX_NAME_CHARS: Final = 4096
MAX_SKIPPED: Final = 1000
END: Final = bytes(2 * BLOCKSIZE)
_EXTENSION_TYPES: Final = (tarfile.GNUTYPE_LONGNAME, tarfile.GNUTYPE_LONGLINK, tarfile.XHDTYPE, tarfile.XGLTYPE)

type _Parser[T] = Generator[None, None, T]
"""Code that yields whenever it needs more data."""


class ArchiveCut(Exception):
    """An archive has ended before its end marker."""


def pack(source: Path, name: str, *, is_shared: bool = False) -> Iterator[bytes]:
    """Yield the entries of a file or directory under `name`, without `END`. Raises OSError if it cannot be read.

    With `is_shared`, every user may read and change the copies.
    """
    # This archive is never written. It only describes files, and remembers them for hard links.
    with tarfile.open(fileobj=io.BytesIO(), mode="w") as tar:
        waiting = [(source.resolve(), name)]
        while waiting:
            path, name = waiting.pop()
            member = cast("TarInfo | None", tar.gettarinfo(path, name))
            if member is None:  # A socket has no entry.
                continue
            member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
            if is_shared:
                member.mode = 0o777 if member.mode & stat.S_IXUSR else 0o666
            yield encode_header(member)
            if member.isdir():
                waiting += [(path / each, f"{name}/{each}") for each in sorted(os.listdir(path), reverse=True)]
            elif member.isreg():
                yield from _read_file(path, member.size)


def encode_header(member: TarInfo) -> bytes:
    """Return an entry's header in the format that both GNU tar and BusyBox read."""
    return member.tobuf(tarfile.GNU_FORMAT, "utf-8")


def _read_file(path: Path, size_bytes: int) -> Iterator[bytes]:
    with open(path, "rb", buffering=0) as file:
        left_bytes = size_bytes
        while left_bytes:
            if not (chunk := file.read(min(left_bytes, CHUNK_BYTES))):
                raise OSError(f"{path} became shorter while it was copied")
            left_bytes -= len(chunk)
            yield chunk
    yield bytes(-size_bytes % BLOCKSIZE)


class Unpacker:
    """Extracts the entry `name` and everything below it as `destination`, while the archive arrives.

    A file gets its name only once it is whole. Call `close` in the end.
    """

    def __init__(self, name: str, destination: Path) -> None:
        self.skipped: list[str] = []
        """The names of symbolic links and special files."""
        self._name, self._root = name, destination.resolve()
        self._files: dict[str, Path] = {}
        """The extracted files by their names in the archive."""
        self._data = memoryview(b"")
        self._parser = self._parse()
        self._has_ended = False

    def feed(self, chunk: bytes) -> None:
        """Extract the next part. Raises ApiError 500 if it is malformed or leads anywhere else, or OSError."""
        self._data = memoryview(chunk)
        try:
            next(self._parser, None)
        except (tarfile.TarError, ValueError) as error:
            raise errors.internal(f"the container sent an invalid tar archive: {error!r}") from None

    def check_end(self) -> None:
        """Raise ArchiveCut unless the whole archive has arrived."""
        if not self._has_ended:
            raise ArchiveCut

    def close(self) -> None:
        """Remove a file that is not whole."""
        self._parser.close()

    def _parse(self) -> _Parser[None]:
        overrides: dict[str, str] = {}
        while any(header := (yield from self._read(BLOCKSIZE))):
            member = TarInfo.frombuf(header, "utf-8", "surrogateescape")
            if member.type in _EXTENSION_TYPES:
                if not 0 <= member.size <= MAX_HEADER_BYTES:
                    raise ValueError(f"an extended header has {member.size} bytes")
                body = yield from self._read(member.size + -member.size % BLOCKSIZE)
                overrides |= _parse_extension(member.type, body[: member.size])
                continue
            member.name = overrides.get("path", member.name).rstrip("/")
            member.linkname = overrides.get("linkpath", member.linkname)
            member.size, overrides = int(overrides.get("size", member.size)), {}
            yield from self._extract(member)
        self._has_ended = True

    def _extract(self, member: TarInfo) -> _Parser[None]:
        if len(member.name) > MAX_NAME_CHARS:
            raise ValueError(f"a name has {len(member.name)} characters")
        target = _find_target(member.name, self._name, self._root)
        if member.size < 0:
            raise ValueError(f"{member.name} has a negative size")
        if member.isdir():
            target.mkdir(parents=True, exist_ok=True)
        elif member.islnk():  # It becomes a copy of an entry of this archive, and never of another local file.
            if member.linkname not in self._files:
                raise ValueError(f"{member.name} is a hard link to no earlier file")
            with open(self._files[member.linkname], "rb") as original, self._create(target, member.mode) as file:
                shutil.copyfileobj(original, file)
        elif member.isreg() and member.type != tarfile.GNUTYPE_SPARSE:
            with self._create(target, member.mode) as file:
                yield from self._pass_on(member.size, file.write)
            if target != self._root:  # That can be a device, which a hard link must not read.
                self._files[member.name] = target
            yield from self._pass_on(-member.size % BLOCKSIZE, len)
        else:
            if len(self.skipped) < MAX_SKIPPED:
                self.skipped.append(member.name)
            yield from self._pass_on(member.size + -member.size % BLOCKSIZE, len)

    def _create(self, target: Path, mode: int) -> contextlib.AbstractContextManager[IO[bytes]]:
        # A device such as /dev/null must not be replaced. Only the caller may choose one, and not the archive.
        if target == self._root and target.exists() and not target.is_file():
            return open(target, "wb")
        return _replace(target, mode)

    def _read(self, size_bytes: int) -> _Parser[bytes]:
        data = bytearray()
        yield from self._pass_on(size_bytes, data.extend)
        return bytes(data)

    def _pass_on(self, size_bytes: int, write: Callable[[memoryview], object]) -> _Parser[None]:
        while size_bytes:
            while not self._data:
                yield
            part, self._data = self._data[:size_bytes], self._data[size_bytes:]
            write(part)
            size_bytes -= len(part)


def _parse_extension(kind: bytes, body: bytes) -> dict[str, str]:
    """Return the fields that a GNU or pax header replaces in the next entry."""
    if kind in (tarfile.GNUTYPE_LONGNAME, tarfile.GNUTYPE_LONGLINK):
        return {"path" if kind == tarfile.GNUTYPE_LONGNAME else "linkpath": os.fsdecode(body.rstrip(b"\0"))}
    fields, start = {}, 0
    while start < len(body) and kind == tarfile.XHDTYPE:  # A record is `LENGTH KEY=VALUE\n`.
        digits = body[start : body.index(b" ", start)]
        if (length := int(digits)) <= len(digits):
            raise ValueError("a pax record is too short")
        key, _, value = os.fsdecode(body[start + len(digits) + 1 : start + length - 1]).partition("=")
        if key in ("path", "linkpath", "size"):  # Keeping others would let a run of headers fill the memory.
            fields[key] = value
        start += length
    return fields


def _find_target(member_name: str, name: str, root: Path) -> Path:
    path = PurePosixPath(member_name)
    if path.is_relative_to(name) and not path.is_absolute() and ".." not in path.parts and "\0" not in member_name:
        # Resolving catches links that the destination already has, and Windows' drives and backslashes.
        target = root.joinpath(*path.relative_to(name).parts).resolve()
        if target.is_relative_to(root):
            return target
    raise errors.internal(f"the container's archive has the entry {member_name!r}, which leads out of {root}")


@contextlib.contextmanager
def _replace(target: Path, mode: int) -> Iterator[IO[bytes]]:
    """Open a file that replaces `target` if the block succeeds."""
    if target.is_dir():
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(target))
    target.parent.mkdir(parents=True, exist_ok=True)
    partial = target.with_name(f".argosy-{real_host().rng.token(8).hex()}")
    try:
        with open(partial, "xb", opener=lambda path, flags: os.open(path, flags, mode & 0o777 | 0o600)) as file:
            yield file
        os.replace(partial, target)
    finally:
        partial.unlink(missing_ok=True)
