"""Accepts images as compressed archives, standard input, OCI directories, or names in Docker or Podman.

Each is saved in the cluster's state as a plain tar file, for nodes that are added later.
"""

from __future__ import annotations

import bz2
import gzip
import hashlib
import lzma
import os
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Callable
from typing import IO, Any, Final

from argosy.base.errors import message_of
from argosy.base.places import DEFAULT_NAME, which

PART_BYTES: Final = 1 << 20
HEAD_BYTES: Final = 6
ENGINES: Final = ("docker", "podman")
_PACKED: Final[dict[bytes, Callable[[IO[bytes]], Any]]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ\x00": lzma.open,
}
_ZSTD: Final = b"\x28\xb5\x2f\xfd"


def keep(source: str, folder: str, cluster: str = DEFAULT_NAME) -> str:
    """Save `source` (a file, OCI directory, `-` or image name) in `folder` as a tar file and return its path.

    Raises FileNotFoundError, ValueError or OSError, naming the source.
    """
    os.makedirs(folder, mode=0o700, exist_ok=True)
    part = f"{folder}/.part-{os.getpid()}"
    try:
        with open(part, "wb") as file:
            _write(source, file, cluster)
            file.flush()
            os.fsync(file.fileno())
        kept = f"{folder}/{_digest(part)}.tar"
        os.replace(part, kept)
    finally:
        if os.path.exists(part):
            os.unlink(part)
    return kept


def kept(folder: str) -> list[str]:
    """Return the archives that `keep` has written to `folder`, oldest first."""
    if not os.path.isdir(folder):
        return []
    paths = [f"{folder}/{name}" for name in os.listdir(folder) if name.endswith(".tar")]
    return sorted(paths, key=lambda path: (os.stat(path).st_mtime_ns, path))


def _write(source: str, file: IO[bytes], cluster: str) -> None:
    if source == "-":
        _unpack(source, sys.stdin.buffer, file)
    elif os.path.isdir(source):
        with tarfile.open(fileobj=file, mode="w") as tar:
            tar.add(source, arcname=".")
    elif os.path.exists(source):
        with open(source, "rb") as given:
            _unpack(source, given, file)
    else:
        _save(source, file, cluster)


def _unpack(source: str, given: IO[bytes], file: IO[bytes]) -> None:
    head = given.read(HEAD_BYTES)
    if head.startswith(_ZSTD):
        raise ValueError(f"{source}: zstd compression is not supported; decompress it first (zstd -d)")
    reader = next((opener for magic, opener in _PACKED.items() if head.startswith(magic)), None)
    whole = _Whole(head, given)
    try:
        shutil.copyfileobj(whole if reader is None else reader(whole), file, PART_BYTES)  # type: ignore[arg-type]
    except (EOFError, lzma.LZMAError, gzip.BadGzipFile, OSError) as error:
        raise ValueError(f"{source}: cannot be decompressed: {message_of(error)}") from None


class _Whole:
    """A stream that replays bytes already read before continuing with the rest."""

    def __init__(self, head: bytes, rest: IO[bytes]) -> None:
        self._head, self._rest = head, rest

    def read(self, size: int = -1) -> bytes:
        head, self._head = self._head, b""
        if not head:
            return self._rest.read(size)
        if 0 <= size < len(head):
            self._head = head[size:]
            return head[:size]
        return head + self._rest.read(size - len(head) if size >= 0 else -1)


def _save(image: str, file: IO[bytes], cluster: str) -> None:
    """Export an image from the local Docker or Podman into `file`."""
    ways = (
        f"load an archive (`docker save IMAGE | argosy image load -{which(cluster)}`), build an image from Debian "
        f"packages (`argosy image from-packages{which(cluster)}`), or let a pod pull it from a registry"
    )
    engine = next((name for name in ENGINES if shutil.which(name)), None)
    if engine is None:
        raise FileNotFoundError(f"{image}: no such file, and neither Docker nor Podman is installed; {ways}")
    done = subprocess.run([engine, "save", image], stdout=file, stderr=subprocess.PIPE, check=False)
    if done.returncode:
        said = done.stderr.decode(errors="replace").strip()
        raise FileNotFoundError(f"{image}: no such file, and {engine} has no such image ({said}); {ways}")


def _digest(path: str) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
