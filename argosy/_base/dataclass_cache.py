"""Keeps the bytecode of dataclasses' methods, as Python keeps that of modules.

`dataclasses` writes each class's methods as source text and passes that to `exec`. Compiling it takes a fifth of the
time of Argosy's imports. The cache is one file in this package's `__pycache__`, so it has the same writers as the
other bytecode. Its keys are the whole texts, so it is never stale, and without it everything is compiled as usual.

Only Argosy's own processes use it. It does not change a program that imports the SDK.
"""

import contextlib
import dataclasses
import importlib.util
import marshal
import os
import sys
from collections.abc import Iterator
from typing import Any, Final

MAX_ENTRIES: Final = 4000
"""About four times what all commands and components need. Edits of a checkout leave unused entries behind."""


@contextlib.contextmanager
def cached_methods(path: str = "") -> Iterator[None]:
    """Let the dataclasses that are created in the block use the cache, and then save any new entries."""
    path = path or importlib.util.cache_from_source(__file__, optimization="methods")
    known = _read(path)
    added: dict[str, bytes] = {}

    def execute(source: str, *namespaces: dict[str, Any]) -> None:
        try:
            code = marshal.loads(known[source])  # noqa: S302  # It is trusted like a .pyc file.
        except KeyError, EOFError, ValueError, TypeError:
            code = compile(source, "<string>", "exec", dont_inherit=True)
            if len(added) < MAX_ENTRIES:
                added[source] = marshal.dumps(code)
        exec(code, *namespaces)  # noqa: S102  # This is the call that `dataclasses` has made.

    vars(dataclasses)["exec"] = execute  # A module's global hides the built-in of that name.
    try:
        yield
    finally:
        vars(dataclasses).pop("exec", None)
        if added and not sys.dont_write_bytecode and os.access(os.path.dirname(path), os.W_OK):
            _write(path, _read(path) | added)  # Another process may have added entries meanwhile.


def _read(path: str) -> dict[str, bytes]:
    with contextlib.suppress(OSError, EOFError, ValueError, TypeError), open(path, "rb") as file:
        if file.read(len(importlib.util.MAGIC_NUMBER)) == importlib.util.MAGIC_NUMBER:
            return dict(marshal.loads(file.read()))  # noqa: S302
    return {}


def _write(path: str, entries: dict[str, bytes]) -> None:
    from argosy._base.files import atomic_file

    newest = dict(list(entries.items())[-MAX_ENTRIES:])
    with contextlib.suppress(OSError), atomic_file.open_for_replace(path, 0o644, suffix=f".{os.getpid()}") as file:
        file.write(importlib.util.MAGIC_NUMBER + marshal.dumps(newest))
