"""Boots a node: enters its namespaces, builds its root file system and becomes its PID 1.

The supervisor runs it as a script (`python -I -S boot.py SPEC.json`). It imports only the standard library and a
few small modules, so that PID 1 stays small. It prints the host PID of the node's PID 1 and exits, leaving that child
running. The specification comes from `argosy.deploy.nodes.node.build_boot_spec`.

The root shows the host's system directories (`argosy.deploy.nodes.host_files`). /var is the node's own directory, and
/run and /tmp start empty. /sys/fs/cgroup is remounted in a cgroup namespace whose root is the node's cgroup.

On a joined machine (`is_machine`), the node uses the machine's root, processes and devices. Only the kubelet's and
containerd's own directories are mounted over them, invisibly to the host.
"""

import contextlib
import json
import os
import re
import signal
import sys
from collections.abc import Iterable
from typing import Any

if __name__ == "__main__":  # A script that runs with -I -S does not find its own package.
    sys.path.append(os.path.abspath(f"{__file__}/../../../.."))

from argosy._base.files.paths import follow_links
from argosy._base.syscalls import check_libc_result, libc
from argosy.deploy.linux.mounting import (
    MS_BIND,
    MS_NODEV,
    MS_NOEXEC,
    MS_NOSUID,
    MS_PRIVATE,
    MS_REC,
    MS_SHARED,
    MS_SLAVE,
    bind_mount,
    clone_mount_tree,
    detach,
    hide_other_directories,
    mount,
    mount_overlay,
)
from argosy.deploy.nodes.host_files import mount_root

CLONE_NEWCGROUP = 0x02000000  # A Python that was built for old kernels, as conda's is, lacks it.
PR_SET_CHILD_SUBREAPER = 36
LARGE_TMPFS_OPTIONS = "size=50%,nr_inodes=0,mode=755"
SECURITYFS = "/sys/kernel/security"
APPARMOR_PARSER = "/sbin/apparmor_parser"
KERNEL_PATHS = re.compile(r"/(sys|dev|dev/pts|(proc|sys/fs/cgroup)(/.*)?)")
"""The paths that no extra mount may replace."""
FIXED_DIRS = re.compile(r"/sys/|/dev/(?!shm/)")
"""The directories in which an extra mount needs an existing target."""
PRIVATE_VAR_DIRS = ("lib/containerd", "lib/kubelet", "lib/cni", "lib/local-path", "log/pods", "log/containers")
"""The directories under /var that are private to the node on a joined machine."""
PRIVATE_RUN_DIRS = ("/run/containerd", "/run/cni", "/run/argosy")
"""The directories that start empty for the node on a joined machine."""
SHARED_VAR_DIRS = ("lib", "log", "cache", "spool", "opt", "local", "tmp")
"""The directories under /var that such a node shares with the host, owning only some subdirectories."""

BootSpec = dict[str, Any]
"""The JSON specification from `argosy.deploy.nodes.node.build_boot_spec`:

- `netns`: the path of the node's network namespace, or empty for the host's.
- `cgroups`: the node's cgroup in every hierarchy, with its limits already set.
- `hierarchies`, `unified`: how to mount the cgroups, and whether the host has only cgroup v2.
- `folder`: the node's directory on the host, which keeps its /var and other writes across boots.
- `is_machine`: whether the node is a joined machine.
- `is_rootless`: whether the node is in a user namespace.
- `writable`: further directories of the host that a rootless node must be able to write to.
- `disks`: the mount points of the host's other disks.
- `system_dirs`, `hidden_dirs`, `installation`, `links`: see `argosy.deploy.nodes.host_view.HostView`. The
  installation is also in `binds`.
- `binds`: bind mounts as (host path, node path, writable).
- `image_store`, `image_entries`: the store's directory, and the entries that the node links to, which are all that
  it sees there (`argosy.deploy.images.store.node_view`).
- `propagation`: HostToContainer or Bidirectional by node path, for the bind mounts that are not private.
- `covers`: private directories as (node path, host directory with the initial contents, or empty).
- `files`, `private`, `executable`: the contents to write at each boot by path, and the paths that only root may read
  or run.
- `editable`: the files that keep a user's edits, each with the path of a copy of what was last generated.
- `optional`: the files that the node boots without if they cannot be written.
- `hostname`, `init`, `environment`: the host name, command line and environment of PID 1.
"""


