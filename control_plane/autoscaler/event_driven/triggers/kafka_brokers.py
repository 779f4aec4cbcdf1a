"""Asks Kafka's brokers where partitions end, and how far a group has read them.

With aiokafka's connections and messages, not its clients: brokers name each other by the cluster's names, which only
`ServiceLookup` can resolve here.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from argosy.control_plane.autoscaler.event_driven.triggers.kafka_lag import Partition
from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls, context_of
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import TIMEOUT_S, TriggerFailure
from argosy.service_lookup import NoEndpoint, ServiceLookup
from argosy.wire.http import reason

Address = tuple[str, int]
_LATEST: Final = -1
"""As a timestamp of ListOffsets."""


@dataclass(frozen=True)
class Access:
    bootstrap: Sequence[Address]
    tls: Tls | None = None
    mechanism: str = ""
    """Of SASL."""
    user: str = ""
    password: str = field(default="", repr=False)


class Brokers:
    """The connections of one question. Methods raise TriggerFailure, NoEndpoint, and what aiokafka does."""

    def __init__(self, access: Access, services: ServiceLookup) -> None:
        self._access = access
        self._services = services
        self._connections: dict[Address, Any] = {}
        # What it logs is raised too, and stands in the object's status.
        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()

    async def partitions(self, group: str, topic: str, counts: Callable[[int], bool]) -> list[Partition]:
        """Those of the topic whose numbers count; without a topic, of all that the group has offsets in."""
        from aiokafka.protocol.commit import OffsetFetchRequest
        from aiokafka.protocol.coordination import FindCoordinatorRequest

        first = await self._bootstrap()
        found = await first.send(FindCoordinatorRequest(group, 0))
        _check(found.error_code, f"the group {group}")
        coordinator = await self._connect((found.host, found.port))
        if topic:
            topics = [topic]
        else:
            known = await coordinator.send(OffsetFetchRequest(group, None))
            _check(known.error_code, f"the group {group}")
            topics = [name for name, _ in known.topics]
        ends = await self._ends(first, topics, counts) if topics else {}
        answer = await coordinator.send(OffsetFetchRequest(group, [(name, list(ends[name])) for name in ends]))
        _check(getattr(answer, "error_code", 0), f"the group {group}")
        result = []
        for name, partitions in answer.topics:
            for number, offset, _, code in partitions:
                _check(code, f"the group {group} in {name}/{number}")
                result.append(Partition(name, number, offset, ends[name][number]))
        return result

    async def _ends(self, first: Any, topics: list[str], counts: Callable[[int], bool]) -> dict[str, dict[int, int]]:
        """By topic and partition; each one's leader knows it."""
        from aiokafka.protocol.metadata import MetadataRequest
        from aiokafka.protocol.offset import OffsetRequest

        metadata = await first.send(MetadataRequest(topics, allow_auto_topic_creation=False))
        brokers = {number: (host, port) for number, host, port, *_ in metadata.brokers}
        led: dict[Address, dict[str, list[tuple[int, int]]]] = {}
        for code, name, *_, partitions in metadata.topics:
            _check(code, f"the topic {name}")
            leaders = {number: leader for _, number, leader, *_ in partitions if counts(number)}
            if not leaders:
                raise TriggerFailure(f"the topic {name} has no partition of partitionLimitation")
            for number, leader in leaders.items():
                if leader not in brokers:
                    raise TriggerFailure(f"the partition {name}/{number} has no leader")
                led.setdefault(brokers[leader], {}).setdefault(name, []).append((number, _LATEST))
        ends: dict[str, dict[int, int]] = {}
        for address, wanted in led.items():
            answer = await (await self._connect(address)).send(OffsetRequest(-1, 0, list(wanted.items())))
            for name, partitions in answer.topics:
                for number, code, _, offset, *_ in partitions:
                    _check(code, f"the partition {name}/{number}")
                    ends.setdefault(name, {})[number] = offset
        return ends

    async def _bootstrap(self) -> Any:
        """The first that answers, each within its share of the time."""
        *others, last = self._access.bootstrap
        for address in others:
            try:
                async with asyncio.timeout(TIMEOUT_S / (len(others) + 2)):
                    return await self._connect(address)
            except (TriggerFailure, NoEndpoint, TimeoutError):
                continue
        return await self._connect(last)

    async def _connect(self, address: Address) -> Any:
        from aiokafka.conn import create_conn
        from aiokafka.errors import KafkaError

        if address not in self._connections:
            access, tls = self._access, self._access.tls
            try:
                self._connections[address] = await create_conn(
                    *self._services.resolve(*address),
                    client_id="argosy-autoscaler",
                    security_protocol=("SASL_" if access.mechanism else "") + ("SSL" if tls else "PLAINTEXT"),
                    ssl_context=context_of(tls, address[0]) if tls else None,
                    sasl_mechanism=access.mechanism or None,
                    sasl_plain_username=access.user,
                    sasl_plain_password=access.password,
                )
            except (KafkaError, OSError) as error:
                raise TriggerFailure(f"the broker {address[0]}:{address[1]}: {reason(error)}") from None
        return self._connections[address]


def _check(code: int, subject: str) -> None:
    from aiokafka.errors import for_code

    if code:
        raise TriggerFailure(f"{subject}: {for_code(code).__name__}")
