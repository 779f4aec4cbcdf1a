"""Carries out a plan, so that a kill or a power cut leaves no incomplete file under its real name.

The next attempt would take such a file for the node's own. Everything is therefore copied into staging directories
beside its place, synced, and only then renamed.
"""

import asyncio
import contextlib
import glob
import itertools
import os
import shutil
import stat
import tempfile
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from argosy._base.files import open_files
from argosy.deploy.startup.former_host_files.plan import CopyError, Plan

STAGING_PREFIX: Final = ".argosy-copying-"
MAX_RESERVE_BYTES: Final = 1 << 30
"""A copy leaves as much space free as it takes, up to this, because etcd is usually on the same disk."""
MAX_FILES_PER_COMMAND: Final = 200


def remove_staged(root: str, plan: Plan) -> None:
    """Remove what an interrupted attempt has staged in the node at `root`. Raises OSError."""
    for directory in {*plan.merged, *map(os.path.dirname, (*plan.directories, *plan.copies))}:
        for path in glob.glob(f"{glob.escape(root + directory)}/{STAGING_PREFIX}*"):
            shutil.rmtree(path)


def check_space(root: str, plan: Plan) -> None:
    """Raise CopyError unless the disk of the node at `root` has room for a plan's copies. Raises OSError too."""
    needed, free = plan.size_bytes + min(plan.size_bytes, MAX_RESERVE_BYTES), shutil.disk_usage(root).free
    if needed > free:
        raise CopyError(
            f"copying them needs {(needed >> 20) + 1} MiB of free disk space, and {free >> 20} MiB are free"
        )


async def carry_out(root: str, plan: Plan) -> None:
    """Give the node at `root` the directories and copies of a plan. Raises CopyError or OSError."""
    for target, source in plan.directories.items():
        _ensure_directory(root + target, os.stat(source))
    sources: dict[str, list[str]] = defaultdict(list)
    for target, source in plan.copies.items():
        sources[root + os.path.dirname(target)].append(source)
    staged: dict[str, str] = {}
    try:
        for directory, paths in sources.items():
            # The name is new each time, because the `cp` of a killed attempt may still be running.
            staged[directory] = tempfile.mkdtemp(prefix=STAGING_PREFIX, dir=directory)
            for batch in itertools.batched(paths, MAX_FILES_PER_COMMAND, strict=False):
                await _copy(batch, staged[directory])
        await asyncio.to_thread(open_files.sync_file_system, root)
        _check_places(root, plan)
        for target, source in plan.copies.items():
            place = root + target
            with contextlib.suppress(FileNotFoundError, NotADirectoryError):
                os.rmdir(place)  # It is the kubelet's placeholder for a file.
            os.rename(f"{staged[root + os.path.dirname(target)]}/{os.path.basename(source)}", place)
    finally:
        for staging in staged.values():
            shutil.rmtree(staging, ignore_errors=True)
    await asyncio.to_thread(open_files.sync_file_system, root)


def _check_places(root: str, plan: Plan) -> None:
    """Raise CopyError if a copy would replace what was written since the plan, as by a pod with a volume above."""
    for target in plan.copies:
        with contextlib.suppress(FileNotFoundError):
            own = os.lstat(root + target)
            is_empty = not os.listdir(root + target) if stat.S_ISDIR(own.st_mode) else not own.st_size
            if target not in plan.placeholders or not is_empty:
                raise CopyError(f"something on the node wrote {target} while the host's was being copied")


def _ensure_directory(path: str, model: os.stat_result) -> None:
    """Give a directory the owner and mode of another. A new one appears only once it has them."""
    made = path if os.path.isdir(path) else tempfile.mkdtemp(prefix=STAGING_PREFIX, dir=os.path.dirname(path))
    os.chown(made, model.st_uid, model.st_gid)
    os.chmod(made, stat.S_IMODE(model.st_mode))
    if made != path:
        os.rename(made, path)


async def _copy(sources: Sequence[str], directory: str) -> None:
    line = ["cp", "--archive", "--reflink=auto", f"--target-directory={directory}", "--", *sources]
    process = await asyncio.create_subprocess_exec(
        *line, stdin=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.PIPE
    )
    assert process.stderr is not None
    first_line = b""
    try:
        async for text in process.stderr:  # cp prints a line for each file that fails.
            first_line = first_line or text
        await process.wait()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    if process.returncode:
        raise CopyError(first_line.decode(errors="replace").strip() or f"cp exited with {process.returncode}")
