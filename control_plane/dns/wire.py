"""Parse DNS queries and build responses in wire format, using dnspython.

A malformed query gets FORMERR if its header can be read, and no response otherwise. Responses pass through the
plugins as bytes, so an upstream response stays untouched unless a plugin needs to change it.
"""

import socket
import string
from collections.abc import Callable, Sequence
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
from dns.rdtypes.ANY.NS import NS
from dns.rdtypes.ANY.PTR import PTR
from dns.rdtypes.ANY.SOA import SOA
from dns.rdtypes.IN.SRV import SRV

from argosy.control_plane.dns import names
from argosy.control_plane.dns.message import (
    FLAG_AA,
    FLAG_CD,
    FLAG_QR,
    FLAG_RA,
    FLAG_RD,
    FLAG_TC,
    PARSE_ERRORS,
    ROOT,
    Labels,
    Message,
    QuestionEntry,
    ResourceRecord,
)
from argosy.control_plane.dns.records import Record
from argosy.control_plane.dns.zone import ClusterZone, LookupOutcome, LookupResult

DEFAULT_TTL_S: Final = 5
DNS_VERSION_TTL_S: Final = 28_800
MAX_SOA_TTL_S: Final = 300
NON_EDNS_UDP_BYTES: Final = 512
MAX_UDP_BYTES: Final = 1232
"""The largest UDP response. One larger than this, or than the client's EDNS size (RFC 6891), is truncated so that the
client retries over TCP.
"""
DNSSEC_OK_BIT: Final = 0x8000
"""The DNSSEC OK bit, within the TTL field of an OPT record."""
_BADVERS: Final = 1 << 24
"""The upper bits of the response code 16, within the TTL field of an OPT record (RFC 6891, section 6.1.3)."""
MAX_TCP_BYTES: Final = 0xFFFF
RCODES: Final = (
    *("NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET", "NXRRSET"),
    *("NOTAUTH", "NOTZONE", *(f"RCODE{number}" for number in range(11, 16))),
)
"""The response code names, indexed by the four-bit number in the header."""
_PLAIN_CHARACTERS: Final = f"{string.ascii_letters}{string.digits}-_".encode()

Chooser = Callable[[int], int]
"""Returns a random number below its argument."""


class Question:
    """A parsed DNS query: the name and record type that it asks for, and its EDNS options."""

    def __init__(self, message: Message, data: bytes) -> None:
        self.message = message
        self.data = data
        query = message.questions[0]
        self.name = query.name
        """The queried name, in the letter case that the client used."""
        self.normalized_name = names.normalize_name(name_to_text(query.name))
        self.type = type_name(query.type)
        self.class_ = "IN" if query.class_ == IN else dns.rdataclass.RdataClass.to_text(query.class_)
        self.max_udp_bytes = NON_EDNS_UDP_BYTES
        self.uses_edns = False
        """True if the query uses EDNS, in which case the response does too."""
        self.wants_dnssec = False
        """The query's DO bit (RFC 3225)."""
        self.edns_version = 0
        for extra in message.additional:
            if extra.type == RdataType.OPT:
                self.edns_version = extra.ttl >> 16 & 0xFF
                self.uses_edns = True
                self.wants_dnssec = bool(extra.ttl & DNSSEC_OK_BIT)
                self.max_udp_bytes = max(NON_EDNS_UDP_BYTES, min(MAX_UDP_BYTES, extra.class_))

    def with_name_and_type(self, name: str, kind: str) -> Question:
        """Return a copy of this DNS query that asks for `name` and the record type `kind`, such as `A`, instead."""
        query = QuestionEntry(_name(name).labels, dns.rdatatype.from_text(kind), self.message.questions[0].class_)
        message = replace(self.message, questions=[query], answer=[], authority=[])
        return Question(message, message.to_wire())


def name_to_text(name: Labels) -> str:
    """Return a name as text. dnspython is asked only if a character needs escaping, because it is slow."""
    is_plain = name != ROOT and not b"".join(name).translate(None, _PLAIN_CHARACTERS)
    return b".".join(name).decode() if is_plain else Name(name).to_text()


@lru_cache(64)
def type_name(number: int) -> str:
    """Return the mnemonic of a DNS record type number, such as `AAAA` for 28."""
    return RdataType.to_text(number)