def enter_namespaces(spec: BootSpec) -> None:
    """Join the node's cgroups and its network namespace, if it has one, and create its other namespaces."""
    if spec["netns"]:
        fd = os.open(spec["netns"], os.O_RDONLY | os.O_CLOEXEC)
        os.setns(fd, os.CLONE_NEWNET)
        os.close(fd)
    for folder in spec["cgroups"]:
        join_cgroup(folder)
    flags = os.CLONE_NEWNS | os.CLONE_NEWUTS | CLONE_NEWCGROUP
    os.unshare(flags if spec["is_machine"] else flags | os.CLONE_NEWPID | os.CLONE_NEWIPC)
    if spec["unified"]:
        # cgroup v2 cannot delegate controllers from a cgroup that has processes, so this process and the node's PID 1
        # move to a leaf. The namespace's root remains the node's cgroup.
        for folder in spec["cgroups"]:
            os.makedirs(f"{folder}/init", exist_ok=True)
            join_cgroup(f"{folder}/init")


def join_cgroup(group: str) -> None:
    """Move this process into a cgroup."""
    with open(f"{group}/cgroup.procs", "w", encoding="ascii") as file:
        file.write("0")


def cover_dir(writes_dir: str, path: str) -> str:
    """Return the private directory that covers the host's directory `path`."""
    return f"{writes_dir}/covers/{path.strip('/').replace('/', '-')}"


def mount_private_dirs(spec: BootSpec, writes_dir: str, root: str) -> None:
    """Cover host directories under `root` with the node's own private ones, as listed in the spec's `covers`.

    Each is an overlay of a source directory or starts empty, and its writes are kept in `writes_dir`. The mount
    points must exist.
    """
    for path, first in spec.get("covers", ()):
        private_dir = cover_dir(writes_dir, path)
        os.makedirs(private_dir, exist_ok=True)
        target = root + resolve_in_root(root, path)
        if first:
            mount_overlay(first, private_dir, target, rootless=spec.get("is_rootless", False))
        else:
            bind_mount(private_dir, target)


def write_in_place(path: str, text: str, mode: int) -> None:
    """Overwrite a file without truncating or replacing it first.

    This reuses the file's disk blocks, so a node that has booted before can boot again on a full disk.
    """
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, mode), "w", encoding="utf-8") as file:
        os.fchmod(file.fileno(), mode)
        file.write(text)
        file.truncate()


def remove_stale_files(upper: str, record_path: str, files: Iterable[str], below: str = "") -> None:
    """Delete the files that the node's previous boot generated and this boot will not, then save `files` to
    `record_path`.

    They are deleted from `upper`, the writable layer of the overlay that is mounted at the path `below` in the node.
    """
    # A full disk may have truncated the last boot's list.
    with contextlib.suppress(FileNotFoundError, ValueError), open(record_path, encoding="utf-8") as file:
        for path in set(json.load(file)).difference(files):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(upper + path.removeprefix(below))
    write_in_place(record_path, json.dumps(sorted(files)), 0o644)


def build_root(spec: BootSpec) -> str:
    """Build the node's root under `spec["folder"]` and return its path."""
    # Copy the mounts that propagate first, while they are still peers of the host's.
    propagation = spec.get("propagation", {})
    trees = {
        (source, target): clone_mount_tree(source) for source, target, _ in spec["binds"] if target in propagation
    }
    mount("none", "/", flags=MS_REC | MS_PRIVATE)
    folder = str(spec["folder"])
    # Keep the writes under var, which is the node's own disk if it has one.
    root, writes_dir = folder + "/root", folder + "/var/.root"
    os.makedirs(root, exist_ok=True)
    os.makedirs(writes_dir, mode=0o700, exist_ok=True)
    remove_stale_files(f"{writes_dir}/upper", f"{writes_dir}/written.json", spec["files"])
    mount_root(spec, writes_dir, root)
    for path in ("/run", "/tmp"):  # noqa: S108  # mounted here, empty
        mount("tmpfs", root + path, "tmpfs", MS_NOSUID | MS_NODEV, LARGE_TMPFS_OPTIONS)
    os.chmod(root + "/tmp", 0o1777)  # noqa: S103, S108  # as everywhere
    bind_mount(folder + "/var", root + "/var")
    for path in ("/run/lock", "/run/netns", "/var/log", "/var/lib", "/var/cache"):
        os.makedirs(root + path, exist_ok=True)
    for link, target in (("/var/run", "/run"), ("/var/lock", "/run/lock")):
        if not os.path.lexists(root + link):
            os.symlink(target, root + link)
    _remove_former_installation(root, f"{writes_dir}/installed.json", spec)
    for link, target in spec["links"].items():
        _make_link(root, link, target)
    for path, _ in spec.get("covers", ()):
        os.makedirs(root + resolve_in_root(root, path), exist_ok=True)
    mount_private_dirs(spec, writes_dir, root)
    mount_kernel_filesystems(root, spec)
    if store := spec.get("image_store"):
        bind_mount(store, store_in_root := root + resolve_in_root(root, store), read_only=True)
        hide_other_directories(store_in_root, spec["image_entries"])
    for source, given, writable in spec["binds"]:
        tree, target = trees.pop((source, given), None), resolve_in_root(root, given)
        if _needs_bind_mount(source, target, root):
            bind_mount(source, root + target, read_only=not writable, tree=tree)
            if propagation.get(given) == "HostToContainer":
                mount("none", root + target, flags=MS_REC | MS_SLAVE)
        elif tree is not None:
            os.close(tree)
    return root


