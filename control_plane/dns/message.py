"""A DNS message as flat lists of records (RFC 1035, section 4.1), with dnspython's record data.

`dns.message` is not used. It groups records into sets, whereas the plugins control the order and TTL of each record,
and it takes three times as long for a query.
"""

import io
import struct
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

import dns.exception
import dns.name
import dns.rdata
from dns.name import Name
from dns.rdata import Rdata
from dns.rdataclass import IN
from dns.rdatatype import RdataType

FLAG_QR: Final = 0x8000
FLAG_AA: Final = 0x0400
FLAG_TC: Final = 0x0200
FLAG_RD: Final = 0x0100
FLAG_RA: Final = 0x0080
FLAG_CD: Final = 0x0010
"""The Checking Disabled header flag. The flags are plain integers, because arithmetic on `dns.flags.Flag` is slow."""
_RCODE: Final = 0x000F

PARSE_ERRORS: Final = (dns.exception.DNSException, struct.error, ValueError, LookupError, TypeError)
"""The exceptions that parsing raises for bytes or text that are not valid DNS."""

_POINTER: Final = 0xC000
_MAX_OFFSET: Final = 0x3FFF
_MAX_LABEL_BYTES: Final = 63
_MAX_NAME_BYTES: Final = 255
_HEADER: Final = struct.Struct("!6H")
_QUERY: Final = struct.Struct("!HH")
_RECORD: Final = struct.Struct("!HHIH")
_WITH_NAMES: Final = frozenset(
    RdataType[name]
    for name in ("NS", "CNAME", "SOA", "PTR", "MX", "RP", "AFSDB", "RT", "PX", "SRV", "NAPTR", "DNAME")
)
"""The types whose data may contain compressed names (RFC 3597, section 4). The data of all others is left as bytes,
which is faster and keeps dnspython from caching a class for every unknown type that a client sends."""

Labels = tuple[bytes, ...]
"""A name's labels in their original case, ending with the root's empty one. Creating dnspython's `Name` is slow."""
ROOT: Final[Labels] = (b"",)


class QuestionEntry(NamedTuple):
    """The name, record type and class that a DNS message's question section asks about."""

    name: Labels
    type: int
    class_: int


@dataclass(slots=True)
class ResourceRecord:
    """A DNS resource record, whose data is either parsed or in wire format."""

    name: Labels
    type: int
    ttl: int
    data: Rdata | bytes
    class_: int = IN


@dataclass(slots=True)
class Message:
    """A DNS query or response: its header fields and its four sections."""

    id: int
    flags: int
    """The header's second word, including the opcode and the response code."""
    questions: list[QuestionEntry] = field(default_factory=list)
    answer: list[ResourceRecord] = field(default_factory=list)
    authority: list[ResourceRecord] = field(default_factory=list)
    additional: list[ResourceRecord] = field(default_factory=list)

    @property
    def opcode(self) -> int:
        """The operation code in the DNS header, which is 0 for a standard query."""
        return self.flags >> 11 & 15

    @property
    def rcode(self) -> int:
        """The response code in the DNS header, which is 0 for NOERROR."""
        return self.flags & _RCODE

    @rcode.setter
    def rcode(self, code: int) -> None:
        self.copy_flags(_RCODE, code)

    def copy_flags(self, mask: int, flags: int) -> None:
        """Copy the DNS header flag bits that `mask` selects from `flags` into this message, leaving its other bits
        unchanged.
        """
        self.flags = self.flags & ~mask | flags & mask

    def records(self) -> Iterator[ResourceRecord]:
        """Yield the records of all sections except the OPT pseudo-record."""
        return (item for item in (*self.answer, *self.authority, *self.additional) if item.type != RdataType.OPT)

    @classmethod
    def parse(cls, data: bytes) -> Message:
        """Parse a message, ignoring any bytes after it. Raise one of PARSE_ERRORS if it is malformed."""
        number, flags, questions, answers, authorities, additionals = _HEADER.unpack_from(data)
        message, at = cls(number, flags, [], [], [], []), _HEADER.size
        for _ in range(questions):
            name, at = _read_name(data, at)
            message.questions.append(QuestionEntry(name, *_QUERY.unpack_from(data, at)))
            at += _QUERY.size
        if answers or authorities:
            at = _read_records(data, at, answers, message.answer)
            at = _read_records(data, at, authorities, message.authority)
        _read_records(data, at, additionals, message.additional)
        return message

    def to_wire(self) -> bytes:
        """Return the message in wire format, with compressed names."""
        questions, answer, authority, additional = self.questions, self.answer, self.authority, self.additional
        out = bytearray(
            _HEADER.pack(self.id, self.flags, len(questions), len(answer), len(authority), len(additional))
        )
        offsets: dict[Labels, int] = {}
        for name, kind, class_ in questions:
            _write_name(name, out, offsets)
            out += _QUERY.pack(kind, class_)
        for record in answer + authority + additional:
            _write_name(record.name, out, offsets)
            data = record.data
            if not isinstance(data, bytes):
                data = _encode_data(data, len(out) + _RECORD.size, offsets)
            out += _RECORD.pack(record.type, record.class_, record.ttl, len(data)) + data
        return bytes(out)


