"""The webhook server listens where the API server can reach it. Sockets and routes are simulated."""

import asyncio
import socket
import sys
from unittest.mock import MagicMock, Mock, mock_open

import pytest

from argosy import OperatorOptions, real_host
from argosy._base.errors import UserError
from argosy._sdk.operators import options
from argosy._sdk.operators.webhooks import server
from argosy._sdk.operators.webhooks.handlers import Webhooks
from tests.support.scene import scene, virtual_time

OWN = "192.0.2.1"
IPV4 = {"family": socket.AF_INET}
BOTH = {"family": socket.AF_INET6, "dualstack_ipv6": True}


@pytest.fixture
def sockets(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Simulate a machine with the address `OWN` and a cluster's link to 198.51.100.0/24."""
    fake = MagicMock(AF_INET=socket.AF_INET, AF_INET6=socket.AF_INET6, inet_aton=socket.inet_aton)
    fake.socket().__enter__().getsockname.return_value = (OWN, 1)
    network, mask = (
        int.from_bytes(socket.inet_aton(each), sys.byteorder) for each in ("198.51.100.0", "255.255.255.0")
    )
    routes = f"eth0 0 0 3 0 0 0 0 0\nargosy-a {network:08X} 0 1 0 0 0 {mask:08X} 0\n"
    monkeypatch.setattr(server, "open", mock_open(read_data=routes), raising=False)
    for module in (options, server):
        monkeypatch.setattr(module, "socket", fake)
    return fake


@pytest.mark.parametrize(
    ("given", "api", "bound", "families", "name"),
    [
        ({}, "192.0.2.9:443", (OWN, 0), IPV4, OWN),
        ({}, f"{OWN}:443", ("127.0.0.1", 0), IPV4, "127.0.0.1"),
        ({}, "api.test:443", ("127.0.0.1", 0), IPV4, "127.0.0.1"),
        ({"webhook_address": ":1"}, "192.0.2.0:443", ("::", 1), BOTH, OWN),
        ({"webhook_address": "[::1]:1"}, "", ("::1", 1), {"family": socket.AF_INET6}, "::1"),
        ({"webhook_service": "hooks"}, "", ("::", 9443), BOTH, "hooks.ns.svc"),
    ],
)
@scene(virtual_time)
async def test_all_addresses_are_served_only_on_request(
    *, given: dict, api: str, bound: tuple, families: dict, name: str, sockets: Mock
) -> None:
    hooks = server.WebhookServer(Webhooks(), real_host())
    await hooks.bind(OperatorOptions(**given), "ns", lambda: asyncio.sleep(0, api))
    sockets.create_server.assert_called_once_with(bound, **families)
    assert (hooks.endpoint.server_name, hooks.is_serving) == (name, False)


def test_any_route_will_do_except_a_clusters_link(sockets: Mock) -> None:
    for address, family in (("203.0.113.1:443", socket.AF_INET), ("[2001:db8::1]:443", socket.AF_INET6)):
        assert (server.local_address_toward(address), sockets.socket.call_args.args[0]) == (OWN, family)
    with pytest.raises(UserError, match="cannot call webhooks over its link"):
        server.local_address_toward("198.51.100.7:443")
