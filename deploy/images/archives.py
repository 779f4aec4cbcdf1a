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

from argosy._base.errors import describe_error
from argosy._base.well_known import DEFAULT_CLUSTER_NAME, cluster_name_flag

COPY_CHUNK_BYTES: Final = 1 << 20
MAGIC_BYTES: Final = 6
CONTAINER_ENGINES: Final = ("docker", "podman")
_DECOMPRESSORS: Final[dict[bytes, Callable[[IO[bytes]], Any]]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ\x00": lzma.open,
}
_ZSTD: Final = b"\x28\xb5\x2f\xfd"


def save_archive(source: str, directory: str, cluster: str = DEFAULT_CLUSTER_NAME) -> str:
    """Save `source` (a file, OCI directory, `-` or image name) in `directory` as a tar file and return its path.

    Raises FileNotFoundError, ValueError or OSError, naming the source.
    """
    os.makedirs(directory, mode=0o700, exist_ok=True)
    part = f"{directory}/.part-{os.getpid()}"
    try:
        with open(part, "wb") as file:
            _write(source, file, cluster)
            file.flush()
            os.fsync(file.fileno())
        kept = f"{directory}/{_digest(part)}.tar"
        os.replace(part, kept)
    finally:
        if os.path.exists(part):
            os.unlink(part)
    return kept


def list_saved_archives(directory: str) -> list[str]:
    """Return the image archives that are saved in `directory`, oldest first."""
    if not os.path.isdir(directory):
        return []
    paths = [f"{directory}/{name}" for name in os.listdir(directory) if name.endswith(".tar")]
    return sorted(paths, key=lambda path: (os.stat(path).st_mtime_ns, path))


def _write(source: str, file: IO[bytes], cluster: str) -> None:
    if source == "-":
        _decompress(source, sys.stdin.buffer, file)
    elif os.path.isdir(source):
        with tarfile.open(fileobj=file, mode="w") as tar:
            tar.add(source, arcname=".")
    elif os.path.exists(source):
        with open(source, "rb") as given:
            _decompress(source, given, file)
    else:
        _export_image(source, file, cluster)


def _decompress(source: str, given: IO[bytes], file: IO[bytes]) -> None:
    head = given.read(MAGIC_BYTES)
    if head.startswith(_ZSTD):
        raise ValueError(f"{source}: zstd compression is not supported; decompress it first (zstd -d)")
    reader = next((opener for magic, opener in _DECOMPRESSORS.items() if head.startswith(magic)), None)
    whole = _PrefixedStream(head, given)
    try:
        shutil.copyfileobj(whole if reader is None else reader(whole), file, COPY_CHUNK_BYTES)  # type: ignore[arg-type]
    except (EOFError, lzma.LZMAError, gzip.BadGzipFile, OSError) as error:
        raise ValueError(f"{source}: cannot be decompressed: {describe_error(error)}") from None


class _PrefixedStream:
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


def _export_image(image: str, file: IO[bytes], cluster: str) -> None:
    """Export an image from the local Docker or Podman into `file`."""
    hint = (
        f"load an archive (`docker save IMAGE | argosy image load -{cluster_name_flag(cluster)}`), build an image "
        "from Debian "
        f"packages (`argosy image from-packages{cluster_name_flag(cluster)}`), or let a pod pull it from a registry"
    )
    engine = next((name for name in CONTAINER_ENGINES if shutil.which(name)), None)
    if engine is None:
        raise FileNotFoundError(f"{image}: no such file, and neither Docker nor Podman is installed; {hint}")
    done = subprocess.run([engine, "save", image], stdout=file, stderr=subprocess.PIPE, check=False)
    if done.returncode:
        stderr = done.stderr.decode(errors="replace").strip()
        raise FileNotFoundError(f"{image}: no such file, and {engine} has no such image ({stderr}); {hint}")


def _digest(path: str) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
