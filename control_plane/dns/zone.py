"""The in-memory index of the cluster's DNS records, which is updated incrementally and answers queries.

A name exists if it has records or is one of the levels above a Service or pod. An existing name without
records of the queried type is NODATA, and any other name is NXDOMAIN. Both responses carry the zone's SOA, so that
resolvers can cache them (RFC 2308). Upstream: CoreDNS `plugin/kubernetes` and `plugin/backend_lookup.go`.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Final

from argosy.control_plane.dns import names
from argosy.control_plane.dns.records import Record, address_record

MAX_CNAME_DEPTH: Final = 8
DNS_SERVICE: Final = "kube-dns.kube-system.svc"
ADDRESS_TYPES: Final = ("A", "AAAA")
REVERSE_ZONES: Final = ("in-addr.arpa", "ip6.arpa")
DNS_SPEC_VERSION: Final = "1.1.0"
"""The version of the Kubernetes DNS specification, served as the TXT record of `dns-version.DOMAIN`."""


class LookupOutcome(Enum):
    """Whether a DNS lookup found records, found a name without such records, found no name, or was outside the
    zone.
    """

    ANSWER = "answer"
    NODATA = "no data"
    NXDOMAIN = "no such name"
    OUT_OF_ZONE = "not ours"


@dataclass(frozen=True, slots=True)
class LookupResult:
    """The outcome of a lookup in the cluster's DNS zone, and the records that it found."""

    outcome: LookupOutcome
    records: Sequence[Record] = ()
    additional: Sequence[Record] = ()
    """The address records of the SRV targets."""
    text: str = ""
    """A TXT record's content."""
    external_target: str = ""
    """The external name that the last CNAME points to, whose records must be looked up to complete the answer."""


NODATA: Final = LookupResult(LookupOutcome.NODATA)
NXDOMAIN: Final = LookupResult(LookupOutcome.NXDOMAIN)


@dataclass
class _Entry:
    records: dict[Record, int] = field(default_factory=dict)
    """The records, each with the number of owners that added it."""
    below: int = 0
    """The number of records whose name has this name as a proper suffix."""


