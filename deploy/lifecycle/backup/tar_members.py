"""Describes files as members of a PAX archive, including what Python's tarfile does not write.

Extended attributes (`SCHILY.xattr.*`), times in nanoseconds and sparse files (version 1.0 of GNU's format) are
encoded as GNU tar encodes them, so that it can extract a backup.
"""

from __future__ import annotations

import os
import stat
import string
import tarfile
from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Final
from urllib.parse import quote, unquote_to_bytes

from argosy.deploy.lifecycle.backup.checksum import with_header_checksum

ENCODING: Final = "utf-8"
_XATTR: Final = "SCHILY.xattr."
_UNESCAPED: Final = " " + string.punctuation.replace("%", "").replace("=", "")
_MAX_OCTAL_SIZE: Final = 8**11 - 1
TAR_TYPE_BY_MODE: Final = {
    stat.S_IFREG: tarfile.REGTYPE,
    stat.S_IFDIR: tarfile.DIRTYPE,
    stat.S_IFLNK: tarfile.SYMTYPE,
    stat.S_IFIFO: tarfile.FIFOTYPE,
    stat.S_IFCHR: tarfile.CHRTYPE,
    stat.S_IFBLK: tarfile.BLKTYPE,
}
"""Maps file types to tar member types. Sockets have none, and are useless without the process that listens on them.
"""


def build_tar_info(name: str, status: os.stat_result, attributes: Mapping[str, bytes]) -> tarfile.TarInfo:
    """Return a member with a file's type, owner, mode, times and extended attributes."""
    member = tarfile.TarInfo(name)
    member.type, member.mode = TAR_TYPE_BY_MODE[stat.S_IFMT(status.st_mode)], stat.S_IMODE(status.st_mode)
    member.uid, member.gid, member.mtime = status.st_uid, status.st_gid, int(status.st_mtime)
    member.devmajor, member.devminor = os.major(status.st_rdev), os.minor(status.st_rdev)
    times = {"atime": status.st_atime_ns, "mtime": status.st_mtime_ns}
    member.pax_headers = {key: f"{Decimal(value).scaleb(-9):f}" for key, value in times.items()} | {
        _XATTR + quote(os.fsencode(key), _UNESCAPED): value.decode(ENCODING, "surrogateescape")
        for key, value in attributes.items()
    }
    return member


def extended_attributes(member: tarfile.TarInfo) -> dict[str, bytes]:
    """Return a member's extended attributes."""
    return {
        os.fsdecode(unquote_to_bytes(key.removeprefix(_XATTR))): value.encode(ENCODING, "surrogateescape")
        for key, value in member.pax_headers.items()
        if key.startswith(_XATTR)
    }


def times_ns(member: tarfile.TarInfo) -> tuple[int, int]:
    """Return a member's access and modification times."""
    modified = member.pax_headers.get("mtime", str(member.mtime))
    return int(Decimal(member.pax_headers.get("atime", modified)).scaleb(9)), int(Decimal(modified).scaleb(9))


def encode_header(member: tarfile.TarInfo) -> bytes:
    """Return the blocks that precede a member's content."""
    return member.tobuf(tarfile.PAX_FORMAT, ENCODING, "surrogateescape")


def encode_sparse_header(member: tarfile.TarInfo, ranges: Sequence[tuple[int, int]]) -> bytes:
    """Return the tar header blocks and sparse map for a sparse file. `ranges` holds the start and end offset of each
    data region.
    """
    numbers = [len(ranges) + 1, *(number for start, end in ranges for number in (start, end - start)), member.size, 0]
    table = "".join(f"{number}\n" for number in numbers).encode()
    table += bytes(-len(table) % tarfile.BLOCKSIZE)
    stored = tarfile.TarInfo("GNUSparseFile.0/file")
    stored.mode, stored.uid, stored.gid, stored.mtime = member.mode, member.uid, member.gid, member.mtime
    stored.pax_headers = {
        "GNU.sparse.major": "1",
        "GNU.sparse.minor": "0",
        "GNU.sparse.name": member.name,
        "GNU.sparse.realsize": str(member.size),
        **member.pax_headers,
    }
    # tarfile would put a size of 8 GiB or more into a PAX record, and then misread it as the file's real size.
    size_bytes = len(table) + sum(end - start for start, end in ranges)
    size = b"%011o\0" % size_bytes if size_bytes <= _MAX_OCTAL_SIZE else b"\x80" + size_bytes.to_bytes(11)
    blocks = encode_header(stored)
    records, last = blocks[: -tarfile.BLOCKSIZE], blocks[-tarfile.BLOCKSIZE :]
    return records + with_header_checksum(last[:124] + size + last[136:]) + table


def data_ranges(member: tarfile.TarInfo) -> list[tuple[int, int]]:
    """Return the (start, end) offsets of the data regions of a file in a tar archive.

    A sparse file may have several, with holes between them. Any other file has a single one.
    """
    parts: Sequence[tuple[int, int]] = [(0, member.size)] if member.sparse is None else member.sparse  # type: ignore[assignment]  # typeshed says bytes
    return [(start, start + size_bytes) for start, size_bytes in parts]
