"""Decides which file accesses a volume fault selects, like `Filter::filter` in toda's `src/injector/filter.rs`."""

from __future__ import annotations

import functools
from fnmatch import fnmatchcase
from typing import Final, NamedTuple

from msgspec import Struct

ALLOCATE: Final = "allocate"
"""A method in addition to those of FUSE, which every access has that needs free space."""


class Access(NamedTuple):
    """What one system call does to one file."""

    path: str
    """The file's path in the container, without symlinks."""
    methods: frozenset[str]


class Container(NamedTuple):
    """One instance of a pod's container."""

    id: str
    name: str
    mounts: dict[str, str]
    """The path of each mount as the pod's spec has it, by its path without symlinks."""


class Rule(Struct, frozen=True):
    """One effect of a volume fault on one pod."""

    volume_path: str
    containers: tuple[str, ...]
    """The names of the affected containers, or their IDs if later instances are to be spared."""
    path: str = ""
    methods: frozenset[str] = frozenset()
    """The selected methods. An empty set selects all."""
    percent: float = 100.0
    latency_s: float = 0.0
    errno: int = 0

    def affects(self, container: Container) -> bool:
        """Return whether the rule applies to a container."""
        return container.name in self.containers or container.id in self.containers

    def covers(self, container: Container, path: str) -> bool:
        """Return whether a container's file is on the volume and matches the rule's glob."""
        mount = path
        while mount and mount not in container.mounts:
            mount = mount.rpartition("/")[0]
        if container.mounts.get(mount) != self.volume_path or not self.affects(container):
            return False
        # The two spellings differ for a volume under /var/run, which most images link to /run.
        spellings = (self.volume_path + path.removeprefix(mount), path)
        return not self.path or any(matches_glob(self.path, each) for each in spellings)

    def selects(self, container: Container, access: Access) -> bool:
        """Return whether the rule applies to an access, regardless of its percentage."""
        return bool(not self.methods or self.methods & access.methods) and self.covers(container, access.path)


@functools.lru_cache(maxsize=1024)
def matches_glob(pattern: str, path: str) -> bool:
    """Return whether a path matches a glob in which only a `**` component spans directories."""
    names = path.split("/")
    consumed = {0}
    for part in (f"{pattern}/*" if pattern.endswith("/**") else pattern).split("/"):
        if part == "**" and consumed:
            consumed = set(range(min(consumed), len(names) + 1))
        else:
            consumed = {count + 1 for count in consumed if count < len(names) and fnmatchcase(names[count], part)}
    return len(names) in consumed
