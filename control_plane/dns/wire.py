"""A question's bytes to an answer's bytes, by dnslib. No I/O.

What is malformed gets FORMERR where its id can be read and nothing otherwise. Answers pass the plug-ins as bytes, so
that another resolver's stays as it is unless somebody has to change it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from dnslib import (
    AAAA,
    CLASS,
    CNAME,
    EDNS0,
    PTR,
    QTYPE,
    RCODE,
    RR,
    SOA,
    SRV,
    TXT,
    A,
    DNSError,
    DNSHeader,
    DNSLabelError,
    DNSQuestion,
    DNSRecord,
)

from argosy.control_plane.dns import names
from argosy.control_plane.dns.records import Record
from argosy.control_plane.dns.zone import Answer, Outcome, Zone
from argosy.host import Rng

TTL_S: Final = 5
PLAIN_UDP_BYTES: Final = 512
MAX_UDP_BYTES: Final = 1232
"""Answers larger than a client says it takes (EDNS, RFC 6891) are cut and asked again over TCP."""
DO_BIT: Final = 0x8000
"""Of what is the TTL in other records."""
RCODES: Final = (
    *("NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET", "NXRRSET"),
    *("NOTAUTH", "NOTZONE", *(f"RCODE{number}" for number in range(11, 16))),
)
"""By number; a message's header has four bits for it."""
UNREADABLE: Final = (DNSError, DNSLabelError, ValueError, LookupError, TypeError)
"""What dnslib raises for bytes and texts that are no records."""


class Question:
    """One parsed query."""

    def __init__(self, message: DNSRecord, data: bytes) -> None:
        self.message = message
        self.data = data
        self.name = str(message.q.qname)
        self.normal = names.normal(self.name)
        self.type = type_name(message.q.qtype)
        self.class_ = str(CLASS.get(message.q.qclass))
        self.udp_bytes = PLAIN_UDP_BYTES
        self.edns = False
        """The client speaks EDNS, and is answered in it."""
        self.wants_dnssec = False
        """Its DO bit (RFC 3225)."""
        for extra in message.ar:
            if extra.rtype == QTYPE.OPT:
                self.edns = True
                self.wants_dnssec = bool(extra.ttl & DO_BIT)
                self.udp_bytes = max(PLAIN_UDP_BYTES, min(MAX_UDP_BYTES, int(extra.rclass)))

    def about(self, name: str, kind: str) -> Question:
        """The same but for name and type."""
        number = self.message.q.qtype if kind == self.type else QTYPE.reverse[kind]
        asked = DNSQuestion(name, number, self.message.q.qclass)
        message = DNSRecord(
            DNSHeader(self.message.header.id, self.message.header.bitmap), q=asked, ar=self.message.ar
        )
        return Question(message, pack(message))


def type_name(number: int) -> str:
    return str(QTYPE.get(number))


def rcode(message: bytes) -> str:
    return RCODES[message[3] & 15]


def is_truncated(message: bytes) -> bool:
    return bool(message[2] & 2)


def answer_count(message: bytes) -> int:
    return int.from_bytes(message[6:8], "big")


def outcome(message: bytes) -> str:
    """`success`, `denial` or `error`, as CoreDNS tells answers apart."""
    if rcode(message) not in ("NOERROR", "NXDOMAIN"):
        return "error"
    return "success" if rcode(message) == "NOERROR" and answer_count(message) else "denial"


def read(data: bytes) -> DNSRecord | None:
    try:
        return DNSRecord.parse(data)
    except UNREADABLE:
        return None


def parse(data: bytes) -> Question | bytes:
    """The question, or the bytes to answer at once (empty: say nothing)."""
    message = read(data)
    if message is None:
        return b"" if len(data) < 12 or data[2] & 0x80 else _header(data, RCODE.FORMERR)
    if message.header.qr:
        return b""
    if message.header.opcode != 0:
        return _header(data, RCODE.NOTIMP)
    if len(message.questions) != 1:
        return _header(data, RCODE.FORMERR)
    return Question(message, data)


def _header(data: bytes, code: int) -> bytes:
    number = int.from_bytes(data[:2], "big")
    header = DNSHeader(id=number, qr=1, rd=data[2] & 1, rcode=code)
    return bytes(DNSRecord(header).pack())


def complete(question: Question, chain: bytes, further: bytes) -> bytes:
    """An answer that ends in a CNAME, and after it the answer about that one's name, with its response code. Where
    nobody may be asked for that, the CNAME is all."""
    if rcode(further) == "REFUSED":
        return chain
    told = read(further)
    if told is None or outcome(further) == "error":
        return refuse(question, "SERVFAIL")
    reply = DNSRecord.parse(chain)
    reply.header.rcode, reply.header.tc = told.header.rcode, told.header.tc
    reply.add_answer(*told.rr)
    reply.add_auth(*(record for record in told.auth if record.rtype == QTYPE.SOA))
    return pack(reply)


