"""Tests for the rabbitmq trigger, against a fake management API and Debian's RabbitMQ."""

import asyncio
import json
import os
from collections.abc import Iterator
from typing import Any

import aiormq
import pytest

from argosy._wire.http import MemoryHttpClient, Request, Response
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import InvalidTriggerError, TriggerReadError
from tests.support.ports import free_ports
from tests.support.scene import real_time, scene
from tests.unit.control_plane.autoscaler.event_driven.triggers.asking import (
    CA,
    CLIENT,
    SERVER_HOST,
    UNTRUSTED_CA,
    make_trigger,
    read_trigger,
    run_server,
    server_directory,
)

HOST = "http://me:p%40ss@rabbit.default:15672"


def queue(messages: int, published: float = 0, delivered: float = 0) -> dict[str, Any]:
    stats = {"publish_details": {"rate": published}, "deliver_get_details": {"rate": delivered}}
    return {"messages": messages, "messages_ready": messages // 2, "message_stats": stats}


@pytest.mark.parametrize(
    ("metadata", "answer", "value", "active"),
    [
        ({}, queue(30), 30, True),
        ({}, {}, 0, False),
        ({"excludeUnacknowledged": "true"}, queue(30), 15, True),
        ({"mode": "MessageRate"}, queue(30), 0, True),
        ({"mode": "DeliverGetRate"}, queue(30, 8, 4), 4, True),
        ({"mode": "PublishedToDeliveredRatio"}, queue(0, 8, 4), 2, True),
        ({"mode": "PublishedToDeliveredRatio"}, queue(0, 8, 0), 1, True),
        ({"mode": "ExpectedQueueConsumptionTime"}, queue(20, 8, 4), 6, True),
        ({"mode": "ExpectedQueueConsumptionTime"}, queue(0, 8, 4), 0, False),
        ({"useRegex": "true", "operation": "avg"}, {"page_count": 1, "items": [queue(3), queue(6)]}, 4, True),
        ({"useRegex": "true", "operation": "max"}, {"page_count": 0, "items": []}, 0, False),
    ],
)
@scene(real_time)
async def test_each_mode_reads_its_value_from_the_management_api(
    *, metadata: dict[str, str], answer: dict[str, Any], value: float, active: bool
) -> None:
    async def serve(request: Request) -> Response:
        assert "/prefix/api/queues/%2F" in request.url and request.headers["Authorization"] == "Basic bWU6cEBzcw=="
        return Response(200, {}, json.dumps(answer).encode())

    http = MemoryHttpClient()
    http.serve("127.0.0.1:15672", serve)
    shared = {
        "host": f"{HOST}/prefix/",
        "queueName": "a",
        "mode": "QueueLength",
        "value": "5",
        "activationValue": "1",
    }
    found = await read_trigger("rabbitmq", {**shared, **metadata}, http=http)
    assert (found.value, found.active) == (value, active)


@pytest.mark.parametrize(
    ("metadata", "auth", "problem"),
    [
        ({"mode": "MessageRate", "value": "1"}, {}, "mode needs the management API"),
        ({"useRegex": "true"}, {}, "useRegex needs the management API"),
        ({"queueLength": "1", "value": "1"}, {}, "queueLength is deprecated"),
        ({"protocol": "http"}, {}, "host must begin with http://"),
        ({"host": "amqps://a?keyfile=/etc/key"}, {}, "has keyfile in its query"),
        ({}, {"tls": "enable"}, "host must begin with amqps://"),
        ({}, {"ca": CA}, "host must begin with amqps://"),
        ({"host": HOST}, {"clientID": "a"}, "the parameter clientID is not supported"),
        ({}, {"username": "a"}, "must be given together"),
    ],
)
def test_invalid_rabbitmq_settings_are_rejected(metadata: dict[str, str], auth: dict[str, str], problem: str) -> None:
    with pytest.raises(InvalidTriggerError, match=problem):
        make_trigger("rabbitmq", {"host": "amqp://a", "queueName": "a", **metadata}, auth)


@pytest.fixture(scope="module")
def ports() -> Iterator[list[int]]:
    """Run RabbitMQ and yield its ports for AMQP, AMQP over TLS, and the management API."""
    *ports, mapper, distribution = free_ports(5)
    with server_directory() as folder:
        (folder / "plugins").write_text("[rabbitmq_management,rabbitmq_auth_mechanism_ssl].")
        settings = {
            "listeners.tcp.1": f"127.0.0.1:{ports[0]}", "listeners.ssl.1": f"127.0.0.1:{ports[1]}",
            "management.tcp.ip": "127.0.0.1", "management.tcp.port": ports[2], "collect_statistics_interval": 500,
            "ssl_options.cacertfile": folder / "ca.crt", "ssl_options.certfile": folder / "server.crt",
            "ssl_options.keyfile": folder / "server.key", "ssl_options.verify": "verify_peer",
            "auth_mechanisms.1": "PLAIN", "auth_mechanisms.2": "EXTERNAL", "ssl_cert_login_from": "common_name",
            "default_user": "keda", "default_pass": "p@ss", "default_vhost": "a/b",
            "distribution.listener.interface": "127.0.0.1",
        }  # fmt: skip
        (folder / "rabbitmq.conf").write_text("".join(f"{key} = {value}\n" for key, value in settings.items()))
        variables = {
            "CONFIG_FILE": folder / "rabbitmq.conf", "ENABLED_PLUGINS_FILE": folder / "plugins", "LOGS": "-",
            "MNESIA_BASE": folder / "data", "LOG_BASE": folder, "CONF_ENV_FILE": folder / "none",
            "NODENAME": "test@localhost", "DIST_PORT": distribution,
        }  # fmt: skip
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "LANG": "C.UTF-8",
            "ERL_EPMD_PORT": str(mapper),
        }
        environment |= {f"RABBITMQ_{key}": str(value) for key, value in variables.items()}
        # Run epmd here, because Erlang would start one that outlives the test.
        with (
            run_server(
                folder, ["epmd", "-d", "-address", "127.0.0.1", "-port", str(mapper)], "epmd running", log="epmd"
            ),
            run_server(folder, ["/usr/lib/rabbitmq/bin/rabbitmq-server"], "startup complete", environment),
        ):
            yield ports


