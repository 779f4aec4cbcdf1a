"""The x86_64 machine code that replaces the vDSO's clock functions. Does no I/O.

It asks the kernel for the time, and adds the offsets in the table that follows the code. Each offset has a deadline,
so that a skew expires even if every process of Argosy has been killed.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Final, NamedTuple

MACHINE: Final = "x86_64"
MAX_OFFSETS: Final = 8
NEVER_NS: Final = 2**63 - 1
JUMP_BYTES: Final = 5
ENDBR64: Final = bytes.fromhex("f30f1efa")
"""The instruction that starts a function if the kernel was built with indirect branch tracking."""

_GETTIMEOFDAY: Final = bytes.fromhex(
    "4889fa 31ff b860000000 0f05"  # mov rdx, rdi; the system call gettimeofday(NULL, tz) fills in the time zone
    "4885d2 741c"  # test rdx, rdx; jz to ret
    "4889d6 e82e000000"  # mov rsi, rdx; call clock_gettime(CLOCK_REALTIME, tv)
    "488b4608 31d2 b9e8030000 48f7f1 48894608"  # [rsi+8] /= 1000
    "31c0 c3"  # xor eax, eax; ret
)
_TIME: Final = bytes.fromhex(
    "57 50 50"  # push rdi, and make room for a timespec
    "31ff 4889e6 e80c000000"  # call clock_gettime(CLOCK_REALTIME, rsp)
    "58 5f 5f"  # pop the seconds into rax, and restore rdi
    "4885ff 7403 488907 c3"  # if rdi: mov [rdi], rax; ret
)
_READ_CLOCKS: Final = bytes.fromhex(
    "b8e4000000 0f05 85c0 7572"  # the system call clock_gettime(edi, rsi); on an error, jump to ret
    "83ff1f 776d 0fa33d67000000 7364"  # unless bit edi is set in the table's mask, jump to ret
    "4189f8 56 50 50"  # mov r8d, edi; push rsi, and make room for a timespec
    "bf01000000 4889e6 b8e4000000 0f05"  # the system call clock_gettime(CLOCK_MONOTONIC, rsp)
    "5a 58 5e 4869d200ca9a3b 4801c2"  # rdx = that time in nanoseconds; restore rsi
    "488d0d40000000"  # lea rcx, the first row
)
_ADD_OFFSETS: Final = bytes.fromhex(
    "8b01 85c0 7435"  # mov eax, the row's mask; if it is 0, jump to ret
    "440fa3c0 7329 483b5110 7d23"  # skip the row unless it has bit r8d and rdx is before its deadline
    "488b4108 480106"  # add its seconds to [rsi]
    "8b4104 48034608"  # rax = its nanoseconds + [rsi+8]
    "483d00ca9a3b 7c09 482d00ca9a3b 48ff06"  # carry a whole second from rax to [rsi]
    "48894608"  # mov [rsi+8], rax
    "4883c118 ebc5"  # add rcx, 24; jump to the start of the loop
    "c3"  # ret
)
_CODE: Final = _GETTIMEOFDAY + _TIME + _READ_CLOCKS + _ADD_OFFSETS
_MASK: Final = struct.Struct("<I")
_ROW: Final = struct.Struct("<IIqq")
"""A mask of clocks, nanoseconds, seconds and a deadline. The mask of all rows precedes them, and 0 follows them."""

ENTRY_POINTS: Final = {"gettimeofday": 0, "time": len(_GETTIMEOFDAY), "clock_gettime": len(_GETTIMEOFDAY + _TIME)}
TABLE_LOOP: Final = range(len(_CODE) - len(_ADD_OFFSETS), len(_CODE) - 1)
"""The code in which a thread must not be while the table changes."""
SIZE_BYTES: Final = len(_CODE) + 2 * _MASK.size + MAX_OFFSETS * _ROW.size


class Offset(NamedTuple):
    """One row of the table."""

    clock_mask: int
    offset_ns: int
    deadline_ns: int
    """When the offset ends on the monotonic clock."""


def build(offsets: Sequence[Offset]) -> bytes:
    """Return the code and the table for at most `MAX_OFFSETS` offsets."""
    mask = 0
    rows = b""
    for each in offsets:
        seconds, nanoseconds = divmod(each.offset_ns, 10**9)
        rows += _ROW.pack(each.clock_mask, nanoseconds, seconds, each.deadline_ns)
        mask |= each.clock_mask
    return (_CODE + _MASK.pack(mask) + rows).ljust(SIZE_BYTES, b"\0")


def jump(source: int, target: int) -> bytes:
    """Return the instruction that, at the address `source`, jumps to `target`."""
    return b"\xe9" + struct.pack("<i", target - source - JUMP_BYTES)