def _remove_former_installation(root: str, record_path: str, spec: BootSpec) -> None:
    """Remove the symlinks and the files' mount points that only the previous boot needed, and record this boot's.

    Such a link would redirect a later mount, and such a file would count as the node's data.
    """
    made = {**dict.fromkeys(spec["installation"], "mount"), **dict.fromkeys(spec["links"], "link")}
    with contextlib.suppress(FileNotFoundError, ValueError), open(record_path, encoding="utf-8") as file:
        for path, _ in json.load(file).items() - made.items():
            found = os.path.join(root + resolve_in_root(root, os.path.dirname(path)), os.path.basename(path))
            if os.path.islink(found) or (os.path.isfile(found) and not os.path.getsize(found)):
                os.unlink(found)
    with contextlib.suppress(OSError):  # The node must also boot on a full disk.
        write_in_place(record_path, json.dumps(made), 0o644)


def _make_link(root: str, link: str, target: str) -> None:
    parent = root + resolve_in_root(root, os.path.dirname(link))
    path = f"{parent}/{os.path.basename(link)}"
    os.makedirs(parent, exist_ok=True)
    if os.path.islink(path):
        if os.readlink(path) == target:
            return
        os.unlink(path)
    elif os.path.exists(path):
        os.rename(path, f"{path}.former")  # Earlier releases had a mount point there.
    os.symlink(target, path)


def resolve_in_root(root: str, path: str) -> str:
    """Return `path` with its symlinks followed as if `root` were the root directory. Raises OSError for a loop.

    Until the node has switched to its root, the kernel would follow a link such as /var/run to the host's files.
    """
    return follow_links(path, root)[0]


def find_mount_problem(source: str, target: str, root: str = "") -> str:
    """Return why the host's `source` cannot be mounted at `target` in the node at `root`, or an empty string."""
    target = os.path.normpath(target)
    if KERNEL_PATHS.fullmatch(target):
        is_own = os.path.normpath(source) == target
        return "" if is_own else f"cannot mount {source} at {target}, which belongs to the node's kernel file systems"
    # containerd would replace the socket of the host's containerd, or the kubelet would talk to the host's.
    host_path, node_path = os.path.realpath(source), re.sub(r"^/var/run(?=/|$)", "/run", target)
    is_runtime_path = any(f"{node_path}/".startswith(f"{path}/") for path in PRIVATE_RUN_DIRS)
    if node_path == "/run" or (is_runtime_path and host_path == node_path):
        return f"cannot mount {source} at {target}, which holds the node's own runtime files"
    # Creating it is impossible in /sys, and would change the host's /dev.
    if FIXED_DIRS.match(target) and not os.path.exists(root + target):
        return f"cannot mount {source} at {target}, which does not exist and cannot be created"
    return ""


def _needs_bind_mount(source: str, target: str, root: str) -> bool:
    """Return False if the mount is impossible, or the node has `source` or its own instance of it there already."""
    if problem := find_mount_problem(source, target, root):
        print(problem, flush=True)  # Earlier releases accepted such mounts, and their clusters must still start.
    if problem or KERNEL_PATHS.fullmatch(os.path.normpath(target)):
        return False
    return not (FIXED_DIRS.match(target) and os.path.samefile(source, root + target))