def is_record_type(name: str) -> bool:
    """Return whether `name` is a record type, such as AAAA."""
    return name.replace("-", "_") in RdataType.__members__


def response_code(message: bytes) -> str:
    """Return the name of the response code, such as NXDOMAIN, of a DNS message in wire format."""
    return RCODES[message[3] & 15]


def is_truncated(message: bytes) -> bool:
    """Return whether a DNS message in wire format has its TC (truncated) flag set."""
    return bool(message[2] & 2)


def answer_count(message: bytes) -> int:
    """Return the number of answer records that the header of a wire-format DNS message declares."""
    return int.from_bytes(message[6:8], "big")


def classify_response(message: bytes) -> str:
    """Classify a response as CoreDNS does: `success`, `denial` or `error`."""
    if (code := response_code(message)) not in ("NOERROR", "NXDOMAIN"):
        return "error"
    return "success" if code == "NOERROR" and answer_count(message) else "denial"


def try_parse_message(data: bytes) -> Message | None:
    """Parse a DNS message in wire format, or return None if it is malformed."""
    try:
        return Message.parse(data)
    except PARSE_ERRORS:
        return None


def parse_query(data: bytes) -> Question | bytes:
    """Parse a query. If it is invalid, return the error response instead, or empty bytes to send nothing."""
    message = try_parse_message(data)
    if message is None:
        return b"" if len(data) < 12 or data[2] & 0x80 else _header(data, "FORMERR")
    if message.flags & FLAG_QR:
        return b""
    if message.opcode != 0:
        return _header(data, "NOTIMP")
    if len(message.questions) != 1:
        return _header(data, "FORMERR")
    question = Question(message, data)
    if question.edns_version:
        reply = empty_response(question, recursion=False, authoritative=False)
        reply.additional = [ResourceRecord(ROOT, RdataType.OPT, _BADVERS, b"", MAX_UDP_BYTES)]
        return reply.to_wire()
    return question


def _header(data: bytes, code: str) -> bytes:
    return Message(int.from_bytes(data[:2], "big"), FLAG_QR | data[2] << 8 & FLAG_RD | RCODES.index(code)).to_wire()


def append_cname_target(chain: bytes, target_response: bytes) -> bytes:
    """Append the answers of `target_response`, the response for a CNAME's target, to the response `chain`.

    As in CoreDNS, a failed lookup of the target leaves the chain and its response code unchanged.
    """
    target_reply = try_parse_message(target_response)
    if target_reply is None:
        return chain
    reply = Message.parse(chain)
    reply.copy_flags(FLAG_TC, target_reply.flags)
    reply.answer += target_reply.answer
    return reply.to_wire()


def empty_response(question: Question, *, recursion: bool, authoritative: bool = True) -> Message:
    """Return a response that has no records yet."""
    # The query's other flags are not echoed. Its AD bit would claim that the answer was validated.
    query = question.message
    flags = query.flags & (FLAG_RD | FLAG_CD) | FLAG_QR | FLAG_AA * authoritative | FLAG_RA * recursion
    reply = Message(query.id, flags, query.questions, [], [], [])
    add_opt_record(reply, question)
    return reply


def render_response(
    question: Question,
    found: LookupResult,
    zone: ClusterZone,
    choose: Chooser,
    ttl_s: int,
    *,
    apex: str,
    recursion: bool,
) -> bytes:
    """Encode the result of a lookup in the cluster's zone as a wire-format DNS response to `question`.

    `apex` is the zone that matched the name: the cluster domain or a reverse zone. `recursion` says whether the
    response advertises that recursion is available.
    """
    reply = empty_response(question, recursion=recursion)
    if found.outcome is LookupOutcome.NODATA and question.type == "SOA" and question.normalized_name == zone.domain:
        reply.answer.append(soa_record(apex, zone.serial, ttl_s))
    elif found.outcome is LookupOutcome.ANSWER:
        services = sum(record.type == "SRV" for record in found.records) if question.type == "SRV" else 0
        for record in _rotate(found.records, choose):
            # Echo the name in the query's letter case, which resolvers check to detect forged responses.
            owner = question.name if record.name == question.normalized_name else _name(record.name).labels
            reply.answer.append(to_resource_record(record, ttl_s, owner, services))
        if found.text:
            text = bytes([len(found.text)]) + found.text.encode("ascii")
            reply.answer.append(ResourceRecord(question.name, RdataType.TXT, DNS_VERSION_TTL_S, text))
        reply.additional[:0] = [
            to_resource_record(record, ttl_s, _name(record.name).labels) for record in found.additional
        ]
    else:
        if found.outcome is LookupOutcome.NXDOMAIN:
            reply.rcode = RCODES.index("NXDOMAIN")
        reply.authority.append(soa_record(apex, zone.serial, ttl_s))
    return reply.to_wire()


