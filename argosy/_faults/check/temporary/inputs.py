"""Reads the input files of `argosy check -f` once, into copies that Helm and `argosy image load` can read again.

A pipe has its data only once, and other programs do not get this process's standard input or descriptors.
"""

import contextlib
import os
import re
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from argosy._base.config_file.documents import STANDARD_INPUT, iter_documents, read_text
from argosy._base.errors import UserError
from argosy._base.files.pipes import is_piped
from argosy._diagnosis.given_values import GivenValues
from argosy._faults.check.options import Installation
from argosy._sdk.manifests.reading import MAX_MANIFEST_BYTES
from argosy.deploy.faults.fault import FaultError

MAX_IMAGE_BYTES: Final = 64 << 30
CHUNK_BYTES: Final = 1 << 20
_GZIP_MAGIC: Final = b"\x1f\x8b"


class InputCopies:
    """The copies of one check's inputs, in a private directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._names: dict[str, str] = {}
        """What the user has called each copy."""
        self._streams: set[tuple[int, int]] = set()

    def copy_installation(self, installation: Installation) -> Installation:
        """Return the installation with copies of its values and of what is piped. Raises FaultError or OSError."""
        installation = self.copy_pipes(installation)
        sources = [replace(each, values=list(map(self._copy, each.values))) for each in installation.sources]
        for path in (each for source in sources for each in source.values):
            _remember_values(path)
        return replace(installation, sources=sources, patches=list(map(self._copy, installation.patches)))

    def copy_pipes(self, installation: Installation) -> Installation:
        """Return the installation with copies of only what is piped. Raises FaultError or OSError."""

        def copy(names: Sequence[str], max_bytes: int = MAX_MANIFEST_BYTES) -> list[str]:
            return [self._copy(each, max_bytes) if _needs_copy(each) else each for each in names]

        return replace(
            installation,
            sources=[
                replace(each, location=copy([each.location])[0], values=copy(each.values))
                for each in installation.sources
            ],
            patches=copy(installation.patches),
            images=copy(installation.images, MAX_IMAGE_BYTES),
            released_values=copy(installation.released_values),
            released_images=copy(installation.released_images, MAX_IMAGE_BYTES),
        )

    def restore_names(self, text: str) -> str:
        """Return an error message with the user's names for the copies."""
        pattern = "|".join(map(re.escape, self._names))
        return re.sub(pattern, lambda match: self._names[match[0]], text) if self._names else text

    def _copy(self, name: str, max_bytes: int = MAX_MANIFEST_BYTES) -> str:
        if name in self._names:
            return name
        if name != STANDARD_INPUT and not os.path.exists(name):
            raise FaultError(f"{name}: there is no such file or directory")
        is_stdin = name == STANDARD_INPUT
        with open(sys.stdin.fileno() if is_stdin else name, "rb", closefd=not is_stdin) as source:
            if source.isatty():
                raise FaultError(f"{name} is a terminal; pipe the input to it, or pass a file")
            if not source.seekable():
                found = os.fstat(source.fileno())
                if (found.st_dev, found.st_ino) in self._streams:
                    raise FaultError(f"{name} is named twice, but a pipe can be read only once; pass a file")
                self._streams.add((found.st_dev, found.st_ino))
            chunk = source.read(CHUNK_BYTES)
            # A packaged chart is recognized by its suffix.
            path = self._directory / f"input-{len(self._names)}.{'tgz' if chunk.startswith(_GZIP_MAGIC) else 'data'}"
            with path.open("xb") as copy:
                while chunk:
                    copy.write(chunk)
                    if copy.tell() > max_bytes:
                        raise FaultError(f"{name} is larger than {max_bytes >> 20} MiB")
                    chunk = source.read(CHUNK_BYTES)
        self._names[str(path)] = name
        return str(path)


def _remember_values(path: str) -> None:
    """Keep what may be secret in a file of Helm values out of all output."""
    given = GivenValues()
    with contextlib.suppress(UserError, ValueError):  # Helm reports a file that is not valid.
        for document in iter_documents(path, read_text(path), allows_duplicate_keys=True):
            given.hide_document(document.data)
    given.remember()


def _needs_copy(name: str) -> bool:
    return name == STANDARD_INPUT or is_piped(name)