def _read_name(data: bytes, start: int) -> tuple[Labels, int]:
    """Return a name and the offset after it. A query's name is plain, and dnspython reads or rejects all others."""
    labels, at = [], start
    while 0 < (size := data[at]) <= _MAX_LABEL_BYTES:
        at += size + 1
        labels.append(data[at - size : at])
    if size == 0 and at - start < _MAX_NAME_BYTES:
        return (*labels, b""), at + 1
    name, size = dns.name.from_wire(data, start)
    return name.labels, start + size


def _read_records(data: bytes, at: int, count: int, section: list[ResourceRecord]) -> int:
    """Append `count` records to a section, and return the offset after them."""
    for _ in range(count):
        name, at = _read_name(data, at)
        kind, class_, ttl, size = _RECORD.unpack_from(data, at)
        at += _RECORD.size
        content: Rdata | bytes = data[at : at + size]
        if at + size > len(data):
            raise dns.exception.FormError
        if kind in _WITH_NAMES and size:
            content = dns.rdata.from_wire(IN, kind, data, at, size)
        section.append(ResourceRecord(name, kind, ttl, content, class_))
        at += size
    return at


class _Offsets(dict[Name, int]):
    """The table of name offsets that dnspython uses for DNS name compression while it writes a message.

    It is keyed by a name's tuple of labels and not by the Name object. That is much faster to hash, and is
    case-sensitive, so compression never changes a name's letter case.
    """

    def __init__(self, by_labels: dict[Labels, int]) -> None:
        self.by_labels = by_labels

    def get(self, name: Name) -> int | None:  # type: ignore[override]
        return self.by_labels.get(name.labels)

    def __setitem__(self, name: Name, offset: int) -> None:
        self.by_labels[name.labels] = offset


def _write_name(labels: Labels, out: bytearray, offsets: dict[Labels, int]) -> None:
    """Write a compressed name. `Name.to_wire` builds a Name for each suffix, which took a third of a query's time."""
    while label := labels[0]:
        if labels in offsets:
            out += (_POINTER | offsets[labels]).to_bytes(2)
            return
        if (offset := len(out)) <= _MAX_OFFSET:
            offsets[labels] = offset
        out.append(len(label))
        out += label
        labels = labels[1:]
    out.append(0)


def _encode_data(data: Rdata, offset: int, offsets: dict[Labels, int]) -> bytes:
    """Return a record's data, compressed for its place at `offset` in the message."""
    file = io.BytesIO()
    file.seek(offset)
    data.to_wire(file, _Offsets(offsets))
    return file.getvalue()[offset:]
