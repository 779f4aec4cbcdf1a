"""Decodes the system calls at which a container's threads stop, and writes what matters into a `Journal`."""

import contextlib
import ctypes
import errno
import os
import posixpath
import re
import socket
import stat
import struct
from dataclasses import replace
from typing import Final, Literal

from argosy._base.processes import read_stat
from argosy._diagnosis.pod_trace import FailedCall
from argosy.node_agent.faults.tracing import processes, ptrace
from argosy.node_agent.faults.tracing.containers import Container
from argosy.node_agent.faults.volume import calls
from argosy.node_agent.faults.volume.paths import MountNamespace
from argosy.node_agent.faults.volume.rules import Access
from argosy.node_agent.observation.container_files import ContainerFiles
from argosy.node_agent.observation.history import put_bounded
from argosy.node_agent.observation.programs import find_exec_problem
from argosy.node_agent.observation.trace.journal import ORDINARY_ERRORS, Journal

MAX_WRITE_BYTES: Final = 4096
DNS_PORT: Final = 53
MAX_SOCKETS: Final = 1024
MAX_LISTED_FILES: Final = 8
_FILE_ERRORS: Final = ORDINARY_ERRORS | {"EROFS", "EACCES", "EPERM", "ENOSPC", "EDQUOT", "EBUSY", "EIO", "EMFILE"}
_CONNECT_ERRORS: Final = frozenset({"ECONNREFUSED", "ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH"})
_BIND_ERRORS: Final = frozenset({"EADDRINUSE", "EADDRNOTAVAIL", "EACCES"})
_OPENING: Final = frozenset({"open", "openat", "openat2", "creat", "mkdir", "mkdirat"})
_PROBING: Final = frozenset({"access", "faccessat", "faccessat2"})
_FEATURE_TESTS: Final = re.compile(
    r"io_uring_.*|.*_mempolicy|mbind|membarrier|rseq|clone3|kill|tgkill|setpgid|setsid"
)
"""The calls whose denial only tells a runtime to do without them."""
_WRITING_METHODS: Final = frozenset(
    {"create", "write", "setattr", "mkdir", "mknod", "unlink", "rmdir", "rename", "symlink", "link", "setxattr"}
)
_VOLUME_VERSION: Final = re.compile(r"/\.\.\d{4}_[\d_.]+(?=/|$)")
"""The directory behind the symlinks of a ConfigMap or Secret volume."""


