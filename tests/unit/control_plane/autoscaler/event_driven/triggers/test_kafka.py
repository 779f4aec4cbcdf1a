"""Tests for the kafka trigger against librdkafka's mock cluster, plus a fake broker for TLS, SASL and group
topics.
"""

import asyncio
from collections.abc import Iterator, Sequence
from typing import Any

import confluent_kafka
import pytest
from aiokafka.protocol import admin, commit, coordination, offset
from aiokafka.protocol import metadata as of_cluster

from argosy.control_plane.autoscaler.event_driven.triggers.trigger import InvalidTriggerError, TriggerReadError
from tests.support.scene import real_time, scene
from tests.unit.control_plane.autoscaler.event_driven.triggers.asking import (
    CA,
    SERVER_HOST,
    UNTRUSTED_CA,
    make_trigger,
    read_trigger,
    server_context,
)


@pytest.fixture(scope="module")
def brokers() -> Iterator[str]:
    producer = confluent_kafka.Producer({"test.mock.num.brokers": 3, "log_level": 0})
    for topic, partition, count in (("orders", 0, 9), ("orders", 1, 5), ("orders", 3, 2), ("mails", 0, 4)):
        for _ in range(count):
            producer.produce(topic, b"work", partition=partition)
    assert producer.flush(60) == 0
    addresses = ",".join(f"{each.host}:{each.port}" for each in producer.list_topics(timeout=60).brokers.values())
    consumer = confluent_kafka.Consumer({"bootstrap.servers": addresses, "group.id": "workers", "log_level": 0})
    try:
        offsets = [confluent_kafka.TopicPartition("orders", number, at) for number, at in enumerate((3, 5, 0, 0))]
        consumer.commit(offsets=offsets, asynchronous=False)
        yield addresses
    finally:
        consumer.close()
        producer.close()


@pytest.mark.parametrize(
    ("metadata", "lag"),
    [
        ({"topic": "orders"}, 8),
        ({"topic": "orders", "partitionLimitation": "1, 2-3"}, 2),
        ({"topic": "mails", "offsetResetPolicy": "earliest", "partitionLimitation": "0,1"}, 4),
        ({"topic": "mails", "scaleToZeroOnInvalidOffset": "true"}, 0),
    ],
)
@scene(real_time)
async def test_kafka_trigger_reads_consumer_group_lag(*, brokers: str, metadata: dict[str, str], lag: int) -> None:
    shared = {"bootstrapServers": f"gone.default.svc,{brokers}", "consumerGroup": "workers"}
    assert (await read_trigger("kafka", {**shared, **metadata})).value == lag


async def broker(answers: Sequence[Any], heard: list[bytes]) -> asyncio.Server:
    """Start a fake broker with one canned response per request type, advertising only that response's version."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        versions = admin.ApiVersionResponse_v0(0, [(each.API_KEY, *[each.API_VERSION] * 2) for each in answers])
        by_key = {each.API_KEY: each for each in (versions, *answers)}
        while size := await reader.read(4):
            heard.append(await reader.readexactly(int.from_bytes(size)))
            answer = heard[-1][4:8] + by_key[heard[-1][1]].encode()
            writer.write(len(answer).to_bytes(4) + answer)
        writer.close()

    return await asyncio.start_server(serve, "127.0.0.1", 0, ssl=server_context())


@scene(real_time)
async def test_without_a_topic_lag_sums_all_topics_of_the_group() -> None:
    answers: list[Any] = []
    async with await broker(answers, heard := []) as server:
        port, topics = server.sockets[0].getsockname()[1], ("orders", "mails")
        described = [(0, name, False, [(0, 0, 1, [1], [1])]) for name in topics]
        answers += [
            coordination.FindCoordinatorResponse_v1(0, 0, "", 1, SERVER_HOST, port),
            commit.OffsetFetchResponse_v2([(name, [(0, 4, "", 0)]) for name in topics], 0),
            of_cluster.MetadataResponse_v1([(1, SERVER_HOST, port, None)], 1, described),
            offset.OffsetResponse_v1([(name, [(0, 0, -1, 7)]) for name in topics]),
        ]
        metadata = {"bootstrapServers": f"{SERVER_HOST}:{port}", "consumerGroup": "a", "tls": "enable"}
        assert (await read_trigger("kafka", metadata, {"ca": CA})).value == 6
    assert b"orders" in heard[-1] and b"mails" in heard[-1]


@pytest.mark.parametrize(
    ("sasl", "mechanism", "first"),
    [("plaintext", b"PLAIN", b"\0me\0hush"), ("scram_sha512", b"SCRAM-SHA-512", b"n,,n=me,r=")],
)
@scene(real_time)
async def test_sasl_credentials_are_sent_only_over_verified_tls(*, sasl: str, mechanism: bytes, first: bytes) -> None:
    heard: list[bytes] = []
    answers = [
        admin.SaslHandShakeResponse_v1(0, [mechanism.decode()]),
        admin.SaslAuthenticateResponse_v0(58, "not you", b""),
    ]
    async with await broker(answers, heard) as server:
        metadata = {"bootstrapServers": f"{SERVER_HOST}:{server.sockets[0].getsockname()[1]}", "consumerGroup": "a"}
        auth = {"tls": "enable\n", "sasl": sasl, "username": "me", "password": "hush"}
        with pytest.raises(TriggerReadError, match="certificate verify failed"):
            await read_trigger("kafka", metadata, {**auth, "ca": UNTRUSTED_CA})
        assert not heard
        with pytest.raises(TriggerReadError, match="not you"):
            await read_trigger("kafka", metadata, {**auth, "ca": CA})
    assert heard[1].endswith(mechanism) and first in heard[2]


@pytest.mark.parametrize(
    ("metadata", "auth", "problem"),
    [
        ({"sasl": "gssapi"}, {}, "sasl 'gssapi' is not supported"),
        ({"saslTokenProvider": "aws_msk_iam"}, {}, "saslTokenProvider is not supported"),
        ({"sasl": "plaintext"}, {"username": "a"}, "the parameter password is required"),
        ({"tls": "true"}, {}, "tls 'true' is not supported, only disable, enable"),
        ({"enableTLS": "true"}, {}, "enableTLS is not supported"),
        ({"tls": "disable"}, {"tls": "enable"}, "tls conflicts with the value in the authentication"),
        ({}, {"ca": CA}, "set tls to enable"),
        ({}, {"username": "a", "password": "b"}, "sasl is required"),
        ({"limitToPartitionsWithLag": "true"}, {}, "topic must be specified"),
        ({"topic": "a", "partitionLimitation": "1-"}, {}, "partitionLimitation must be numbers and ranges"),
    ],
)
def test_invalid_kafka_settings_are_rejected(metadata: dict[str, str], auth: dict[str, str], problem: str) -> None:
    with pytest.raises(InvalidTriggerError, match=problem):
        make_trigger("kafka", {"bootstrapServers": "a:9092", "consumerGroup": "a", **metadata}, auth)