def mount_on_host_root(spec: BootSpec) -> None:
    """Mount the node's private directories over a joined machine's root."""
    mount("none", "/", flags=MS_REC | MS_SLAVE)
    # Open the sources first, because the mounts below hide some of them.
    binds = [(os.open(source, os.O_PATH), target, writable) for source, target, writable in spec["binds"]]
    private_dir = f"{spec['folder']}/var"
    writes_dir, made = (
        f"{private_dir}/.root",
        MountPointRecorder(f"{spec['folder']}/{MountPointRecorder.RECORD_FILE}"),
    )
    os.makedirs(writes_dir, mode=0o700, exist_ok=True)
    remove_stale_files(f"{writes_dir}/etc/upper", f"{writes_dir}/written.json", spec["files"], below="/etc")
    for path in PRIVATE_VAR_DIRS:
        os.makedirs(f"{private_dir}/{path}", exist_ok=True)
    for path in list_private_var_dirs(private_dir):
        made.ensure_directory(f"/var/{path}")
        bind_mount(f"{private_dir}/{path}", f"/var/{path}")
    mount_overlay("/etc", f"{writes_dir}/etc", "/etc")
    for path in PRIVATE_RUN_DIRS:
        made.ensure_directory(path)
        mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, LARGE_TMPFS_OPTIONS)
    for path, _ in spec.get("covers", ()):
        if path.startswith("/etc/"):  # /etc is already the node's private overlay
            os.makedirs(path, exist_ok=True)
        else:
            made.ensure_directory(path)
    mount_private_dirs(spec, writes_dir, "")
    for fd, target, writable in binds:
        source = f"/proc/self/fd/{fd}"
        made.ensure_directory(target if os.path.isdir(source) else os.path.dirname(target))
        bind_mount(source, target, read_only=not writable)
        os.close(fd)
    if spec["unified"]:
        # The kernel refuses to mount a file system on its own root. The machine keeps its mount, as ours is a slave.
        detach("/sys/fs/cgroup")
    mount_cgroups("/sys/fs/cgroup", spec)


def list_private_var_dirs(private_dir: str) -> list[str]:
    """Return the relative paths of the directories in `private_dir`, which holds a joined node's private part of
    /var.

    This includes pod directories that Argosy's first release created there.
    """
    found = []
    for parent in sorted(os.listdir(private_dir)):
        names = sorted(os.listdir(f"{private_dir}/{parent}")) if parent in SHARED_VAR_DIRS else [""]
        found += [os.path.join(parent, name).rstrip("/") for name in names if parent != ".root"]
    return [
        path
        for path in found
        if os.path.isdir(f"{private_dir}/{path}") and not os.path.islink(f"{private_dir}/{path}")
    ]


class MountPointRecorder:
    """Creates missing mount points on the host and records them for `argosy.deploy.nodes.mount_leftovers`."""

    RECORD_FILE = "mount-points.json"

    def __init__(self, record_path: str) -> None:
        self._record_path = record_path
        self._made: list[str] = []
        with contextlib.suppress(FileNotFoundError), open(record_path, encoding="utf-8") as file:
            self._made = json.load(file)

    def ensure_directory(self, path: str) -> None:
        """Create a directory and its parents, recording those that were missing. Raises OSError."""
        missing = []
        while not os.path.isdir(path):
            missing.append(path)
            path = os.path.dirname(path)
        if missing:
            self._made = list(dict.fromkeys([*self._made, *reversed(missing)]))
            with open(self._record_path, "w", encoding="utf-8") as file:
                json.dump(self._made, file)
            os.makedirs(missing[0], exist_ok=True)


