"""Decides which of the host's files a node saw before 0.9.0, and does not see now."""

import json
import os
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from argosy._base.files.mounts import read_mounts
from argosy._base.files.paths import follow_links, is_within
from argosy._kube.scheduling.uncopied_volumes import Record
from argosy.deploy.nodes import host_files, host_view
from argosy.deploy.spec.layout import Layout


@dataclass(frozen=True)
class FormerView:
    """The host's files as one running node saw them. All paths are resolved, and mean the same on both sides."""

    root: str
    """The directory through which the host reaches the node's root."""
    record: Record
    excluded: Collection[str] = ()
    """The directories that the node never saw, or in which it has had mounts all along."""
    system_dirs: Collection[str] = ()
    hidden_dirs: Collection[str] = ()
    split_dirs: Collection[str] = ()
    """The directories whose files a rootless node had mounted one by one, each on an empty file of its own."""

    def has_lost(self, path: str) -> bool:
        """Return whether the node would have seen a file of the host at this path, and now would not."""
        is_still_shown = is_within(path, self.system_dirs) and not is_within(path, self.hidden_dirs)
        return not is_still_shown and not is_within(path, self.excluded)


def read_view(layout: Layout, node: str, pid: int, record: Record) -> FormerView:
    """Return the former view of the running node with this PID 1. Raises OSError or ValueError."""
    spec, root = json.loads(Path(layout.node_boot_spec_file(node)).read_bytes()), f"/proc/{pid}/root"
    points = {mount.point for mount in read_mounts()} - {"/"}
    above_disks = {str(parent) for disk in spec["disks"] for parent in Path(disk).parents}
    mounted = [*(target for _, target, _ in spec["binds"]), *(path for path, _ in spec["covers"])]
    excluded = {
        *host_files.OWN_DIRS,
        *host_view.list_homes(),
        os.path.realpath(layout.state_root),  # It may be a link to another disk, and has the copies themselves.
        *(follow_links(path, root)[0] for path in mounted),
        *(points - above_disks - set(spec["disks"])),  # A network file system, for example, appeared empty.
        # 0.9.0 made the hidden directories opaque itself.
        *(set(record.left_out) - set(spec["hidden_dirs"] if record.has_run_without else ())),
    }
    split = {str(parent) for point in points for parent in Path(point).parents} if spec["is_rootless"] else ()
    return FormerView(root, record, excluded, spec["system_dirs"], spec["hidden_dirs"], split)
