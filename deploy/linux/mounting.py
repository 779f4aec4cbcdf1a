"""Makes the bind mounts and overlays from which a node's root is built. PID 1 imports it, so it stays small."""

import ctypes
import errno
import os
import re
import socket
import stat

from argosy._base.syscalls import check_libc_result, libc

MS_RDONLY, MS_NOSUID, MS_NODEV, MS_NOEXEC, MS_REMOUNT, MS_BIND = 1, 2, 4, 8, 32, 4096
MS_REC, MS_PRIVATE, MS_SLAVE, MS_SHARED = 16384, 1 << 18, 1 << 19, 1 << 20
MNT_DETACH = 2
SYS_OPEN_TREE, SYS_MOVE_MOUNT = 428, 429
AT_FDCWD, AT_RECURSIVE, OPEN_TREE_CLONE, MOVE_MOUNT_F_EMPTY_PATH = -100, 0x8000, 1, 4


def list_mount_points() -> set[str]:
    """Return the mount points of this namespace. `argosy._base.files.mounts` is too large for PID 1."""
    with open("/proc/self/mountinfo", "rb") as file:
        return {os.fsdecode(line.split()[4].decode("unicode_escape").encode("latin-1")) for line in file}


def mount(source: str, target: str, kind: str = "", flags: int = 0, data: str = "") -> None:
    """Call mount(2). `kind` is the file system type, which is empty for a bind mount, and `data` holds its
    options.
    """
    check_libc_result(
        libc.mount(source.encode(), target.encode(), kind.encode() or None, ctypes.c_ulong(flags), data.encode()),
        f"mount {kind or 'bind'} {source} on {target}",
    )


def clone_mount_tree(source: str) -> int:
    """Return a descriptor of a detached copy of the mounts at `source`, which keeps their propagation."""
    flags = OPEN_TREE_CLONE | AT_RECURSIVE | os.O_CLOEXEC
    return check_libc_result(libc.syscall(SYS_OPEN_TREE, AT_FDCWD, source.encode(), flags), f"open_tree {source}")


def attach_tree(tree: int, target: str) -> None:
    """Mount the result of `clone_mount_tree` at `target`, and close that descriptor."""
    try:
        moved = libc.syscall(SYS_MOVE_MOUNT, tree, b"", AT_FDCWD, target.encode(), MOVE_MOUNT_F_EMPTY_PATH)
        check_libc_result(moved, f"move_mount to {target}")
    finally:
        os.close(tree)


def detach(target: str) -> None:
    """Unmount the uppermost mount at `target` and those below it, even if they are in use."""
    check_libc_result(libc.umount2(target.encode(), MNT_DETACH), f"umount {target}")


def hide_other_directories(mount_point: str, names: list[str]) -> None:
    """Cover a mount with a tmpfs that has only these of its directories. It changes the working directory."""
    os.chdir(mount_point)  # Relative paths still lead into the covered mount.
    mount("tmpfs", mount_point, "tmpfs", MS_NOSUID | MS_NODEV, "mode=700")
    for name in filter(os.path.isdir, names):
        bind_mount(name, f"{mount_point}/{name}")


def bind_mount(source: str, target: str, *, read_only: bool = False, tree: int | None = None) -> None:
    """Bind-mount the directory or file `source` at `target`, creating the mount point.

    A read-only mount cannot be made writable again, unless the kernel has user namespaces turned off. If `tree` is
    given, it is a descriptor from `clone_mount_tree(source)`. That copy of the mounts is attached instead, and the
    descriptor is closed.
    """
    if os.path.isdir(source):
        os.makedirs(target, exist_ok=True)
    elif not os.path.exists(target):
        os.makedirs(os.path.dirname(target), exist_ok=True)
        with open(target, "ab"):
            pass
    # A rootless node may bind hundreds of the host's files, which its user could not write to anyway.
    can_write = os.path.isdir(source) or os.access(source, os.W_OK)
    locked = _clone_locked(source, target, tree) if read_only and can_write else None
    if locked is None:
        _attach(source, target, tree, read_only=read_only)
        return
    if tree is not None:
        os.close(tree)
    _attach(source, target, locked, read_only=False)


