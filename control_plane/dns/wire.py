"""Parse DNS queries and build responses in wire format, using dnspython.

A malformed query gets FORMERR if its header can be read, and no response otherwise. Responses pass through the
plugins as bytes, so an upstream response stays untouched unless a plugin needs to change it.
"""

from __future__ import annotations

import socket
from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Final

import dns.name
import dns.rdataclass
import dns.rdatatype
from dns.name import Name
from dns.rdata import Rdata
from dns.rdataclass import IN
from dns.rdatatype import RdataType
from dns.rdtypes.ANY.CNAME import CNAME
from dns.rdtypes.ANY.PTR import PTR
from dns.rdtypes.ANY.SOA import SOA
from dns.rdtypes.IN.SRV import SRV

from argosy.control_plane.dns import names
from argosy.control_plane.dns.message import AA, QR, RA, RD, TC, UNREADABLE, Message, Query, ResourceRecord
from argosy.control_plane.dns.records import Record
from argosy.control_plane.dns.zone import Answer, Outcome, Zone
from argosy.host import Rng

TTL_S: Final = 5
PLAIN_UDP_BYTES: Final = 512
MAX_UDP_BYTES: Final = 1232
"""The largest UDP response. One larger than this, or than the client's EDNS size (RFC 6891), is truncated so that the
client retries over TCP.
"""
DO_BIT: Final = 0x8000
"""The DNSSEC OK bit, within the TTL field of an OPT record."""
RCODES: Final = (
    *("NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET", "NXRRSET"),
    *("NOTAUTH", "NOTZONE", *(f"RCODE{number}" for number in range(11, 16))),
)
"""The response code names, indexed by the four-bit number in the header."""


class Question:
    """One parsed query."""

    def __init__(self, message: Message, data: bytes) -> None:
        self.message = message
        self.data = data
        query = message.questions[0]
        self.name = query.name
        """The queried name, in the letter case that the client used."""
        self.normal = names.normal(query.name.to_text())
        self.type = type_name(query.type)
        self.class_ = "IN" if query.class_ == IN else dns.rdataclass.RdataClass.to_text(query.class_)
        self.udp_bytes = PLAIN_UDP_BYTES
        self.edns = False
        """True if the query uses EDNS, in which case the response does too."""
        self.wants_dnssec = False
        """The query's DO bit (RFC 3225)."""
        for extra in message.additional:
            if extra.type == RdataType.OPT:
                self.edns = True
                self.wants_dnssec = bool(extra.ttl & DO_BIT)
                self.udp_bytes = max(PLAIN_UDP_BYTES, min(MAX_UDP_BYTES, extra.class_))

    def about(self, name: str, kind: str) -> Question:
        """Return the same question for another name and type."""
        query = Query(_name(name), dns.rdatatype.from_text(kind), self.message.questions[0].class_)
        message = replace(self.message, questions=[query], answer=[], authority=[])
        return Question(message, message.pack())


@lru_cache(64)
def type_name(number: int) -> str:
    return RdataType.to_text(number)


def is_type(name: str) -> bool:
    """Return whether `name` is a record type, such as AAAA."""
    return name.replace("-", "_") in RdataType.__members__


def rcode(message: bytes) -> str:
    return RCODES[message[3] & 15]


def is_truncated(message: bytes) -> bool:
    return bool(message[2] & 2)


def answer_count(message: bytes) -> int:
    return int.from_bytes(message[6:8], "big")


def outcome(message: bytes) -> str:
    """Classify a response as CoreDNS does: `success`, `denial` or `error`."""
    if rcode(message) not in ("NOERROR", "NXDOMAIN"):
        return "error"
    return "success" if rcode(message) == "NOERROR" and answer_count(message) else "denial"


def read(data: bytes) -> Message | None:
    try:
        return Message.parse(data)
    except UNREADABLE:
        return None


def parse(data: bytes) -> Question | bytes:
    """Parse a query. If it is invalid, return the error response instead, or empty bytes to send nothing."""
    message = read(data)
    if message is None:
        return b"" if len(data) < 12 or data[2] & 0x80 else _header(data, "FORMERR")
    if message.flags & QR:
        return b""
    if message.opcode != 0:
        return _header(data, "NOTIMP")
    if len(message.questions) != 1:
        return _header(data, "FORMERR")
    return Question(message, data)


def _header(data: bytes, code: str) -> bytes:
    return Message(int.from_bytes(data[:2], "big"), QR | data[2] << 8 & RD | RCODES.index(code)).pack()


def complete(question: Question, chain: bytes, further: bytes) -> bytes:
    """Append `further`, the response for a CNAME's target, to the response `chain`, and take its response code.

    If the lookup of the target was refused, return only the CNAME chain.
    """
    if rcode(further) == "REFUSED":
        return chain
    told = read(further)
    if told is None or outcome(further) == "error":
        return refuse(question, "SERVFAIL")
    reply = Message.parse(chain)
    reply.rcode = told.rcode
    reply.copy_flags(TC, told.flags)
    reply.answer += told.answer
    reply.authority += (record for record in told.authority if record.type == RdataType.SOA)
    return reply.pack()


