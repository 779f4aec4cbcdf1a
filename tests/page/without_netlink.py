"""Runs a program that cannot open netlink sockets, and so does not learn when this machine's addresses change.

Chromium fails its requests with ERR_NETWORK_CHANGED whenever they do, even those to the loopback interface, and it
has no flag against that. The clusters of other tests add and remove addresses all the time.
"""

import ctypes
import errno
import os
import platform
import socket
import struct
import sys

from argosy._base import packet_socket as bpf
from argosy._base import syscalls

SOCKET_CALL = {"x86_64": 41, "aarch64": 198}
PR_SET_SECCOMP, MODE_FILTER = 22, 2
RETURN_ERRNO, ALLOW = 0x00050000, 0x7FFF0000

if __name__ == "__main__":
    lines = (
        (bpf.LOAD, 0),  # The number of the system call
        (bpf.IF_EQUAL, SOCKET_CALL[platform.machine()], "", "allow"),
        (bpf.LOAD, 16),  # Its first argument
        (bpf.IF_EQUAL, socket.AF_NETLINK, "", "allow"),
        (bpf.RETURN, RETURN_ERRNO | errno.EAFNOSUPPORT),
        "allow",
        (bpf.RETURN, ALLOW),
    )
    program = ctypes.create_string_buffer(bpf.assemble(lines))
    reference = struct.pack("HP", len(program) // 8, ctypes.addressof(program))
    syscalls.check_libc_result(
        ctypes.CDLL(None, use_errno=True).prctl(PR_SET_SECCOMP, MODE_FILTER, reference), "prctl"
    )
    os.execv(sys.argv[1], sys.argv[1:])
