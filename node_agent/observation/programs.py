"""Finds what keeps the kernel from starting a program, by reading the file as `execve` does.

Upstream: Linux's fs/binfmt_script.c, fs/binfmt_elf.c and `bprm_caps_from_vfs_caps` in security/commoncap.c.
"""

import codecs
import errno
import os
import platform
import posixpath
import re
import stat
import struct
import subprocess
from collections.abc import Collection
from typing import BinaryIO, Final

from argosy._base import syscalls
from argosy._diagnosis.exec_problem import ExecProblem
from argosy.node_agent.observation.container_files import ContainerFiles

HEADER_BYTES: Final = 256
"""How much of a file the kernel reads to choose its format."""
MAX_INTERPRETERS: Final = 4
MAX_SEGMENTS: Final = 64
_PT_INTERP: Final = 3
_ELF64_LITTLE_ENDIAN: Final = b"\x7fELF\x02\x01"
_ELF_TYPE_BYTES: Final = 20
"""How much of an ELF header says which machine it is for."""
_MACHINES: Final = {
    3: "i386",
    8: "mips",
    21: "ppc64le",
    22: "s390x",
    40: "arm",
    62: "x86_64",
    183: "aarch64",
    243: "riscv64",
    258: "loongarch64",
}
_COMPATIBLE: Final = {"x86_64": "i386", "aarch64": "arm"}
"""The 32-bit programs that a kernel may be built to run."""
EMULATOR_TIMEOUT_S: Final = 1.0
_CAPABILITIES: Final = """
CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE NET_BIND_SERVICE
NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN
SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL SETFCAP MAC_OVERRIDE
MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE
"""
"""The capabilities in the order of their numbers."""


def find_program(files: ContainerFiles, name: str, working_dir: str, search_path: str) -> str | None:
    """Return the path in the container of the program that a command names, or None. Raises OSError."""
    for directory in [""] if "/" in name else search_path.split(":"):
        found = files.find(path := posixpath.join(working_dir, directory, name))
        if found and os.path.isfile(found) and os.stat(found).st_mode & 0o111:
            return path
    return None


def find_exec_problem(
    files: ContainerFiles, path: str, working_dir: str, capabilities: Collection[str] | None = None
) -> ExecProblem | None:
    """Return why the program at an absolute path cannot be started, or None if its file shows no reason.

    `capabilities` is the process's bounding set without the prefix `CAP_`, if it is known. Raises OSError.
    """
    for _ in range(MAX_INTERPRETERS):
        found = files.find(path)
        if found is None or not stat.S_ISREG(os.lstat(found).st_mode):
            return None
        # A running container may replace the file with a link or a pipe at any time.
        with open(os.open(found, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
            header = file.read(HEADER_BYTES)
            if not header.startswith(b"#!"):
                return _check_binary(files, path, file, header) or _check_capabilities(path, file, capabilities)
        line = header[2:].partition(b"\n")[0]
        interpreter = os.fsdecode(re.split(rb"[ \t\0]", line.strip(b" \t"))[0])
        if line.endswith(b"\r"):
            # In an argument, only `env` is sure to fail at it, because it looks for a program of that name.
            is_certain = interpreter.endswith(("\r", "/env"))
            return ExecProblem("crlf", _show(path), is_certain=is_certain)
        script, path = path, posixpath.join(working_dir, interpreter)
        if interpreter and files.find(path) is None:
            return ExecProblem("no interpreter", _show(script), _show(interpreter))
    return None


def _check_binary(files: ContainerFiles, path: str, file: BinaryIO, header: bytes) -> ExecProblem | None:
    if header.startswith(codecs.BOM_UTF8 + b"#!"):
        return ExecProblem("byte order mark", _show(path))
    if header.startswith(b"\x7fELF") and len(header) >= _ELF_TYPE_BYTES:
        (number,) = struct.unpack_from(">H" if header[5] == 2 else "<H", header, 18)
        machine = _MACHINES.get(number, f"ELF machine {number}")
        if machine not in (platform.machine(), _COMPATIBLE.get(platform.machine())):
            return ExecProblem("architecture", _show(path), machine, is_certain=_lacks_emulator(header))
    if not header.startswith(_ELF64_LITTLE_ENDIAN) or len(header) < 64:
        # The node may have a handler for another binary format, but hardly for text.
        return None if b"\0" in header else ExecProblem("no shebang", _show(path))
    loader = _read_loader(file, header)
    if loader.startswith("/") and files.find(loader) is None:
        return ExecProblem("no loader", _show(path), _show(loader))
    return None


def _lacks_emulator(header: bytes) -> bool:
    """Return whether the kernel has no handler for ELF files of this machine.

    A node cannot read the host's binfmt_misc, so this executes the bytes that name the machine. They hold no code.
    """
    try:
        with open(syscalls.memfd_create("elf-header"), "wb", buffering=0) as stub:
            stub.write(header[:_ELF_TYPE_BYTES])
            # The kernel does not execute a file that is open for writing.
            fd = os.open(f"/proc/self/fd/{stub.fileno()}", os.O_RDONLY)
        with open(fd, "rb"):
            command = [f"/proc/self/fd/{fd}"]
            subprocess.run(command, pass_fds=[fd], capture_output=True, timeout=EMULATOR_TIMEOUT_S, check=False)
    except subprocess.TimeoutExpired:
        pass
    except OSError as error:
        return error.errno == errno.ENOEXEC
    return False


def _read_loader(file: BinaryIO, header: bytes) -> str:
    """Return the dynamic loader that a 64-bit ELF file names, or "" if it names none or is damaged."""
    (table,), (entry_bytes, count) = struct.unpack_from("<Q", header, 32), struct.unpack_from("<HH", header, 54)
    try:
        for number in range(min(count, MAX_SEGMENTS)):
            entry = os.pread(file.fileno(), 40, table + number * entry_bytes)
            type_, _, offset, _, _, size = struct.unpack("<IIQQQQ", entry)
            if type_ == _PT_INTERP:
                return os.fsdecode(os.pread(file.fileno(), min(size, HEADER_BYTES), offset).partition(b"\0")[0])
    except struct.error, OverflowError:
        pass
    return ""


def _check_capabilities(path: str, file: BinaryIO, capabilities: Collection[str] | None) -> ExecProblem | None:
    """Return a problem if the file must get capabilities that the bounding set lacks, so that `execve` is denied."""
    if capabilities is None or os.fstatvfs(file.fileno()).f_flag & os.ST_NOSUID:
        return None
    try:
        flags, low, _, high = struct.unpack_from("<IIII", os.getxattr(file.fileno(), "security.capability"))
    except OSError, struct.error:
        return None
    is_effective, permitted = flags & 1, high << 32 | low
    demanded = [name for number, name in enumerate(_CAPABILITIES.split()) if permitted >> number & 1]
    lacking = [name for name in demanded if name not in capabilities]
    return ExecProblem("capabilities", _show(path), ", ".join(lacking)) if is_effective and lacking else None


def _show(path: str) -> str:
    """Return a path with escapes for the bytes that are not UTF-8."""
    return os.fsencode(path).decode(errors="backslashreplace")
