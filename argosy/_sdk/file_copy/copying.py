"""Copies files to and from a container by running `tar` in it, like `kubectl cp`."""

import asyncio
import contextlib
import itertools
import os
import posixpath
import warnings
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from argosy._kube.objects import errors
from argosy._sdk.file_copy import archives, commands
from argosy._sdk.process import Process

OpenExec = Callable[[Sequence[str], bool], Process]
"""Prepares a command in the container, with or without stdin."""


async def upload(open_exec: OpenExec, source: str, destination: str) -> None:
    """Copy a local file or directory into a container. This implements `Pods.copy_to`."""
    if not destination:
        raise ValueError("the destination in the container may not be empty")
    os.stat(source)
    directory, name = posixpath.split(destination)
    if not name or await _is_directory(open_exec, destination):
        directory, name = destination, _base_name(source)
    archive = itertools.chain(archives.pack(Path(source), name), [archives.END])
    with _reporting_tar_errors():
        await commands.run(open_exec(["tar", "-xmf", "-", "-C", directory or "."], True), archive)


async def download(open_exec: OpenExec, source: str, local_path: str) -> Path:
    """Copy a file or directory out of a container, and return where it is now. This implements `Pods.copy_from`."""
    if not source:
        raise ValueError("the source in the container may not be empty")
    directory, name = posixpath.split(source.rstrip("/") or "/")
    if name in ("", ".", ".."):
        directory, name = source, "."
    destination = Path(local_path)
    if await asyncio.to_thread(destination.is_dir):
        destination = destination / name
    # If the source itself is a symbolic link, as every file of a ConfigMap volume is, the second round follows it.
    for flags in ("-cf", "-chf"):
        with _reporting_tar_errors():
            process = open_exec(["tar", flags, "-", "-C", directory or ".", f"./{name}"], False)
            skipped = await extract_output(process, name, destination)
        if [posixpath.normpath(each) for each in skipped] != [name]:
            break
    else:
        raise errors.bad_request(f"{source} is neither a regular file nor a directory")
    warn_of_skipped(skipped)
    return destination


async def extract_output(
    process: Process, name: str, destination: Path, silence_s: float = float("inf")
) -> list[str]:
    """Extract the entry `name` of the archive that a command prints, and return the names that were skipped.

    Raises as `commands.run` does, or ApiError 503 if the archive is cut short.
    """
    with contextlib.closing(archives.Unpacker(name, destination)) as unpacker:
        await commands.run(process, None, unpacker.feed, silence_s)
        try:
            unpacker.check_end()
        except archives.ArchiveCut:
            raise errors.unavailable("the archive from the container was cut short") from None
        return unpacker.skipped


def warn_of_skipped(names: Sequence[str]) -> None:
    """Warn about the entries of an archive that were not extracted, if there are any."""
    if names:
        listed = errors.shorten(", ".join(map(repr, names)), commands.MAX_ERROR_BYTES)
        warnings.warn(f"symbolic links and special files were not copied: {listed}", stacklevel=4)


def _base_name(path: str) -> str:
    return os.path.basename(os.path.abspath(path)) or "."


async def _is_directory(open_exec: OpenExec, path: str) -> bool:
    try:
        await commands.run(open_exec(["test", "-d", path], False))
    except commands.CommandError:
        return False
    except errors.ApiError as error:
        if error.code != 500:  # An image may lack `test`.
            raise
        return False
    return True


@contextlib.contextmanager
def _reporting_tar_errors() -> Iterator[None]:
    try:
        yield
    except commands.CommandError as error:
        raise errors.status_error(500, "InternalError", f"tar failed in the container: {error}") from None
