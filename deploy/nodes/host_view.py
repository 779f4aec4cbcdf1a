"""Lists what a node sees of the host: the system directories, Argosy's installation and the programs that it runs.

A pod that mounts its node's root, as monitoring charts do, would otherwise get the users' keys and projects.
"""

import contextlib
import glob
import importlib.util
import os
import pwd
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from argosy._base.files.paths import follow_links, is_within
from argosy._base.well_known import IMPORT_ROOT
from argosy.deploy.linux import programs
from argosy.deploy.nodes.host_files import OWN_DIRS

SYSTEM_DIRS: Final = ("/bin", "/etc", "/lib", "/lib32", "/lib64", "/libx32", "/sbin", "/usr", "/usr/local")
FIRST_PERSON_UID: Final = 1000
"""Lower IDs are system accounts, whose homes are directories such as /bin."""
LDD_TIMEOUT_S: Final = 30.0
_SYSTEM_SUBDIRS: Final = re.compile(r"s?bin|lib(32|64|x32|exec)?|etc|include|local|man|share|ssl")
"""Matches what nodes see of /usr and /usr/local. Projects are often in others, such as /usr/src/app."""
_PREFIX_ENTRIES: Final = ("bin", "lib", "lib64", "pyvenv.cfg", "ssl", "share/zoneinfo")
"""What Python needs of its prefix, which may also be a project's directory or ~/.local."""
_PACKAGE_STORES: Final = ("/nix/store", "/gnu/store")
"""Every user can read these, and a package in them refers to any number of others."""
_RUNTIME_PROGRAMS: Final = ("containerd", "crun", "runc")
_NODE_PROGRAMS: Final = (
    *("blkid", "conntrack", "ctr", "ip", "ipvsadm", "mkfs.ext4", "mount", "nft", "nsenter", "resize2fs", "tc"),
    *(f"{name}{action}" for name in ("iptables", "ip6tables") for action in ("", "-restore", "-save")),
)
"""The programs that a node finds in the system directories, where they may be symlinks to other places."""


@dataclass(frozen=True)
class HostView:
    """What a node sees of the host, apart from its own state and its extra mounts. All paths are resolved."""

    system_dirs: list[str]
    """The directories that the node sees with its own changes, none of them below another."""
    hidden_dirs: list[str]
    """The directories in those that it does not see."""
    installation: list[str]
    """The further files and directories that it needs, none of them below another."""
    links: dict[str, str]
    """The targets of the symlinks that lead to all of these, by path."""


def find_view(further_programs: Iterable[str] = (), further_paths: Iterable[str] = ()) -> HostView:
    """Return what a node sees of this host, if its configuration names these programs and other paths."""
    system = list(filter(os.path.isdir, SYSTEM_DIRS))
    shown = _outermost(path for path in map(os.path.realpath, system) if not is_within(path, OWN_DIRS))
    hidden = _list_hidden(shown)

    def is_missing(path: str) -> bool:
        # A rootless node also cannot see below a directory that its user may not list.
        is_shown = is_within(path, shown) and not is_within(path, hidden)
        return not is_shown or not all(os.access(parent, os.R_OK) for parent in Path(path).parents)

    executables = [*_find_programs(), *filter(os.path.isfile, further_programs)]
    elsewhere = [path for path in map(os.path.realpath, executables) if is_missing(path)]
    wanted = {*_list_python_paths(), *executables, *further_paths}
    wanted.update(sibling for path in elsewhere for sibling in _list_helpers(path))
    wanted.update(map(_widen_library, (*_list_loaded_libraries(), *_list_needed_libraries(elsewhere))))
    # uv and pyenv chain several symlinks, and the node needs each of them.
    followed = [follow_links(path) for path in wanted if os.path.exists(path)]
    resolved = {path for path, _ in followed}
    resolved.update(store for store in _PACKAGE_STORES if any(is_within(path, [store]) for path in resolved))
    installation = _outermost(filter(is_missing, resolved))
    links = {link for _, links in (*followed, *map(follow_links, system)) for link in links}
    needed = sorted(link for link in links if is_missing(link) and not is_within(link, installation))
    return HostView(shown, hidden, installation, {link: os.readlink(link) for link in needed})


