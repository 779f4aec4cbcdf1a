"""The record that keeps pods waiting until their node has copies of the host's files that their volumes once showed.

Before 0.9.0, a node saw most of the host's directories through an overlay. A node of such a cluster gets this record
before it boots (`argosy.deploy.nodes.former_view`). `argosy start` then copies the files and removes the record
(`argosy.deploy.startup.former_host_files`). Until then, the kubelet mounts no volume that may lack them, because a
database would initialize the empty directory.
"""

import json
import os
import shlex
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from pathlib import PurePosixPath
from typing import Final

from argosy._base.files.paths import is_within

RECORD_FILE: Final = "uncopied-volumes.json"
"""The name of the record in the kubelet's root directory."""
_NODE_DIRS: Final = ("/proc", "/sys", "/dev", "/run", "/tmp", "/var")  # noqa: S108
"""The directories that were always the node's own."""


class State(StrEnum):
    """How far the copy of a volume has come."""

    PENDING = "Pending"
    COPYING = "Copying"
    """Some of the host's files may already be in place."""
    SETTLED = "Settled"
    """It has the files, needs none, or the user has accepted their loss."""


@dataclass
class Volume:
    """A path on one node that a `hostPath` or `local` volume names."""

    holds_data: bool = False
    """Whether more than DaemonSets and static pods use it, which set nodes up."""
    is_in_use: bool = False
    """Whether such a pod was running with it on this node, so that the path must have existed."""
    state: State = State.PENDING
    problem: str = ""
    """Why the last attempt to copy it failed."""


@dataclass
class Record:
    """What one node still needs of the host's files. All paths are normalized."""

    seen_until_s: float
    """When the node lost its view. Objects that were created later never had the host's files."""
    has_run_without: bool = False
    """Whether 0.9.0 has booted the node. Its pods have then run without the files, and `left_out` is incomplete."""
    left_out: list[str] = field(default_factory=list)
    """The paths below which nothing may be copied, because the node has deleted them or they are settled."""
    indirect: list[str] = field(default_factory=list)
    """The paths whose content the overlay kept on the host, although the node renamed them or changed their owner."""
    volumes: dict[str, Volume] | None = None
    """The volumes by path, or None until they have been read from the API."""

    def describe_wait(self, path: str, *, cluster: str, node: str) -> str:
        """Return why a pod must wait for its volume at `path`, and how to go on, or "" if it need not."""
        path, problem, start = normalize(path), "", f"argosy start --name {cluster}"
        if not may_lack_files(path):
            return ""
        if self.volumes is not None:
            nearest_first = (path, *map(str, PurePosixPath(path).parents))
            path = next((each for each in nearest_first if each in self.volumes), "")
            if not path or self.volumes[path].state is State.SETTLED:
                return ""
            problem = self.volumes[path].problem
        lacks = f'path "{path}" on {node} lacks the host\'s files that it showed before Argosy 0.9.0'
        if not problem:
            return f"{lacks}, until `{start}` has copied them"
        accept = f"{start} --accept-loss {shlex.quote(f'nodes/{node}{path}')}"
        return f"{lacks}: {problem}. Fix that and run `{start}`, or go on without them with `{accept}`"


def normalize(path: str) -> str:
    """Return a volume's path without repeated or trailing slashes."""
    return os.path.normpath(f"/{path.lstrip('/')}")


def may_lack_files(path: str) -> bool:
    """Return whether a volume at this normalized path may need a copy. One of `/` is meant to show the node."""
    return path != "/" and not is_within(path, _NODE_DIRS)


def encode_record(record: Record) -> bytes:
    """Return the content of a record's file."""
    return json.dumps(asdict(record), indent=1).encode()


def read_record(kubelet_dir: str) -> Record | None:
    """Return the record in a kubelet's root directory, if any. Raises OSError, or ValueError if it is damaged."""
    path = f"{kubelet_dir}/{RECORD_FILE}"
    try:
        with open(path, "rb") as file:
            stored = json.load(file)
        record = Record(**stored)
        if (volumes := stored["volumes"]) is not None:
            record.volumes = {key: Volume(**each | {"state": State(each["state"])}) for key, each in volumes.items()}
    except FileNotFoundError:
        return None
    except ValueError, KeyError, TypeError, AttributeError:
        raise ValueError(
            f"{path}, which lists the volumes that still lack the host's files, is damaged; put it back, or delete "
            "it to go on without those files"
        ) from None
    return record
