"""Keeps the bytecode of dataclasses' methods, as Python keeps that of modules.

`dataclasses` writes each class's methods as source text and passes that to `exec`. Compiling it takes a fifth of the
time of Argosy's imports. The cache is one file in this package's `__pycache__`, so it has the same writers as the
other bytecode. Each entry has its whole text, so it is never stale, and without it everything is compiled as usual.

The file has the bytecode's magic number, an index, and the entries. It is mapped and not read, because the zygote's
heap would stay larger by several times its size.

Only Argosy's own processes use it. It does not change a program that imports the SDK.
"""

import contextlib
import dataclasses
import importlib.util
import marshal
import mmap
import os
import sys
import zlib
from collections.abc import Iterator
from typing import Any, Final

MAX_ENTRIES: Final = 4000
"""About four times what all commands and components need. Edits of a checkout leave unused entries behind."""
_MAGIC: Final = importlib.util.MAGIC_NUMBER + b"idx1"
_DAMAGE: Final = (EOFError, ValueError, TypeError)


@contextlib.contextmanager
def cached_methods(path: str = "") -> Iterator[None]:
    """Let the dataclasses that are created in the block use the cache, and then save any new entries."""
    path = path or importlib.util.cache_from_source(__file__, optimization="methods")
    known = _CacheFile(path)
    added: dict[int, bytes] = {}

    def execute(source: str, *namespaces: dict[str, Any]) -> None:
        key, text, code = zlib.crc32(source.encode()), None, None
        with contextlib.suppress(KeyError, *_DAMAGE):
            text, code = marshal.loads(known.read_entry(key))  # noqa: S302  # It is trusted like a .pyc file.
        if text != source or code is None:
            code = compile(source, "<string>", "exec", dont_inherit=True)
            if len(added) < MAX_ENTRIES:
                added[key] = marshal.dumps((source, code))
        exec(code, *namespaces)  # noqa: S102  # This is the call that `dataclasses` has made.

    vars(dataclasses)["exec"] = execute  # A module's global hides the built-in of that name.
    try:
        yield
    finally:
        vars(dataclasses).pop("exec", None)
        may_write = os.name == "posix" and not sys.dont_write_bytecode
        if added and may_write and os.access(os.path.dirname(path), os.W_OK):
            _CacheFile(path).save_with(added)  # Another process may have added entries meanwhile.


class _CacheFile:
    """The entries of the file at `path`, by the CRC-32 of their texts. A file that is unusable has none."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._index: dict[int, tuple[int, int]] = {}
        """The start and the end of each entry, counted from the end of the index."""
        self._entries = memoryview(b"")
        with contextlib.suppress(OSError, *_DAMAGE), open(path, "rb") as file:
            if file.read(len(_MAGIC)) == _MAGIC:
                index = dict(marshal.loads(file.read(int.from_bytes(file.read(3)))))  # noqa: S302
                # The file is only ever replaced, so the mapping stays whole.
                mapped = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ, trackfd=False)
                self._index, self._entries = index, memoryview(mapped)[file.tell() :]

    def read_entry(self, key: int) -> memoryview:
        """Return an entry's bytes. Raises KeyError."""
        start, end = self._index[key]
        return self._entries[start:end]

    def save_with(self, added: dict[int, bytes]) -> None:
        """Replace the file with one that also has these entries, or leave it if that fails."""
        from argosy._base.files import atomic_file

        with contextlib.suppress(OSError, *_DAMAGE):
            kept = {key: bytes(self.read_entry(key)) for key in self._index if key not in added}
            entries = list((kept | added).items())[-MAX_ENTRIES:]
            index, size = {}, 0
            for key, entry in entries:
                index[key] = (size, size := size + len(entry))
            encoded = marshal.dumps(index)
            with atomic_file.open_for_replace(self._path, 0o644, suffix=f".{os.getpid()}") as file:
                file.write(_MAGIC + len(encoded).to_bytes(3) + encoded)
                file.writelines(entry for _, entry in entries)