def add_opt_record(reply: Message, question: Question) -> None:
    """Add an OPT record to the response if the query used EDNS (RFC 6891, section 6.1.1)."""
    if question.uses_edns:
        flags = DNSSEC_OK_BIT if question.wants_dnssec else 0
        reply.additional.append(ResourceRecord(ROOT, RdataType.OPT, flags, b"", MAX_UDP_BYTES))


def error_response(question: Question, code: str) -> bytes:
    """Return an error response with a code such as REFUSED or SERVFAIL."""
    reply = empty_response(question, recursion=False, authoritative=False)
    reply.rcode = RCODES.index(code)
    return reply.to_wire()


def truncate(data: bytes, question: Question, max_bytes: int) -> bytes:
    """Shrink a response to fit its transport. Set the TC flag unless only additional records were dropped.

    The question and as many answers as fit are kept, because resolvers that do not retry over TCP depend on them and
    reject a response without its question.
    """
    if len(data) <= max_bytes:
        return data
    reply = try_parse_message(data) or empty_response(question, recursion=True)
    reply.additional = [record for record in reply.additional if record.type == RdataType.OPT]
    data = reply.to_wire()
    if reply.answer and len(data) <= max_bytes:
        return data
    reply.flags, reply.authority = reply.flags | FLAG_TC, []
    records, fits, too_many = reply.answer, 0, len(reply.answer)
    while too_many - fits > 1:
        middle = (fits + too_many) // 2
        reply.answer = records[:middle]
        if len(reply.to_wire()) <= max_bytes:
            fits = middle
        else:
            too_many = middle
    reply.answer = records[:fits]
    return reply.to_wire()


def soa_record(apex: str, serial: int, ttl_s: int) -> ResourceRecord:
    """Build the SOA record of the cluster domain or of a reverse zone."""
    return ResourceRecord(
        _name(apex).labels, RdataType.SOA, min(ttl_s, MAX_SOA_TTL_S), _soa_data(apex, serial, ttl_s)
    )


@lru_cache(4)
def _soa_data(domain: str, serial: int, ttl_s: int) -> bytes:
    """Return an SOA record's data, which is left uncompressed so that it is encoded only once."""
    server, mailbox = _name(f"ns.dns.{domain}"), _name(f"hostmaster.{domain}")
    return SOA(IN, RdataType.SOA, server, mailbox, serial, 7200, 1800, 86400, ttl_s).to_wire() or b""


@lru_cache(1024)
def _name(text: str) -> Name:
    return dns.name.from_text(text or ".")


def _rotate(found: Sequence[Record], choose: Chooser) -> Sequence[Record]:
    """Rotate records randomly, to spread out clients that use the first one. CNAMEs stay in front."""
    if len(found) < 2:
        return found
    aliases = [record for record in found if record.type == "CNAME"]
    others = [record for record in found if record.type != "CNAME"]
    if len(others) > 1:
        start = choose(len(others))
        others = others[start:] + others[:start]
    return aliases + others


def to_resource_record(record: Record, ttl_s: int, owner: Labels, services: int = 1) -> ResourceRecord:
    """Convert a cluster DNS record to a message's ResourceRecord whose name is `owner`.

    `services` is the number of SRV records in the answer, among which a total weight of 100 is divided.
    """
    kind = RdataType[record.type]
    data: Rdata | bytes
    match record.type:
        case "A":
            data = socket.inet_pton(socket.AF_INET, record.value)
        case "AAAA":
            data = socket.inet_pton(socket.AF_INET6, record.value)
        case "CNAME":
            data = CNAME(IN, kind, _name(record.value))
        case "NS":
            data = NS(IN, kind, _name(record.value))
        case "PTR":
            data = PTR(IN, kind, _name(record.value))
        case "SRV":
            data = SRV(IN, kind, 0, max(1, 100 // services), record.port, _name(record.value))
    return ResourceRecord(owner, kind, ttl_s, data)
