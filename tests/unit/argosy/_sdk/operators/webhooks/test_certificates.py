"""Over decades, a replica's certificate is always valid and trusted by a bundle that is half a day old."""

import asyncio
from types import SimpleNamespace

from cryptography import x509

from argosy._base.host import SeededRng
from argosy._faults.simulation.core import virtual
from argosy._sdk.operators.webhooks import certificates
from argosy._sdk.operators.webhooks.configurations import Endpoint
from argosy._wire import pki
from argosy._wire.memory import MemoryNetwork
from tests.support.memory_api import MemoryApi
from tests.support.scene import scene, virtual_time

DAY_S = 86400.0


@scene(virtual_time)
async def test_renewal_leaves_no_gap(*, monkeypatch) -> None:
    monkeypatch.setattr(certificates, "CHECK_S", DAY_S / 2)
    monkeypatch.setattr(pki, "CA_LIFETIME_S", 30 * DAY_S)
    host = virtual.virtual_host(asyncio.get_running_loop(), 1)
    api, served = MemoryApi(host), {}
    client = await api.client(MemoryNetwork(SeededRng(1)).host("operator"))
    tasks = []
    for replica in "ab":
        server = SimpleNamespace(
            endpoint=Endpoint("op-webhook", "ns"),
            use_certificate=lambda new, _, key=replica: served.update({key: new}),
        )
        tasks.append(asyncio.create_task(certificates.ServingCertificate(client, host, "op", "ns", server).run()))
    await asyncio.sleep(60)
    issuers = set()
    for _ in range(140):
        trusted = certificates.authorities(api.one("secrets", "ns/op-webhook-ca"), host)
        names = {x509.load_pem_x509_certificate(each.certificate).subject for each in trusted}
        await asyncio.sleep(DAY_S / 2)
        used = {x509.load_pem_x509_certificate(served[replica]).issuer for replica in "ab"}
        assert used <= names
        issuers |= used
    assert len(issuers) == 4
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
