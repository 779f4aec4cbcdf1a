"""Finds out which clusters and templates use each entry of the image store.

The symbolic links into the store are the only record of that. So nothing has to be counted or released, and a crash,
a removed node or containerd's garbage collection cannot make the record wrong.
"""

import contextlib
import glob
import os
import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from argosy._base.well_known import STATE_ROOT, TEMPLATES_DIR
from argosy.deploy.images.store import containerd_files

ENTRY_NAME: Final = re.compile(r"[a-z]+-[0-9a-f]{32,64}")
_TARGET: Final = re.compile(rf".*/({ENTRY_NAME.pattern})(/fs)?", re.DOTALL)


def read_link(path: str) -> str:
    """Return the name of the entry that a path is a symbolic link to, or ""."""
    with contextlib.suppress(OSError):
        if match := _TARGET.fullmatch(os.readlink(path)):
            return match[1]
    return ""


def find_users() -> dict[str, set[str]]:
    """Return the users of each entry that has any, such as `cluster dev`. Stopped and half-made ones count."""
    found = defaultdict(set)
    for user, name in (*_list_node_links(), *_list_template_links()):
        found[name].add(user)
    return dict(found)


def _list_node_links() -> Iterator[tuple[str, str]]:
    for var in glob.glob("*/nodes/*/var", root_dir=STATE_ROOT):
        # A node with its own disk has no links, and reading the disk could keep a fault from unmounting it.
        if not os.path.ismount(f"{STATE_ROOT}/{var}"):
            for _, name in iter_links(f"{STATE_ROOT}/{var}/{containerd_files.ROOT_IN_VAR}"):
                yield f"cluster {var.partition('/')[0]}", name


def iter_links(root: str) -> Iterator[tuple[str, str]]:
    """Yield the path and the entry's name of each link in containerd's directory `root`."""
    for pattern in containerd_files.LINK_PATTERNS:
        for path in glob.glob(f"{glob.escape(root)}/{pattern}"):
            if name := read_link(path):
                yield path, name


def find_linked(root: str) -> set[str]:
    """Return the names of the entries that containerd's directory `root` links to."""
    return {name for _, name in iter_links(root)}


def _list_template_links() -> Iterator[tuple[str, str]]:
    # A template may be renamed from or to its temporary directory meanwhile, so that is read before and after.
    for pattern in (".*/*/images/*", "*/images/*", ".*/*/images/*"):
        for path in glob.glob(pattern, root_dir=TEMPLATES_DIR):
            if name := read_link(f"{TEMPLATES_DIR}/{path}"):
                top = path.partition("/")[0]
                yield f"template {os.path.splitext(top[1:])[0] if top[0] == '.' else top}", name
