"""The `hosts` plugin, which serves /etc/hosts-style entries from its block and from a ConfigMap key."""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence
from typing import Final

from argosy import logs
from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive, path_of
from argosy.control_plane.dns.exchange import Exchange
from argosy.control_plane.dns.plugins.base import Setup
from argosy.control_plane.dns.records import Record, address_record

log = logs.get("dns.hosts")

TTL_S: Final = 3600
OWN_FILE: Final = "/etc/hosts"
"""The plugin's default hosts file, which is treated as empty.
In a CoreDNS pod that file has nothing useful to clients, and the host machine's file is never read.
"""


class Hosts:
    def __init__(self, setup: Setup) -> None:
        self._following = setup.following
        item = setup.only()
        file, *zones = item.arguments or (OWN_FILE,)
        self._zones = arguments.zones(item, zones, setup.zones)
        self._ttl_s = TTL_S
        self._has_reverse = True
        self._fallthrough: arguments.Zones = ()
        self._records: dict[str, dict[Record, None]] = {}
        self._reverse: dict[str, dict[Record, None]] = {}
        text = setup.files.get(path_of(file))
        if text is None and file != OWN_FILE:
            log.warning("hosts: file not found among the ConfigMap's keys", file=file, where=item.where)
        for line in (text or "").removeprefix("\ufeff").splitlines():
            if (words := line.partition("#")[0].split()) and not self._add(words):
                log.warning(
                    "hosts: skipping invalid line, expected an IP address and host names", file=file, line=line
                )
        for option in item.options:
            self._take(option)

    def _take(self, option: Directive) -> None:
        match option.words:
            case ("ttl", word):
                self._ttl_s = arguments.number(option, word, 1, 65_535)
            case ("no_reverse",):
                self._has_reverse = False
            case ("fallthrough", *words):
                self._fallthrough = arguments.zones(option, words)
            case ("reload", word):
                arguments.seconds(option, word)  # Only validated, because changes apply immediately.
            case words if not self._add(words):
                raise option.error(
                    "expected an IP address and host names, or one of: ttl, no_reverse, reload, fallthrough"
                )

    def _add(self, words: Sequence[str]) -> bool:
        try:
            ip = str(ipaddress.ip_address(words[0].partition("%")[0]))
            found = [names.checked(word) for word in words[1:]]
        except ValueError:
            return False
        for name in found:
            if names.within(name, self._zones):
                self._records.setdefault(name, {})[address_record(name, ip)] = None
                if not name.startswith("*"):
                    self._reverse.setdefault(names.reverse(ip), {})[Record(names.reverse(ip), "PTR", name)] = None
        return bool(found)

    async def __call__(self, exchange: Exchange, question: wire.Question) -> bytes:
        name = question.normal
        if question.type == "PTR":
            found = list(self._reverse.get(name, ())) if self._has_reverse else []
            if not found:
                return await self._following(exchange, question)
        else:
            known = self._records.get(name) or self._records.get("*." + name.partition(".")[2])
            if not names.within(name, self._zones) or (not known and names.within(name, self._fallthrough)):
                return await self._following(exchange, question)
            if not known:
                return wire.refuse(question, "SERVFAIL")  # As in CoreDNS, since NXDOMAIN would need a zone's SOA.
            found = [record for record in known if record.type == question.type]
        exchange.plugin = "hosts"
        reply = wire.reply_to(question, recursion=exchange.recursion)
        reply.answer = [wire.resource_record(record, self._ttl_s, question.name) for record in found]
        return reply.pack()