class CallRecorder:
    """The `CallHandler` that only watches one container. It leaves out probes and other commands run with exec."""

    is_active = True

    def __init__(self, container_id: str, pid_path: str) -> None:
        """`pid_path` is the file into which the runtime writes the PID of the container's first process."""
        self.journal = Journal()
        self._first_pid = 0
        self._container_id = container_id
        self._pid_path = pid_path
        self._audit_arch = ptrace.AUDIT_ARCH_BY_MACHINE[ptrace.MACHINE]
        self._resolve_number = ctypes.CDLL(calls.LIBSECCOMP).seccomp_syscall_resolve_num_arch
        self._resolve_number.restype = ctypes.c_char_p
        self._names = calls.load_names()
        self._entered: dict[int, ptrace.Call] = {}
        self._is_own: dict[int, bool] = {}
        self._addresses: dict[str, tuple[str, str, int]] = {}
        """The `bind` or `connect` of each socket whose result comes later, by the socket's link in /proc."""

    def is_busy(self) -> bool:
        """Return whether any of the program's threads is running, or waits for the CPU, the disk or the tracer."""
        return any(is_own and read_stat(tid).state in ("R", "D", "t") for tid, is_own in self._is_own.items())

    def affects(self, container: Container) -> bool:
        """Return whether this is the traced container."""
        return container.id == self._container_id

    def forget(self, tid: int) -> None:
        """Drop what is known about a thread that has ended or started another program."""
        self._entered.pop(tid, None)
        self._is_own.pop(tid, None)

    def report_mapping(self, container: Container, path: str) -> None:
        """Do nothing, because mapped files cause no system calls."""

    def report_denial(self, container: Container) -> None:
        """Do nothing, because a call whose arguments are unreadable explains nothing."""

    def intercept(self, tid: int, container: Container) -> bool:
        """Record a thread's entry to or exit from a system call. The thread never has to stay stopped."""
        with contextlib.suppress(ValueError, struct.error):  # An argument may point to less memory than it should.
            self._record(tid, container)
        return False

    def _record(self, tid: int, container: Container) -> None:
        if call := ptrace.read_call(tid):
            if call.audit_arch == self._audit_arch and self._belongs_to_program(tid):
                self._entered[tid] = call
                if self._name_of(call) == "execve":  # Its arguments are gone once it has succeeded.
                    self._add_program(tid, call)
        elif call := self._entered.pop(tid, None):
            name, result = self._name_of(call), ptrace.read_result(tid)
            if error := errno.errorcode.get(-result):
                self._add_failure(tid, container, name, call.arguments, error)
            elif result >= 0:
                self._add_success(tid, name, call.arguments, result)

    def _name_of(self, call: ptrace.Call) -> str:
        if call.number not in self._names:
            self._names[call.number] = (self._resolve_number(0, call.number) or b"").decode()
        return self._names[call.number]

    def _belongs_to_program(self, tid: int) -> bool:
        if tid not in self._is_own:
            if not self._first_pid:
                with open(self._pid_path, encoding="ascii") as file:
                    self._first_pid = int(file.read())
            pid = int(processes.read_status(tid)["Tgid"])
            while pid > 1 and pid != self._first_pid:
                pid = read_stat(pid).parent_pid
            self._is_own[tid] = pid == self._first_pid
        return self._is_own[tid]

    def _add_program(self, tid: int, call: ptrace.Call) -> None:
        for access in calls.find_accesses(tid, "execve", call.arguments):
            if MountNamespace(tid).read_mode(access.path) & 0o111:
                self.journal.add_opened(_read_given_path(tid, "execve", call.arguments), is_write=False)

    def _add_success(self, tid: int, name: str, arguments: list[int], result: int) -> None:
        if name in _OPENING:
            flags = calls.read_open_flags(tid, name, arguments)
            if not flags & os.O_DIRECTORY:
                path = _read_given_path(tid, name, arguments)
                self.journal.add_opened(path, is_write=bool(flags & os.O_ACCMODE) or name.startswith("mkdir"))
        elif name in ("write", "writev") and result > 0:
            if not _read_link(tid, arguments[0]).startswith(("socket:", "anon_inode:")):
                text = _read_written(tid, name, arguments)
                if b"\0" not in text:
                    self.journal.add_output(text)
        elif name in ("bind", "connect") and (address := self._note_address(tid, name, arguments)):
            self.journal.add_reached(name, address[1])
        elif name == "getsockopt" and [each & 0xFFFF for each in arguments[1:3]] == [
            socket.SOL_SOCKET,
            socket.SO_ERROR,
        ]:
            (number,) = struct.unpack("i", ptrace.read_memory(tid, arguments[3], 4))
            self._finish_socket(tid, arguments[0], errno.errorcode.get(number, ""))

    def _add_failure(self, tid: int, container: Container, name: str, arguments: list[int], error: str) -> None:
        is_lock = name in ("flock", "fcntl")
        if name in ("bind", "connect"):
            if path := _read_socket_path(tid, arguments):
                if error not in ("EINPROGRESS", "EAGAIN"):
                    self._add_file(tid, container, _describe(tid, name, error), path, path)
            elif self._note_address(tid, name, arguments) and error != "EINPROGRESS":
                self._finish_socket(tid, arguments[0], error)
        elif error in _CONNECT_ERRORS or (name, error) == ("listen", "EADDRINUSE"):
            self._finish_socket(tid, arguments[0], error)  # A read or write reports how a connection attempt ended.
        elif name in calls.OPERANDS and (error in _FILE_ERRORS or (is_lock and error == "EAGAIN")):
            if (
                name.startswith("rename") and error != "ENOENT"
            ):  # The new name is what a mount or a permission blocks.
                arguments = arguments[1:] if name == "rename" else arguments[2:]
            for access in calls.find_accesses(tid, name, arguments)[-1:]:
                call = replace(_describe(tid, name, error), access=_classify(name, access))
                self._add_file(tid, container, call, access.path, _read_given_path(tid, name, arguments))
        elif (error == "EPERM" and not _FEATURE_TESTS.fullmatch(name)) or (name, error) in (
            ("clone", "EAGAIN"),
            ("accept4", "EMFILE"),
            ("mlock", "ENOMEM"),
            ("mlockall", "ENOMEM"),
        ):
            self.journal.add_failure(_describe(tid, name, error))

    def _add_file(self, tid: int, container: Container, call: FailedCall, resolved: str, given: str) -> None:
        files = MountNamespace(tid)
        resolved = files.resolve(resolved, follow=False)
        mount = max((each for each in container.mounts if f"{resolved}/".startswith(f"{each}/")), key=len, default="")
        obstacle = ""
        if call.error in ("EACCES", "EPERM"):
            obstacle = _describe_owner(files, resolved, call.uid)
        elif call.error in ("ENOENT", "ENOEXEC") and call.access == "run" and files.read_mode(resolved):
            with contextlib.suppress(OSError):
                root, working_dir = ContainerFiles([f"/proc/{tid}/root"]), os.readlink(f"/proc/{tid}/cwd")
                problem = find_exec_problem(root, posixpath.join(working_dir, given), working_dir)
                # After ENOEXEC, a shell runs a script that lacks its #! line by itself.
                if problem and (call.error == "ENOENT" or problem.defect == "architecture"):
                    call = replace(call, exec_problem=problem)
        elif call.error == "ENOENT" and mount:
            obstacle = _list_neighbours(tid, files, resolved)
        shown = posixpath.normpath(given) if given.startswith("/") else _VOLUME_VERSION.sub("", resolved)
        call = replace(call, target=shown, mount_path=container.mounts.get(mount, ""), obstacle=obstacle)
        self.journal.add_failure(call, given, is_probe=call.name in _PROBING and call.error != "ENOENT")

    def _note_address(self, tid: int, name: str, arguments: list[int]) -> tuple[str, int] | None:
        """Remember and return the IP address and port of a `bind` or `connect`, unless it is of no interest."""
        data = ptrace.read_memory(tid, arguments[1], 24)
        family, port = struct.unpack_from("H", data)[0], int.from_bytes(data[2:4])
        if family not in (socket.AF_INET, socket.AF_INET6) or not port:
            return None
        protocol = os.getxattr(f"/proc/{tid}/fd/{arguments[0] & 0xFFFFFFFF}", "system.sockprotoname")
        if name == "connect" and protocol.startswith(b"UDP"):  # This sends nothing, so its result means nothing.
            if port == DNS_PORT:
                self.journal.add_step()
            return None
        address = socket.inet_ntop(family, data[4:8] if family == socket.AF_INET else data[8:24])
        address = address.removeprefix("::ffff:") if "." in address else address
        put_bounded(self._addresses, _read_link(tid, arguments[0]), (name, address, port), MAX_SOCKETS)
        return address, port

    def _finish_socket(self, tid: int, descriptor: int, error: str) -> None:
        if known := self._addresses.pop(_read_link(tid, descriptor), None):
            name, address, port = known
            if error in (_BIND_ERRORS if name == "bind" else _CONNECT_ERRORS | {"EADDRNOTAVAIL"}):
                self.journal.add_failure(replace(_describe(tid, name, error), target=address, port=port))
            elif not error:
                self.journal.add_reached(name, port)