class ClusterZone:
    """The in-memory DNS zone that holds the records of the cluster domain."""

    def __init__(self, domain: str, namespace_exists: Callable[[str], bool] = lambda _: True) -> None:
        """Create an empty zone. Pod names resolve only in namespaces for which `namespace_exists` is true."""
        self.domain = names.normalize_name(domain)
        self._server_name = f"{DNS_SERVICE}.{self.domain}"
        self._namespace_exists = namespace_exists
        self._entries: dict[str, _Entry] = {}
        self._owned: dict[str, tuple[Record, ...]] = {}
        for name in ("svc", "pod"):
            self._entry(f"{name}.{self.domain}", 1)
        self.serial = 1

    def __len__(self) -> int:
        return sum(len(entry.records) for entry in self._entries.values())

    def set_records(self, owner: str, records: Iterable[Record]) -> bool:
        """Replace the records of `owner` (a Service's `namespace/name`), and return whether they changed."""
        new = tuple(records)
        old = self._owned.get(owner, ())
        if new == old:
            return False
        for record in new:
            self._add(record)
        for record in old:
            self._remove(record)
        if new:
            self._owned[owner] = new
        else:
            self._owned.pop(owner, None)
        self.serial = (self.serial + 1) & 0xFFFFFFFF
        return True

    def is_in_domain(self, name: str) -> bool:
        """Return whether `name` is the cluster domain or a name under it."""
        return name == self.domain or name.endswith("." + self.domain)

    def lookup(self, name: str, kind: str) -> LookupResult:
        """Look up the records of type `kind`, such as `A`, for a DNS name in the cluster's zone.

        The result holds the records, or says that the name has none of this type, does not exist, or is outside the
        zone.
        """
        name = names.normalize_name(name)
        if not self.is_in_domain(name):
            entry = self._entries.get(name)
            if entry is None or not name.endswith(REVERSE_ZONES):
                return LookupResult(LookupOutcome.OUT_OF_ZONE)
            return self._choose(entry, kind)
        labels = name.removesuffix(self.domain).split(".")[:-1]
        server = self._server_name
        match labels:
            case [] if kind == "NS":
                return LookupResult(LookupOutcome.ANSWER, [Record(name, "NS", server)], self.address_records(server))
            case []:
                return NODATA
            case ["dns-version"] if kind == "TXT":
                return LookupResult(LookupOutcome.ANSWER, text=DNS_SPEC_VERSION)
            case ["ns", "dns"]:
                return _answer_as(name, kind, self.address_records(server))
            case [port, protocol, service, namespace, "svc"]:
                srv_name = f"_{port.removeprefix('_')}._{protocol.removeprefix('_')}.{service}.{namespace}.svc"
                return self._look_up_port(name, f"{srv_name}.{self.domain}", kind)
        entry = self._entries.get(name)
        if entry is not None and (entry.records or len(labels) < 3):
            return self._choose(entry, kind)
        return self._pod(name, labels, kind)

    def _look_up_port(self, name: str, srv_name: str, kind: str) -> LookupResult:
        """Answer a query of type `kind` for a Service's named port, whose SRV records are indexed under `srv_name`.

        An A or AAAA query for such a name returns the addresses of the SRV records' targets.
        """
        entry = self._entries.get(srv_name)
        if entry is None:
            return NXDOMAIN
        found = self._choose(entry, "SRV")
        answer = _answer_as(name, kind, [*found.records, *found.additional])
        return replace(answer, additional=found.additional) if kind == "SRV" else answer

    def _choose(self, entry: _Entry, kind: str) -> LookupResult:
        records = [record for record in entry.records if record.type == kind]
        if not records:
            aliases = [record for record in entry.records if record.type == "CNAME" and kind in ADDRESS_TYPES]
            return self._follow_cnames(aliases, kind) if aliases else NODATA
        additional: dict[Record, None] = {}
        for record in records:
            if record.type == "SRV":
                additional.update(dict.fromkeys(self.address_records(record.value)))
        return LookupResult(LookupOutcome.ANSWER, records, list(additional))

    def _follow_cnames(self, chain: list[Record], kind: str) -> LookupResult:
        """Follow a CNAME chain and return it together with the target's records.

        As in CoreDNS, a chain that dangles, loops or is too long yields NODATA.
        """
        while True:
            target = chain[-1].value
            if not self.is_in_domain(target):
                return LookupResult(LookupOutcome.ANSWER, chain, external_target=target)
            alias = self._alias(target)
            if alias is None:
                found = self.lookup(target, kind)
                records = [*chain, *found.records]
                return LookupResult(LookupOutcome.ANSWER, records, found.additional) if found.records else NODATA
            if alias in chain or len(chain) == MAX_CNAME_DEPTH:
                return NODATA
            chain = [*chain, alias]

    def _alias(self, name: str) -> Record | None:
        entry = self._entries.get(name)
        return next((record for record in entry.records if record.type == "CNAME"), None) if entry else None

    def address_records(self, name: str) -> list[Record]:
        """Return the A and AAAA records of a name in the cluster's zone, or an empty list if the name is unknown."""
        entry = self._entries.get(names.normalize_name(name))
        return [record for record in entry.records if record.type in ADDRESS_TYPES] if entry else []

    def _pod(self, name: str, labels: list[str], kind: str) -> LookupResult:
        if labels[-1] != "pod" or not 2 <= len(labels) <= 5 or not self._namespace_exists(labels[-2]):
            if labels[-1] == "svc" and len(labels) == 2 and self._namespace_exists(labels[0]):
                return NODATA
            return NXDOMAIN
        if len(labels) == 2:
            return NODATA
        ip = names.label_to_ip(labels[-3])
        if not ip:
            return NXDOMAIN
        return _answer_as(name, kind, [address_record(name, ip)])

    def _add(self, record: Record) -> None:
        entry = self._entry(record.name, 0)
        count = entry.records.get(record, 0)
        entry.records[record] = count + 1
        if not count:
            self._suffixes(record.name, 1)

    def _remove(self, record: Record) -> None:
        entry = self._entries.get(record.name)
        if entry is None:
            return
        count = entry.records.get(record, 0)
        if count > 1:
            entry.records[record] = count - 1
        elif count == 1:
            del entry.records[record]
            self._suffixes(record.name, -1)
            self._drop_if_empty(record.name)

    def _entry(self, name: str, below: int) -> _Entry:
        entry = self._entries.get(name)
        if entry is None:
            entry = self._entries[name] = _Entry()
        entry.below += below
        return entry

    def _suffixes(self, name: str, step: int) -> None:
        if not self.is_in_domain(name):
            return
        rest = name
        while True:
            rest = rest.partition(".")[2]
            if len(rest) <= len(self.domain):
                return
            self._entry(rest, step)
            self._drop_if_empty(rest)

    def _drop_if_empty(self, name: str) -> None:
        entry = self._entries.get(name)
        if entry is not None and not entry.records and entry.below <= 0:
            del self._entries[name]


def _answer_as(name: str, kind: str, records: Iterable[Record]) -> LookupResult:
    """Return the records of one type as the answer for `name`, or NODATA if there are none."""
    found = [replace(record, name=name) for record in records if record.type == kind]
    return LookupResult(LookupOutcome.ANSWER if found else LookupOutcome.NODATA, found)
