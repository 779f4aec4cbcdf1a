"""Runs commands and opens sockets in network namespaces without affecting the rest of the process.

Only one thread, or a new process, ever enters a namespace, so the caller's other threads never see a change.
"""

import contextlib
import errno
import os
import socket
import stat
import subprocess
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from argosy._base.errors import UserError
from argosy._base.syscalls import enter_network_namespace
from argosy._base.well_known import is_in_rootless_cluster
from argosy.deploy.linux import time_limits

NETNS_DIR: Final = "/run/netns"
_BACKLOG: Final = 1024
_CONNECT_S: Final = 2.0


class CommandError(UserError):
    """A system command failed. The message holds the command and its error output."""


def run_command(arguments: list[str], *, stdin: str = "", timeout_s: float = 30.0) -> str:
    """Run a system command and return its output. Raises CommandError on failure."""
    try:
        done = subprocess.run(
            arguments,
            input=stdin,
            capture_output=True,
            text=True,
            check=False,
            timeout=time_limits.step_timeout_s(timeout_s),
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise CommandError(f"{' '.join(arguments)}: {error}") from None
    if done.returncode != 0:
        raise CommandError(f"{' '.join(arguments)}: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout


def delete_nft_table(name: str) -> None:
    """Delete an nftables table, such as `ip argosy`, if it exists. Raises CommandError."""
    run_command(["nft", "-f", "-"], stdin=f"add table {name}\ndelete table {name}\n")


def run_ip_batch(commands: Iterable[str], namespace: str = "", *, force: bool = False) -> None:
    """Run `ip -batch` with these commands in the named namespace. With `force`, ignore errors."""
    lines = "\n".join(commands)
    if lines:
        where = ["-n", namespace] if namespace else []
        try:
            run_command(["ip", *where, *(["-force"] if force else []), "-batch", "-"], stdin=lines + "\n")
        except CommandError:
            if not force:
                raise


def add_namespaces(names: Iterable[str]) -> None:
    """Create named network namespaces, in place of any stale files with their names. Raises CommandError."""
    names = list(names)
    remove_stale_files(names)
    # `ip` returns to its first network namespace after each, and only the host's root may enter the host's.
    prefix = ["unshare", "--net"] if is_in_rootless_cluster() else []
    run_command([*prefix, "ip", "-batch", "-"], stdin="".join(f"netns add {name}\n" for name in names))


def list_namespaces() -> list[str]:
    """Return this machine's named network namespaces."""
    with contextlib.suppress(FileNotFoundError):
        return sorted(name for name in os.listdir(NETNS_DIR) if not _is_stale_file(name))
    return []


def remove_stale_files(names: Iterable[str]) -> None:
    """Delete the files that remain of these namespaces if they no longer exist. Raises OSError."""
    for name in filter(_is_stale_file, names):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{NETNS_DIR}/{name}")


def _is_stale_file(name: str) -> bool:
    """Return whether a name has only the empty file on which a namespace was mounted.

    A restarted container has such files, because Docker keeps /run and not its mounts.
    """
    with contextlib.suppress(OSError):
        found = os.lstat(f"{NETNS_DIR}/{name}")
        is_mounted = found.st_dev == os.stat("/proc/self/ns/net").st_dev
        return stat.S_ISREG(found.st_mode) and not found.st_size and not is_mounted
    return False


def _enter(path: str) -> None:
    """Move this thread into the namespace at `path`. Raises FileNotFoundError if there is none, or OSError."""
    with open(path, "rb") as file:
        try:
            enter_network_namespace(file.fileno())
        except OSError as error:
            # `ip netns` creates the file before it mounts the namespace there, and removes it after unmounting.
            if error.errno == errno.EINVAL:
                raise FileNotFoundError(errno.ENOENT, "No such network namespace", path) from None
            raise


@contextlib.contextmanager
def enter_namespace(namespace: str) -> Iterator[None]:
    """Move this thread into the network namespace at this path, if any, during the block. Raises OSError.

    In a rootless cluster the thread stays there afterwards, because it may not enter the host's namespace.
    """
    if not namespace:
        yield
        return
    with open("/proc/thread-self/ns/net", "rb") as own:
        _enter(namespace)
        try:
            yield
        finally:
            if not is_in_rootless_cluster():
                enter_network_namespace(own.fileno())


def run_in_namespace[T](path: str, action: Callable[[], T]) -> T:
    """Run `action` on a new thread in the network namespace at `path`. Raises its error, or OSError."""
    results: list[T] = []
    errors: list[BaseException] = []

    def run() -> None:
        try:
            _enter(path)
            results.append(action())
        except BaseException as error:
            errors.append(error)

    thread = threading.Thread(target=run, name="netns")
    thread.start()
    thread.join()
    if errors:
        raise errors[0]
    return results[0]


def create_socket(host: str, kind: socket.SocketKind) -> socket.socket:
    """Create a socket of the address's family. One bound to `::` also accepts IPv4. Raises OSError."""
    if ":" not in host:
        return socket.socket(socket.AF_INET, kind)
    sock = socket.socket(socket.AF_INET6, kind)
    sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    return sock


def open_listener(path: str, host: str, port: int, protocol: str = "TCP") -> socket.socket:
    """Listen on host:port in the namespace at `path`, or in the caller's if that is empty. Raises OSError."""

    def make() -> socket.socket:
        if protocol == "UDP":
            return _bound(host, port)
        sock = create_socket(host, socket.SOCK_STREAM)
        try:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            sock.bind((host, port))
            sock.listen(_BACKLOG)
            sock.setblocking(False)
        except BaseException:
            sock.close()
            raise
        return sock

    return run_in_namespace(path, make) if path else make()


def _bound(host: str, port: int) -> socket.socket:
    """Return a bound, non-blocking UDP socket. Raises OSError."""
    sock = create_socket(host, socket.SOCK_DGRAM)
    try:
        sock.bind((host, port))
        sock.setblocking(False)
    except BaseException:
        sock.close()
        raise
    return sock


def is_port_open(path: str, host: str, port: int) -> bool:
    """Return whether host:port accepts TCP connections in the namespace at `path`."""

    def connect() -> bool:
        with socket.create_connection((host, port), timeout=_CONNECT_S):
            return True

    try:
        return run_in_namespace(path, connect) if path else connect()
    except OSError:
        return False


def is_unix_socket_open(path: str) -> bool:
    """Return whether a Unix socket accepts connections."""
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock:
            sock.settimeout(_CONNECT_S)
            sock.connect(path)
    except OSError:
        return False
    return True


def set_sysctls(path: str, values: dict[str, str]) -> None:
    """Write sysctls under /proc/sys/net in the namespace at `path`, skipping those that the kernel lacks."""

    def write() -> None:
        for name, value in values.items():
            with contextlib.suppress(FileNotFoundError), open(f"/proc/sys/net/{name}", "w", encoding="ascii") as file:
                file.write(value)

    run_in_namespace(path, write)


def succeeds_in_new_namespace(command: list[str], stdin: str = "") -> bool:
    """Return whether a command succeeds in a temporary network namespace, in which it is root."""
    as_root = ["--map-root-user"] if os.geteuid() else []
    try:
        run_command(["unshare", "--net", *as_root, "--", *command], stdin=stdin)
    except CommandError:
        return False
    return True