@pytest.mark.soak
@scene(real_time)
async def test_queue_length_is_read_from_a_real_rabbitmq(*, ports: list[int]) -> None:
    amqp, amqps, http = (f"{SERVER_HOST}:{port}" for port in ports)
    connection = await aiormq.connect(f"amqp://keda:p%40ss@127.0.0.1:{ports[0]}/a%2Fb")
    channel = await connection.channel()
    for name, count in (("jobs 1", 7), ("jobs 2", 2)):
        await channel.queue_declare(name)
        for _ in range(count):
            await channel.basic_publish(b"work", routing_key=name)
    await connection.close()
    jobs, login = {"queueName": "jobs 1", "vhostName": "a/b"}, {"username": "keda", "password": "p@ss"}
    for metadata, auth in (
        ({"queueName": "jobs 1"}, {"host": f"amqp://keda:p%40ss@{amqp}/a%2Fb\n"}),
        (jobs, {"host": f"amqps://{amqps}", "tls": "enable", "ca": CA, **login}),
        (jobs, {"host": f"amqps://{amqps}", "tls": "enable", **CLIENT}),
    ):
        assert (await read_trigger("rabbitmq", metadata, auth)).value == 7
    for metadata, auth, problem in (
        ({**jobs, "queueName": "missing"}, {"host": f"amqp://{amqp}", **login}, "no queue 'missing'"),
        (jobs, {"host": f"amqp://keda:wrong@{amqp}"}, "ACCESS_REFUSED"),
        (jobs, {"host": f"amqps://{amqps}", "ca": UNTRUSTED_CA, **login}, "certificate verify failed"),
        (jobs, {"host": f"http://keda:wrong@{http}"}, "api returned 401"),
    ):
        with pytest.raises(TriggerReadError, match=problem):
            await read_trigger("rabbitmq", metadata, auth)
    managed, both = {"host": f"http://{http}", **login}, {**jobs, "queueName": "^jobs", "useRegex": "true"}
    async with asyncio.timeout(60):
        # The management API's statistics lag behind the queues.
        while [(await read_trigger("rabbitmq", each, managed)).value for each in (jobs, both)] != [7, 9]:
            await asyncio.sleep(0.2)
    with pytest.raises(TriggerReadError, match="raise pageSize"):
        await read_trigger("rabbitmq", {**both, "pageSize": "1"}, managed)