def _attach(source: str, target: str, tree: int | None, *, read_only: bool) -> None:
    has_submounts = tree is not None
    if tree is None:
        try:
            mount(source, target, flags=MS_BIND)
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise
            # A user namespace may not separate a mount of the host from those below it.
            mount(source, target, flags=MS_BIND | MS_REC)
            has_submounts = True
    else:
        attach_tree(tree, target)
    if read_only:
        below = os.path.realpath(target) + "/"
        submounts = [point for point in list_mount_points() if point.startswith(below)] if has_submounts else []
        for point in (target, *filter(os.path.exists, submounts)):
            # Nor may a user namespace clear these flags.
            kept = os.statvfs(point).f_flag & (MS_NOSUID | MS_NODEV | MS_NOEXEC)
            mount("none", point, flags=MS_BIND | MS_REMOUNT | MS_RDONLY | kept)


def _clone_locked(source: str, target: str, tree: int | None) -> int | None:
    """Return a descriptor of a detached read-only mount of `source` that nobody can remount for writing.

    Any root can clear an ordinary mount's read-only flag, and crun does so for every writable volume. The kernel
    locks the flag only when it copies a mount into a new user namespace (`lock_mnt_tree`), and later copies keep the
    lock. A child therefore makes the mount, has it copied, and sends it back. Return None if that fails.
    """
    ours, theirs = socket.socketpair()
    with ours:
        with theirs:
            if (pid := os.fork()) == 0:
                try:
                    if source.startswith("/proc/self/fd/") and tree is None:
                        tree = clone_mount_tree(source)  # The descriptor's mount stays in the former namespace.
                    os.unshare(os.CLONE_NEWNS)
                    mount("none", "/", flags=MS_REC | MS_SLAVE)
                    _attach(source, target, tree, read_only=True)
                    os.unshare(os.CLONE_NEWUSER | os.CLONE_NEWNS)
                    socket.send_fds(theirs, [b"."], [clone_mount_tree(target)])
                except OSError as error:
                    print(f"privileged pods can make {source} writable: {error}", flush=True)
                finally:
                    os._exit(0)
        _, descriptors, _, _ = socket.recv_fds(ours, 1, 1)
    os.waitpid(pid, 0)
    return descriptors[0] if descriptors else None


def create_upper_dir(lower: str, upper: str, path: str = "", *, rootless: bool = False) -> bool:
    """Create an overlay's writable layer and the directory `path` in it, with the owners and modes of the host's.

    Return False if the node has deleted that directory or a parent, or has replaced it with a file or symlink.
    """
    parts = path.split("/") if path else []
    for below in ("/".join(parts[:count]) for count in range(len(parts) + 1)):
        made = os.path.normpath(f"{upper}/{below}")
        if below and os.path.lexists(made) and not stat.S_ISDIR(os.lstat(made).st_mode):
            return False
        if not os.path.isdir(made):
            found = os.stat(f"{lower}/{below}")
            os.makedirs(made)
            if not rootless:  # The host's users do not exist in a user namespace.
                os.chown(made, found.st_uid, found.st_gid)
            os.chmod(made, stat.S_IMODE(found.st_mode))
    return True


def mount_overlay(lower: str, private_dir: str, target: str, *, rootless: bool = False, upper: str = "") -> None:
    """Mount an overlay of `lower` at `target`, keeping its writes in `upper` or in `private_dir`. Raises OSError."""
    upper, work = upper or f"{private_dir}/upper", f"{private_dir}/work"
    create_upper_dir(lower, upper, rootless=rootless)
    os.makedirs(work, exist_ok=True)
    lower, upper, work = (re.sub(r"([\\,:])", r"\\\1", path) for path in (lower, upper, work))
    # Turn off the index, which would reject directories that the previous boot's processes still hold.
    options = f"lowerdir={lower},upperdir={upper},workdir={work},index=off"
    mount("overlay", target, "overlay", 0, options + (",userxattr" if rootless else ""))
