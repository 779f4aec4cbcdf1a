"""The `kafka` trigger, which scales on a consumer group's lag."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.autoscaler.event_driven.triggers.kafka_brokers import Access, Brokers
from argosy.control_plane.autoscaler.event_driven.triggers.kafka_lag import LagRules
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import OF_TLS, Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    Goal,
    Reach,
    Reading,
    need_library,
    talking_to,
)

MECHANISMS: Final = {
    "none": "",
    "plaintext": "PLAIN",
    "scram_sha256": "SCRAM-SHA-256",
    "scram_sha512": "SCRAM-SHA-512",
}
IDLE: Final = "allowIdleConsumers"
LAGGING: Final = "limitToPartitionsWithLag"
EVEN: Final = "ensureEvenDistributionOfPartitions"
_NAMES: Final = (
    *("bootstrapServers", "consumerGroup", "topic", "partitionLimitation", "lagThreshold", "activationLagThreshold"),
    *("offsetResetPolicy", "scaleToZeroOnInvalidOffset", "excludePersistentLag", IDLE, LAGGING, EVEN),
    *("tls", "unsafeSsl", "sasl"),
    # Any value is fine for these: versions are negotiated with each broker, and only needed metadata is fetched.
    *("version", "fullMetadata"),
)
_REFUSED: Final = (
    *("awsRegion", "oauthTokenEndpointUri", "oauthExtensions", "scopes"),
    *("keytab", "realm", "kerberosConfig", "kerberosServiceName", "kerberosDisableFAST"),
)


@dataclass(frozen=True)
class KafkaTrigger:
    access: Access
    group: str
    topic: str
    """The topic, or empty for all topics that the group consumes."""
    limitation: Sequence[range]
    """The partitions to include, or empty for all of them."""
    rules: LagRules

    def counts(self, partition: int) -> bool:
        return not self.limitation or any(partition in each for each in self.limitation)

    async def read(self, reach: Reach) -> list[Reading]:
        async with talking_to("Kafka"):
            with contextlib.closing(Brokers(self.access, reach.services)) as brokers:
                partitions = await brokers.partitions(self.group, self.topic, self.counts)
        return [self.rules.reading(partitions, reach.memory)]


def parse(given: Parameters) -> KafkaTrigger:
    access = _access(given)
    given.check_with_secrets(_NAMES, (*OF_TLS, "username", "password"), _REFUSED)
    topic = given.text("topic")
    for name in (LAGGING, EVEN):
        if given.flag(name) and not topic:
            raise given.wrong("topic", f"must be specified when using {name}")
    for name in (IDLE, EVEN):
        if given.flag(name) and given.flag(LAGGING):
            raise given.wrong(name, f"and {LAGGING} cannot be set simultaneously")
    limitation = [_range(given, text) for text in given.items("partitionLimitation")]
    if limitation and not topic:
        given.notes.append(f"{given.where}.metadata.partitionLimitation has no effect without a topic")
    rules = LagRules(
        Goal(given.number("lagThreshold", 10, 1), given.number("activationLagThreshold", 0, 0), given.is_total),
        from_earliest=given.choice("offsetResetPolicy", "latest", "earliest") == "earliest",
        idles_without_offset=given.flag("scaleToZeroOnInvalidOffset"),
        allows_idle_consumers=given.flag(IDLE),
        excludes_persistent=given.flag("excludePersistentLag"),
        limits_to_lagging=given.flag(LAGGING),
        is_even=given.flag(EVEN),
    )
    trigger = KafkaTrigger(access, given.require("consumerGroup"), topic, limitation if topic else (), rules)
    need_library("aiokafka", given.where)
    return trigger


def _access(given: Parameters) -> Access:
    mechanism = MECHANISMS[given.choice("sasl", *MECHANISMS)]
    bootstrap = [given.address("bootstrapServers", text, 9092) for text in given.items("bootstrapServers")]
    if not bootstrap:
        raise given.wrong("bootstrapServers", "is required")
    tls = given.tls() if given.choice("tls", "disable", "enable") == "enable" else None
    if not given.text("tls") and given.tls().is_given:
        raise given.unused_tls("set tls to enable")
    if not mechanism:
        if given.found.auth.get("password") and not given.text("sasl"):
            raise given.wrong("sasl", "is required, as the authentication has a password")
        return Access(bootstrap, tls)
    given.secret("password")
    return Access(bootstrap, tls, mechanism, given.secret("username"), given.found.auth["password"])


def _range(given: Parameters, text: str) -> range:
    found = re.fullmatch(r"(\d{1,10})(?:\s*-\s*(\d{1,10}))?", text)
    if found is None:
        raise given.wrong("partitionLimitation", "must be numbers and ranges, such as 1,2,10-20")
    return range(int(found[1]), int(found[2] or found[1]) + 1)