def reply_to(question: Question, *, recursion: bool, authoritative: bool = True) -> Message:
    """Return a response that has no records yet."""
    reply = Message(question.message.id, question.message.flags | QR, question.message.questions)
    reply.copy_flags(AA | RA, (AA if authoritative else 0) | (RA if recursion else 0))
    extend(reply, question)
    return reply


def render(question: Question, found: Answer, zone: Zone, rng: Rng, ttl_s: int, *, recursion: bool) -> bytes:
    reply = reply_to(question, recursion=recursion)
    if found.outcome is Outcome.NODATA and question.type == "SOA" and question.normal == zone.domain:
        reply.answer.append(soa(zone, ttl_s))
    elif found.outcome is Outcome.ANSWER:
        services = sum(record.type == "SRV" for record in found.records)
        for record in _rotate(found.records, rng):
            # Echo the name in the query's letter case, which resolvers check to detect forged responses.
            owner = question.name if record.name == question.normal else _name(record.name)
            reply.answer.append(resource_record(record, ttl_s, owner, services))
        if found.text:
            text = bytes([len(found.text)]) + found.text.encode("ascii")
            reply.answer.append(ResourceRecord(question.name, RdataType.TXT, ttl_s, text))
        reply.additional[:0] = [resource_record(record, ttl_s, _name(record.name)) for record in found.additional]
    else:
        if found.outcome is Outcome.NXDOMAIN:
            reply.rcode = RCODES.index("NXDOMAIN")
        reply.authority.append(soa(zone, ttl_s))
    return reply.pack()


def extend(reply: Message, question: Question) -> None:
    """Add an OPT record to the response if the query used EDNS (RFC 6891, section 6.1.1)."""
    if question.edns:
        flags = DO_BIT if question.wants_dnssec else 0
        reply.additional.append(ResourceRecord(dns.name.root, RdataType.OPT, flags, b"", MAX_UDP_BYTES))


def refuse(question: Question, code: str) -> bytes:
    """Return an error response with a code such as REFUSED or SERVFAIL."""
    reply = reply_to(question, recursion=False, authoritative=False)
    reply.rcode = RCODES.index(code)
    return reply.pack()


def cut(data: bytes, question: Question) -> bytes:
    """Shrink a response to fit the client's UDP size. Set the TC flag unless only additional records were dropped.
    The question and as many answers as fit are kept, because resolvers that do not retry over TCP depend on them and
    reject a response without its question.
    """
    if len(data) <= question.udp_bytes:
        return data
    reply = read(data) or reply_to(question, recursion=True)
    reply.additional = [record for record in reply.additional if record.type == RdataType.OPT]
    data = reply.pack()
    if reply.answer and len(data) <= question.udp_bytes:
        return data
    reply.flags, reply.authority = reply.flags | TC, []
    records, fits, too_many = reply.answer, 0, len(reply.answer)
    while too_many - fits > 1:
        middle = (fits + too_many) // 2
        reply.answer = records[:middle]
        if len(reply.pack()) <= question.udp_bytes:
            fits = middle
        else:
            too_many = middle
    reply.answer = records[:fits]
    return reply.pack()


def soa(zone: Zone, ttl_s: int) -> ResourceRecord:
    return ResourceRecord(_name(zone.domain), RdataType.SOA, ttl_s, _soa_data(zone.domain, zone.serial, ttl_s))


@lru_cache(4)
def _soa_data(domain: str, serial: int, ttl_s: int) -> SOA:
    server, mailbox = _name(f"ns.dns.{domain}"), _name(f"hostmaster.{domain}")
    return SOA(IN, RdataType.SOA, server, mailbox, serial, 7200, 1800, 86400, ttl_s)


@lru_cache(1024)
def _name(text: str) -> Name:
    return dns.name.from_text(text or ".")


def _rotate(found: Sequence[Record], rng: Rng) -> list[Record]:
    """Rotate records randomly, to spread out clients that use the first one. CNAMEs stay in front."""
    aliases = [record for record in found if record.type == "CNAME"]
    others = [record for record in found if record.type != "CNAME"]
    if len(others) > 1:
        start = rng.randrange(len(others))
        others = others[start:] + others[:start]
    return aliases + others


def resource_record(record: Record, ttl_s: int, owner: Name, services: int = 1) -> ResourceRecord:
    """Convert a Record to a ResourceRecord. `services` is the number of SRV records that share a weight of 100."""
    kind = RdataType[record.type]
    data: Rdata | bytes
    match record.type:
        case "A":
            data = socket.inet_pton(socket.AF_INET, record.value)
        case "AAAA":
            data = socket.inet_pton(socket.AF_INET6, record.value)
        case "CNAME":
            data = CNAME(IN, kind, _name(record.value))
        case "PTR":
            data = PTR(IN, kind, _name(record.value))
        case "SRV":
            data = SRV(IN, kind, 0, max(1, 100 // services), record.port, _name(record.value))
    return ResourceRecord(owner, kind, ttl_s, data)
