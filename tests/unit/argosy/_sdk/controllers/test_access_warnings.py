"""Informers warn once about a lasting problem, except in Argosy's own components."""

import asyncio

import pytest

from argosy import Client, InformerFactory
from argosy._base.host import SeededRng
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import errors
from argosy._wire.memory import MemoryNetwork
from tests.support.memory_api import MemoryApi
from tests.support.scene import scene, virtual_time

DENIED = 'User "bob" cannot list resource "widgets" in API group "a.test" at the cluster scope'
CASES = [
    (None, "check that the cluster at"),
    (errors.unauthorized(), "renew the token"),
    (errors.forbidden("a.test", "widgets", "", DENIED), "grant bob the verb list on widgets.a.test"),
    (errors.status_error(404, "NotFound", "the server could not find the requested resource"), "install its CRD"),
]


@pytest.mark.parametrize("reports", [True, False])
@pytest.mark.parametrize(("error", "remedy"), CASES)
@scene(virtual_time)
async def test_a_lasting_problem_is_reported_once(*, error, remedy: str, reports: bool, caplog) -> None:
    caplog.set_level("INFO")
    host = virtual.virtual_host(asyncio.get_running_loop(), 1)
    network, broken = MemoryNetwork(SeededRng(1)), True

    class Failing(MemoryApi):
        def _list(self, body: bytes) -> bytes:
            if broken:
                raise error
            return super()._list(body)

    async def serve() -> None:
        await network.host("server").serve("api:6444", Failing(host).methods())

    if error:
        await serve()
    client = Client(network.host("client"), ["api:6444"])
    client.reports_warnings = reports
    factory = InformerFactory(client, host)
    for namespace in "ab":
        factory.informer("a.test", "v1", "widgets", namespace=namespace)
    factory.start()
    await asyncio.sleep(3600)
    broken = False
    if not error:
        await serve()
    await factory.wait_synced()
    await factory.stop()
    assert [each.levelname for each in caplog.records] == (["WARNING", "INFO"] if reports else [])
    assert not reports or ("resource=widgets.a.test" in caplog.messages[0] and remedy in caplog.messages[0])