def _list_hidden(shown: Sequence[str]) -> list[str]:
    """Return the directories within the system directories that belong to people or to other software."""
    others = [
        path
        for parent in ("/usr", "/usr/local")
        for path in glob.glob(f"{glob.escape(os.path.realpath(parent))}/*", include_hidden=True)
        if not _SYSTEM_SUBDIRS.fullmatch(os.path.basename(path)) and not os.path.islink(path)
    ]
    found = _resolve_without_system_dirs([*others, *list_homes()])
    return _outermost(path for path in found if is_within(path, shown))


def list_homes() -> list[str]:
    """Return the resolved home directories of the host's people, which no node sees."""
    people = [user.pw_dir for user in pwd.getpwall() if user.pw_uid == 0 or user.pw_uid >= FIRST_PERSON_UID]
    # Accounts from a directory service are not listed, so ask for the ones that started this cluster.
    own = [os.path.expanduser(f"~{name}") for name in ("", os.environ.get("SUDO_USER", ""))]
    return _resolve_without_system_dirs(["/home", "/root", *people, *own])


def _resolve_without_system_dirs(paths: Iterable[str]) -> list[str]:
    """Return the directories among these paths, resolved, apart from those that contain a system directory."""
    found = {os.path.realpath(path) for path in paths if os.path.isdir(path)}
    system = [os.path.realpath(path) for path in (*SYSTEM_DIRS, *programs.SYSTEM_PATH.split(":"))]
    return [path for path in found if not any(is_within(each, [path]) for each in system)]


def _list_python_paths() -> Iterator[str]:
    """Yield the interpreter, its packages and Argosy's source, without the rest of a checkout."""
    yield sys.executable
    yield os.path.dirname(os.__file__)
    for prefix in {sys.prefix, sys.base_prefix, sys.base_exec_prefix}:
        yield from (f"{prefix}/{name}" for name in _PREFIX_ENTRIES)
    yield from (path for path in sys.path if os.path.basename(path) in ("site-packages", "dist-packages"))
    spec = importlib.util.find_spec("uvloop")
    if spec is not None and spec.origin:
        # A virtual environment may hold symlinks to packages elsewhere.
        yield os.path.dirname(os.path.dirname(os.path.realpath(spec.origin)))
    yield f"{IMPORT_ROOT}/argosy"
    yield from filter(os.path.islink, glob.glob(f"{glob.escape(IMPORT_ROOT)}/argosy/*"))


def _find_programs() -> list[str]:
    found = [*map(programs.find_program, _RUNTIME_PROGRAMS)]
    found += [shutil.which(name, path=programs.SYSTEM_PATH) for name in _NODE_PROGRAMS]
    return list(filter(None, found))


def _list_helpers(program: str) -> list[str]:
    """Return the programs beside this one that it may run. containerd looks for its shims there."""
    names = {os.path.basename(program), *_RUNTIME_PROGRAMS, "ctr"}
    prefixes = (os.path.join(os.path.dirname(program), name) for name in names)
    found = (path for prefix in prefixes for path in glob.glob(f"{glob.escape(prefix)}*"))
    return [path for path in found if os.path.isfile(path) and os.access(path, os.X_OK)]


def _list_loaded_libraries() -> set[str]:
    """Return the shared libraries of this process, such as an OpenSSL that Python was built with."""
    maps = os.fsdecode(Path("/proc/self/maps").read_bytes())
    return set(re.findall(r"(?m) (/.*/lib[^/\n]*\.so[.\d]*)$", maps))


def _list_needed_libraries(executables: Sequence[str]) -> list[str]:
    if executables and (ldd := programs.find_program("ldd")):
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            done = subprocess.run([ldd, *executables], capture_output=True, timeout=LDD_TIMEOUT_S, check=False)
            return re.findall(r"(?m)(?:=> |^\t)(/.*) \(0x", os.fsdecode(done.stdout))
    return []


def _widen_library(path: str) -> str:
    """Return a library's directory if that is meant for libraries, as it has their other names and their plugins."""
    directory = os.path.dirname(path)
    return directory if re.search(r"/lib(32|64)?(/[^/]+-linux-[^/]+)?$", directory) else path


def _outermost(paths: Iterable[str]) -> list[str]:
    found = set(paths)
    return sorted(path for path in found if not is_within(path, found - {path}))