def mount_kernel_filesystems(root: str, spec: BootSpec) -> None:
    """Mount /proc, /sys, /dev and the cgroups as on a booted machine."""
    mount("proc", root + "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC)
    mount("sysfs", root + "/sys", "sysfs", MS_NOSUID | MS_NODEV | MS_NOEXEC)
    # With securityfs, containerd confines every container, for which it needs the parser to load its default profile.
    if os.path.isdir(f"{SECURITYFS}/apparmor") and os.path.exists(APPARMOR_PARSER) and not spec.get("is_rootless"):
        mount(SECURITYFS, root + SECURITYFS, flags=MS_BIND)
    bind_mount("/dev", root + "/dev")
    mount("devpts", root + "/dev/pts", "devpts", MS_NOSUID | MS_NOEXEC, "newinstance,ptmxmode=0666,mode=620,gid=5")
    if os.path.isdir(root + "/dev/shm"):  # noqa: S108
        mount("tmpfs", root + "/dev/shm", "tmpfs", MS_NOSUID | MS_NODEV)  # noqa: S108
    with contextlib.suppress(OSError):
        mount("mqueue", root + "/dev/mqueue", "mqueue", MS_NOSUID | MS_NODEV | MS_NOEXEC)
    mount_cgroups(root + "/sys/fs/cgroup", spec)


def mount_cgroups(groups: str, spec: BootSpec) -> None:
    """Mount a node's cgroup file systems at the directory `groups`: the unified v2 hierarchy, or each v1
    hierarchy.
    """
    if spec["unified"]:
        mount("cgroup2", groups, "cgroup2", MS_NOSUID | MS_NODEV | MS_NOEXEC)
        delegate_controllers(groups)
        return
    mount("tmpfs", groups, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=755")
    for name, options in spec["hierarchies"]:
        os.mkdir(f"{groups}/{name}")
        mount("cgroup", f"{groups}/{name}", "cgroup", MS_NOSUID | MS_NODEV | MS_NOEXEC, options)
        controllers = [] if options.startswith("none,") else options.split(",")
        for controller in controllers:
            if controller != name and len(controllers) > 1:
                os.symlink(name, f"{groups}/{controller}")


def delegate_controllers(groups: str) -> None:
    """Enable all of the node's cgroup v2 controllers for its child cgroups."""
    with open(f"{groups}/cgroup.controllers", encoding="ascii") as file:
        controllers = file.read().split()
    for controller in controllers:
        with contextlib.suppress(OSError), open(f"{groups}/cgroup.subtree_control", "w", encoding="ascii") as file:
            file.write(f"+{controller}")


def switch_root(root: str) -> None:
    """Switch to `root` with pivot_root and detach the old root."""
    old = root + "/run/.old"  # On a tmpfs, so that it needs no disk space.
    os.mkdir(old)
    check_libc_result(libc.pivot_root(root.encode(), old.encode()), "pivot_root")
    os.chdir("/")
    detach("/run/.old")
    os.rmdir("/run/.old")


def write_files(spec: BootSpec, root: str) -> None:
    """Write the generated files. An editable one is kept, unless it is empty or its generated text has changed."""
    for path, text in spec["files"].items():
        target = os.path.join(root + resolve_in_root(root, os.path.dirname(path)), os.path.basename(path))
        with contextlib.suppress(OSError, KeyError), open(root + spec["editable"][path], "rb") as file:
            if file.read() == text.encode() and os.path.getsize(target):
                continue
        with contextlib.suppress(*[OSError] if path in spec.get("optional", ()) else ()):
            os.makedirs(os.path.dirname(target), exist_ok=True)
            if os.path.islink(target):
                os.unlink(target)
            mode = 0o600 if path in spec.get("private", ()) else 0o644
            write_in_place(target, text, 0o700 if path in spec.get("executable", ()) else mode)


def become_init(spec: BootSpec) -> None:
    """Prepare this process to be the node's PID 1, doing everything except starting its program."""
    # Block signals until PID 1 is ready, because the kernel drops those that it neither blocks nor handles.
    signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGTERM, signal.SIGINT, signal.SIGCHLD))
    os.setsid()
    root = ""
    if spec["is_machine"]:
        # In the host's PID namespace, this process must be a subreaper to reap the node's orphans.
        check_libc_result(libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), "prctl")
        mount_on_host_root(spec)
    else:
        root = build_root(spec)
    write_files(spec, root)
    if root:
        switch_root(root)
    # Shared propagation lets containers see the node's mounts.
    mount("none", "/", flags=MS_REC | MS_SHARED)
    name = spec["hostname"].encode()
    check_libc_result(libc.sethostname(name, len(name)), "sethostname")


def main(path: str, *, execute: bool = True) -> list[str] | None:
    """Boot a node from the JSON specification at `path`, by forking its PID 1. The parent prints that PID and returns
    None.

    By default the child executes the node's init program. If `execute` is false, it instead returns init's command
    line for the caller to run.
    """
    with open(path, encoding="utf-8") as file:
        spec: BootSpec = json.load(file)
    enter_namespaces(spec)
    reader, writer = os.pipe2(os.O_CLOEXEC)
    pid = os.fork()
    if pid == 0:
        os.close(reader)
        null = os.open("/dev/null", os.O_RDONLY)
        os.dup2(null, 0)
        os.close(null)
        try:
            # The caller waits for stdout to close, so replace it with the log.
            os.dup2(2, 1)
            become_init(spec)
            if execute:
                os.execve(spec["init"][0], spec["init"], spec["environment"])  # noqa: S606
        except BaseException as error:
            os.write(writer, f"{spec['hostname']}: {str(error) or repr(error)}".encode()[:4000])
            os._exit(1)
        os.close(writer)
        os.environ.clear()
        os.environ.update(spec["environment"])
        init: list[str] = spec["init"]
        return init
    os.close(writer)
    problem = os.read(reader, 4000)
    if problem:
        sys.exit(problem.decode(errors="replace"))
    print(pid, flush=True)
    return None


if __name__ == "__main__":
    main(sys.argv[1])