def reply_to(question: Question, *, recursion: bool) -> DNSRecord:
    """Of the authority, without records so far."""
    reply = question.message.reply(ra=int(recursion), aa=1)
    extend(reply, question)
    return reply


def render(question: Question, found: Answer, zone: Zone, rng: Rng, ttl_s: int, *, recursion: bool) -> bytes:
    reply = reply_to(question, recursion=recursion)
    if found.outcome is Outcome.NODATA and question.type == "SOA" and question.normal == zone.domain:
        reply.add_answer(soa(zone, ttl_s))
    elif found.outcome is Outcome.ANSWER:
        services = sum(record.type == "SRV" for record in found.records)
        for record in _rotate(found.records, rng):
            # The name is given back in the case it was asked in: resolvers use that against forgery.
            owner = question.name if record.name == question.normal else record.name
            reply.add_answer(resource_record(record, ttl_s, owner, services))
        if found.text:
            reply.add_answer(RR(question.name, QTYPE.TXT, ttl=ttl_s, rdata=TXT(found.text)))
        reply.ar[:0] = [resource_record(record, ttl_s, record.name) for record in found.additional]
    else:
        if found.outcome is Outcome.NXDOMAIN:
            reply.header.rcode = RCODE.NXDOMAIN
        reply.add_auth(soa(zone, ttl_s))
    return pack(reply)


def extend(reply: DNSRecord, question: Question) -> None:
    """EDNS is answered by EDNS (RFC 6891, section 6.1.1)."""
    if question.edns:
        reply.add_ar(EDNS0(udp_len=MAX_UDP_BYTES, flags="do" if question.wants_dnssec else ""))


def refuse(question: Question, code: str) -> bytes:
    """`code` as REFUSED or SERVFAIL."""
    reply = question.message.reply(ra=0, aa=0)
    reply.header.rcode = getattr(RCODE, code)
    extend(reply, question)
    return pack(reply)


def pack(reply: DNSRecord) -> bytes:
    return bytes(reply.pack())


def cut(data: bytes, question: Question) -> bytes:
    """An answer that fits a datagram; one that does not fit as a whole is marked truncated.

    The question and as many records as there is room for stay: resolvers that do not ask again over TCP live on them,
    and take no answer without its question.
    """
    if len(data) <= question.udp_bytes:
        return data
    reply = read(data) or question.message.reply()
    reply.ar = [record for record in reply.ar if record.rtype == QTYPE.OPT]
    data = pack(reply)
    if reply.rr and len(data) <= question.udp_bytes:
        return data
    reply.header.tc, reply.auth = 1, []
    records, fits, too_many = reply.rr, 0, len(reply.rr)
    while too_many - fits > 1:
        middle = (fits + too_many) // 2
        reply.rr = records[:middle]
        if len(pack(reply)) <= question.udp_bytes:
            fits = middle
        else:
            too_many = middle
    reply.rr = records[:fits]
    return pack(reply)


def soa(zone: Zone, ttl_s: int) -> RR:
    times = (zone.serial, 7200, 1800, 86400, ttl_s)
    rdata = SOA(f"ns.dns.{zone.domain}", f"hostmaster.{zone.domain}", times)
    return RR(zone.domain, QTYPE.SOA, ttl=ttl_s, rdata=rdata)


def _rotate(found: Sequence[Record], rng: Rng) -> list[Record]:
    """Addresses start at a random one, so that clients which take the first spread; a CNAME stays in front."""
    aliases = [record for record in found if record.type == "CNAME"]
    others = [record for record in found if record.type != "CNAME"]
    if len(others) > 1:
        start = rng.randrange(len(others))
        others = others[start:] + others[:start]
    return aliases + others


def resource_record(record: Record, ttl_s: int, owner: str, services: int = 1) -> RR:
    """`services` SRV records share a weight of 100."""
    match record.type:
        case "A":
            rdata, kind = A(record.value), QTYPE.A
        case "AAAA":
            rdata, kind = AAAA(record.value), QTYPE.AAAA
        case "CNAME":
            rdata, kind = CNAME(record.value), QTYPE.CNAME
        case "PTR":
            rdata, kind = PTR(record.value), QTYPE.PTR
        case "SRV":
            rdata, kind = SRV(0, max(1, 100 // services), record.port, record.value), QTYPE.SRV
    return RR(owner, kind, ttl=ttl_s, rdata=rdata)
