"""Decides whether the data of a volume on a node is lost, so that its pods wait until the user accepts that.

Kubernetes would create a missing `hostPath` directory, and a restored database would come up empty. `argosy restore`
therefore leaves rules on each node that say which paths the backup lacked, and `argosy start --accept-loss` adds to
them. The kubelet, those commands and `argosy why` share this module. A local-path volume needs no rule, because it is
lost exactly if its directory is missing.
"""

import json
import re
import shlex
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from pathlib import PurePosixPath
from typing import Final, NamedTuple

from argosy._kube.objects import meta, storage, times
from argosy._kube.objects.types import JsonObject

RULES_FILE: Final = "lost-volumes.json"
"""The name of the file in the kubelet's root directory that has the node's rules."""
NOT_IN_BACKUP_ANNOTATION: Final = "argosy.io/not-in-backup"
"""Marks a restored PV on another machine, where a restore can leave no rule. It is lost if its path is missing."""
SCRATCH_DIRS: Final = ("/tmp", "/dev/shm")  # noqa: S108
"""The directories in a node's memory that hold only what pods and users have written."""
IN_MEMORY_DIRS: Final = (*SCRATCH_DIRS, "/run", "/var/run")
"""The directories of a node that are not on its disk."""
_NODE_PATHS: Final = re.compile(
    r"/var/(lib/kubelet|log/(pods|containers|argosy))(/.*)?|/var/(log|lib/cni|lib/containerd)|/dev"
    r"|(/var)?/run(/(argosy|cni|containerd|lock|netns)(/.*)?|/.*\.(sock|lock))?"
)
"""Matches the paths at which a pod's own `hostPath` volume shows the node's files instead of holding data."""
_MESSAGE: Final = re.compile(r"the volume's data is lost.* run `(argosy start --name .*)`")


class Fate(StrEnum):
    """What has become of the data below a path."""

    LOST = "Lost"
    LOST_IF_MISSING = "LostIfMissing"
    """It is not in the backup, but may still be where it was."""
    ACCEPTED = "Accepted"


class Rule(NamedTuple):
    """The fate of the volumes at or below a node's path that existed at a time. A later rule overrides it."""

    path: str
    time_s: float
    fate: Fate


@dataclass(frozen=True)
class LocalData:
    """The directory or file on a node that holds a volume's data."""

    path: str
    created_s: float
    """When the PV or pod was created."""
    fate: Fate | None = None
    """The fate that it has without any rule."""
    is_provisioned: bool = False
    is_inline: bool = False
    """Whether it is a pod's own `hostPath` volume, which often shows files of the node instead of holding data."""
    is_of_node: bool = False
    """Whether its pod sets the node up, so that it never waits."""
    needs_directory: bool = False
    """Whether the kubelet requires a directory at the path, and does not create it."""

    def is_lost(self, rules: Sequence[Rule], *, exists: bool) -> bool:
        """Return whether the data is lost, given the node's rules and whether the path exists there."""
        if self.is_provisioned:
            return not exists
        if self.is_of_node:
            return False
        fates = (rule.fate for rule in reversed(rules) if self.created_s <= rule.time_s and self.is_below(rule.path))
        fate = next(fates, self.fate)
        if fate is Fate.LOST and (not self.is_inline or self.is_scratch):
            return True  # Even a path that exists, such as a directory of the host, lacks what pods wrote to it.
        return fate in (Fate.LOST, Fate.LOST_IF_MISSING) and not exists

    @property
    def is_scratch(self) -> bool:
        """Whether the data is in /tmp or /dev/shm, where nothing of the node's own could take its place."""
        return any(map(self.is_below, SCRATCH_DIRS))

    def is_below(self, directory: str) -> bool:
        """Return whether the data is at or below this path of the node."""
        return PurePosixPath(self.path).is_relative_to(directory)


def find_pv_data(volume: JsonObject) -> LocalData | None:
    """Return where a `local` or `hostPath` PV has its data, or None for a device or any other source."""
    spec = meta.spec(volume)
    source = spec.get("local") or spec.get("hostPath")
    if not source or storage.volume_mode(volume) == "Block" or not _holds_files(source):
        return None
    return LocalData(
        source["path"],
        _created_s(volume),
        Fate.LOST_IF_MISSING if NOT_IN_BACKUP_ANNOTATION in meta.annotations(volume) else None,
        is_provisioned=storage.is_local_path(volume),
        needs_directory="local" in spec or source.get("type") == "Directory",
    )


def find_inline_data(pod: JsonObject, volume: JsonObject) -> LocalData | None:
    """Return where a volume in a pod's spec has its data, if it is a `hostPath` that may hold a workload's.

    DaemonSets and static pods set nodes up, such as their network, so only what they keep in /tmp counts.
    """
    source = volume.get("hostPath")
    is_of_node = sets_node_up(pod)
    if not source or not _holds_files(source) or _NODE_PATHS.fullmatch(str(PurePosixPath(source["path"]))):
        return None
    needs_directory = source.get("type") == "Directory"
    found = LocalData(
        source["path"], _created_s(pod), is_inline=True, is_of_node=is_of_node, needs_directory=needs_directory
    )
    return found if found.is_scratch or not is_of_node else None


def sets_node_up(pod: JsonObject) -> bool:
    """Return whether a pod is a DaemonSet's or a static one."""
    return meta.is_static(pod) or (meta.controller_of(pod) or {}).get("kind") in ("DaemonSet", "Node")


def encode_rules(rules: Iterable[Rule]) -> bytes:
    """Return the content of a rules file."""
    return json.dumps([rule._asdict() for rule in rules], indent=1).encode()


def read_rules(kubelet_dir: str) -> list[Rule]:
    """Return the rules in a kubelet's root directory. Raises OSError, or ValueError if their file is damaged."""
    path = f"{kubelet_dir}/{RULES_FILE}"
    try:
        with open(path, "rb") as file:
            return [Rule(str(item["path"]), float(item["time_s"]), Fate(item["fate"])) for item in json.load(file)]
    except FileNotFoundError:
        return []
    except ValueError, KeyError, TypeError:
        raise ValueError(
            f"{path}, which lists the volumes that a restore left out, is damaged; put it back, or delete it to "
            "accept their loss"
        ) from None


def describe_loss(path: str, *, exists: bool, cluster: str, node: str) -> str:
    """Return the message of the Event that says why a pod waits for the volume at `path`, and how to go on."""
    seen = "lacks what pods wrote to it" if exists else "does not exist"
    command = f"argosy start --name {cluster} --accept-loss {shlex.quote(f'nodes/{node}{path}')}"
    return (
        f'path "{path}" {seen}: the volume\'s data is lost, or was not in the backup that the cluster was restored '
        f"from. To accept the loss, on the machine of {node} run `{command}`"
    )


def find_accepting_command(message: str) -> str:
    """Return the command in a message from `describe_loss`, or "" for any other message."""
    return found[1] if (found := _MESSAGE.search(message)) else ""


def _holds_files(source: JsonObject) -> bool:
    path = str(source.get("path", ""))
    is_device = path.startswith("/dev/") and not path.startswith("/dev/shm")  # noqa: S108
    is_valid = path.startswith("/") and ".." not in path.split("/")
    return is_valid and not is_device and source.get("type") not in ("Socket", "CharDevice", "BlockDevice")


def _created_s(obj: JsonObject) -> float:
    created = meta.metadata(obj).get("creationTimestamp")
    return times.parse_rfc3339(created) if created else 0.0