def _describe(tid: int, name: str, error: str) -> FailedCall:
    status = processes.read_status(tid)
    uid = int(status["Uid"].split()[1])
    with open(f"/proc/{tid}/uid_map", encoding="ascii") as own, open("/proc/self/uid_map", encoding="ascii") as node:
        if (mapping := own.read()) != node.read():  # The pod has a user namespace.
            uid -= int(mapping.split()[1])
    return FailedCall(name, error, program=read_stat(int(status["Tgid"])).name, uid=uid)


def _classify(name: str, access: Access) -> Literal["read", "write", "run", "lock"]:
    if "setlk" in access.methods:
        return "lock"
    if name.startswith("execve"):
        return "run"
    return "write" if access.methods & _WRITING_METHODS or access.permissions & os.W_OK else "read"


def _read_link(tid: int, descriptor: int) -> str:
    return os.readlink(f"/proc/{tid}/fd/{descriptor & 0xFFFFFFFF}")


def _read_given_path(tid: int, name: str, arguments: list[int]) -> str:
    position = calls.OPERANDS[name][-1].path
    return "" if position is None else calls.read_path(tid, arguments[position])


def _read_socket_path(tid: int, arguments: list[int]) -> str:
    """Return the absolute path of the Unix socket that a `bind` or `connect` names, if it has one."""
    data = ptrace.read_memory(tid, arguments[1], max(2, min(arguments[2] & 0xFFFF, 110)))
    is_path = struct.unpack_from("H", data)[0] == socket.AF_UNIX and data[2:3] == b"/"
    return os.fsdecode(data[2:].partition(b"\0")[0]) if is_path else ""


def _read_written(tid: int, name: str, arguments: list[int]) -> bytes:
    """Return the end of each buffer of a `write` or `writev`, where an error message would be."""
    buffers = [(arguments[1], arguments[2])]
    if name == "writev":
        buffers = list(struct.iter_unpack("LL", ptrace.read_memory(tid, arguments[1], 16 * min(arguments[2], 8))))
    return b"".join(
        ptrace.read_memory(tid, address + max(0, size - MAX_WRITE_BYTES), min(size, MAX_WRITE_BYTES))
        for address, size in buffers
        if size
    )


def _describe_owner(files: MountNamespace, resolved: str, uid: int) -> str:
    """Describe the first directory on a path that is closed to others, or else the last part that exists."""
    found, parts = "", resolved.split("/")
    for path in ("/", *("/".join(parts[:end]) for end in range(2, len(parts) + 1))):
        if (file := files.read_attributes(path)) is None:
            break
        shown, mode = _VOLUME_VERSION.sub("", path), stat.S_IMODE(file.st_mode)
        found = f"{shown} belongs to {file.st_uid}:{file.st_gid} and has mode {mode:04o}"
        if stat.S_ISDIR(file.st_mode) and file.st_uid != uid and not mode & stat.S_IXOTH:
            break
    return found


def _list_neighbours(tid: int, files: MountNamespace, resolved: str) -> str:
    """Describe the nearest directory above a missing path."""
    directory = posixpath.dirname(resolved)
    while directory != "/" and not files.read_mode(directory):
        directory = posixpath.dirname(directory)
    with contextlib.suppress(OSError), os.scandir(f"/proc/{tid}/root{directory}") as entries:
        names = [each.name for each, _ in zip(entries, range(64), strict=False) if not each.name.startswith("..")]
        listed = ", ".join(sorted(names)[:MAX_LISTED_FILES]) + (", …" if len(names) > MAX_LISTED_FILES else "")
        return f"{directory} has only {listed}" if names else f"{directory} is empty"
    return ""
