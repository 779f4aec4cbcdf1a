"""An operator serves its probes, metrics and webhooks on loopback, and exits with a telling code."""

import asyncio
import base64
import functools
import logging
import signal
import socket
import ssl
from collections.abc import Iterator
from types import SimpleNamespace

import aiohttp
import pytest

from argosy import Operator, OperatorOptions, WorkQueue, real_host
from argosy._base.errors import UserError
from argosy._base.host import SeededRng
from argosy._base.tasks import background
from argosy._sdk.operators import endpoints, threads
from argosy._sdk.operators.webhooks.handlers import Webhooks
from argosy._sdk.operators.webhooks.server import WebhookServer
from argosy._wire.memory import MemoryNetwork
from tests.support.clock import ManualClock
from tests.support.memory_api import MemoryApi
from tests.support.ports import free_ports
from tests.support.scene import real_time, scene, virtual_time


@pytest.fixture
def taken_port() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()[1]


async def fetch(url: str, method: str = "GET", **options: object) -> tuple[int, str]:
    async with aiohttp.request(method, url, **options) as response:
        return response.status, await response.text()


@scene(real_time, 60)
async def test_each_probe_fails_with_its_own_reason() -> None:
    (port,) = free_ports(1)
    serving = asyncio.create_task(endpoints.server(f"127.0.0.1:{port}", lambda: "stuck", lambda: "early", list).run())
    assert await fetch(f"http://127.0.0.1:{port}/healthz") == (500, "stuck\n")
    assert await fetch(f"http://127.0.0.1:{port}/readyz") == (503, "early\n")
    assert [(await fetch(f"http://127.0.0.1:{port}/{path}"))[0] for path in "az"] == [404, 404]
    await background.cancel_and_wait(serving)


@scene(real_time, 60)
async def test_a_taken_port_names_the_flag_that_changes_it(*, taken_port: int) -> None:
    address = f"127.0.0.1:{taken_port}"
    with pytest.raises(UserError, match="another --http-address"):
        endpoints.server(address, str, str, list)
    with pytest.raises(UserError, match="another --webhook-address"):
        await WebhookServer(Webhooks(), real_host()).bind(OperatorOptions(webhook_address=address), "ns", None)


@scene(real_time, 60)
async def test_a_webhook_is_registered_served_counted_and_withdrawn(*, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threads, "has_threads", lambda: False)  # The in-memory API belongs to one event loop.
    api = MemoryApi(real_host())
    client = await api.client(MemoryNetwork(SeededRng(1)).host("operator"))
    operator = Operator("op")

    @operator.validate("pods")
    async def check(pod: dict, request) -> None:
        request.warnings.append(f"{request.user['username']} {request.dry_run} {request.client is client}")

    (port,) = free_ports(1)
    options = OperatorOptions(http_address=f"127.0.0.1:{port}", webhook_address="127.0.0.1:0", lease_s=600)
    running = asyncio.create_task(operator.run(options, client=client))
    await threads.wait_until(lambda: api.all("secrets") or running.done())
    while await fetch(f"http://127.0.0.1:{port}/readyz") != (200, "ok"):
        await asyncio.sleep(0.02)
    (hook,) = api.one("validatingwebhookconfigurations", "op")["webhooks"]
    url = hook["clientConfig"]["url"]
    tls = ssl.create_default_context(cadata=base64.b64decode(hook["clientConfig"]["caBundle"]).decode())
    request = {
        "uid": "1",
        "operation": "CREATE",
        "userInfo": {"username": "ann"},
        "object": {"data": "x" * (3 << 20)},
    }
    review = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}
    code, text = await fetch(url, "POST", json=review, ssl=tls)
    assert code == 200 and '"response":{"allowed":true,"warnings":["ann False True"],"uid":"1"}' in text
    assert [(await fetch(url, "POST", data=body, ssl=tls))[0] for body in ("", "{}", "[]")] == [400] * 3
    assert [(await fetch(other, "POST", ssl=tls))[0] for other in (url[:-1], f"{url}-2")] == [404] * 2
    assert await fetch(f"http://127.0.0.1:{port}/healthz") == (200, "ok")
    code, metrics = await fetch(f"http://127.0.0.1:{port}/metrics")
    assert code == 200 and set(metrics.splitlines()) >= {
        'leader_election_master_status{name="op"} 1',
        'controller_runtime_webhook_requests_total{webhook="/validate-pods",code="200"} 1',
        'controller_runtime_webhook_requests_total{webhook="/validate-pods",code="400"} 3',
    }
    await background.cancel_and_wait(running)
    assert api.all("validatingwebhookconfigurations") == []
    assert operator._runtime.unready_reason() == "the webhooks have no certificate yet"


@scene(virtual_time)
async def test_metrics_count_and_time_each_controllers_work() -> None:
    clock = ManualClock()
    queue = WorkQueue(clock=clock)
    for key in "abcdefg":
        queue.add(key)
        clock.time_s += 2
        await queue.get()
        clock.time_s += 3
        queue.done(key)
    queue.add_failed("a")
    busy = SimpleNamespace(name="busy", queue=queue, workers=4, terminal_errors=1)
    idle = SimpleNamespace(name="idle", queue=WorkQueue(), workers=1)
    lines = [line for family in endpoints.controller_metrics("op", [busy, idle], False) for line in family]
    assert len(lines) == len(set(lines))
    assert set(lines) >= {
        'leader_election_master_status{name="op"} 0',
        'controller_runtime_reconcile_total{controller="busy",result="success"} 5',
        'controller_runtime_reconcile_total{controller="busy",result="error"} 2',
        'controller_runtime_reconcile_total{controller="idle",result="success"} 0',
        'controller_runtime_reconcile_errors_total{controller="idle"} 0',
        'controller_runtime_reconcile_time_seconds_sum{controller="busy"} 21.0',
        'workqueue_queue_duration_seconds_sum{name="busy"} 14.0',
        'workqueue_adds_total{name="busy"} 7',
    }
    bounds = [float(line.split('le="')[1].split('"')[0]) for line in lines if "_bucket" in line and "busy" in line]
    assert bounds == pytest.approx([1e-8, 1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 0.01, 0.1, 1, 10, float("inf")] * 3)


@pytest.mark.parametrize("error", [None, UserError("no"), ValueError("no"), OSError("no")])
def test_main_exits_with_0_after_a_signal_and_with_1_after_an_error(error, monkeypatch, request) -> None:
    async def run(_options: OperatorOptions) -> None:
        if error:
            raise error
        signal.getsignal(signal.SIGTERM)(signal.SIGTERM, None)
        await asyncio.wait_for(asyncio.Event().wait(), 60)

    operator = Operator("op")
    monkeypatch.setattr(operator, "run", run)
    monkeypatch.setattr(logging, "captureWarnings", lambda _: None)
    for number in (signal.SIGINT, signal.SIGTERM):
        request.addfinalizer(functools.partial(signal.signal, number, signal.getsignal(number)))
    with pytest.raises(SystemExit) as caught:
        operator.main([])
    assert caught.value.code == (1 if error else 0)
