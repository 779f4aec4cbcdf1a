"""The webhooks' registration does not repeat a write that its cache has yet to show."""

import asyncio
from types import SimpleNamespace

from argosy._base.host import SeededRng
from argosy._faults.simulation.core import virtual
from argosy._sdk.operators.webhooks.certificates import ServingCertificate
from argosy._sdk.operators.webhooks.configurations import Endpoint
from argosy._sdk.operators.webhooks.handlers import Webhooks
from argosy._sdk.operators.webhooks.registration import Registrar
from argosy._wire.memory import MemoryNetwork
from tests.support.memory_api import MemoryApi
from tests.support.scene import scene, virtual_time

MUTATING, VALIDATING = "mutatingwebhookconfigurations", "validatingwebhookconfigurations"


class LaggingApi(MemoryApi):
    """Delays the events of validating webhook configurations."""

    async def _watch(self, requests, call):
        async for message in super()._watch(requests, call):
            await asyncio.sleep(5 if b"ValidatingWebhookConfiguration" in message else 0)
            yield message


@scene(virtual_time)
async def test_each_configuration_is_written_once_although_one_watch_lags() -> None:
    host = virtual.virtual_host(asyncio.get_running_loop(), 1)
    api, webhooks = LaggingApi(host), Webhooks()
    client = await api.client(MemoryNetwork(SeededRng(1)).host("operator"))

    def check(_pod) -> None: ...

    for action in ("mutate", "validate"):
        webhooks.admission(action, "pods", ["CREATE"], "", "Fail")(check)
    server = SimpleNamespace(
        endpoint=Endpoint("op-webhook", "ns"), webhooks=webhooks, is_serving=True, use_certificate=lambda *_: None
    )
    keepers = ServingCertificate(client, host, "op", "ns", server), Registrar(client, host, "op", "ns", (), server)
    tasks = [asyncio.create_task(each.run()) for each in keepers]
    await asyncio.sleep(60)
    assert [resource for _, resource, _, _ in api.calls] == ["secrets", MUTATING, VALIDATING]

    api.remove(VALIDATING, "op")
    await asyncio.sleep(60)
    assert api.one(VALIDATING, "op")
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
