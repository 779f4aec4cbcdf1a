"""Serves the kubelet API of all hollow nodes in a process on one socket. The destination address selects the node.

The nodes' addresses are routed to this network namespace as a block, so none is assigned to an interface. Metrics and
pods are served for collectors that scrape every node; logs and exec are not. Fake containers report zero usage.
"""

from __future__ import annotations

import ipaddress
import ssl
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

import orjson

from argosy import logs
from argosy.client import Client
from argosy.daemon.exposition import CONTENT_TYPE, process, text
from argosy.daemon.status_server import MAX_CONNECTIONS, NOT_FOUND, StatusRequest, StatusResponse, StatusServer
from argosy.host import Clock
from argosy.node_agent.agent import NodeAgent
from argosy.node_agent.kubelet_api import cadvisor, metrics
from argosy.node_agent.kubelet_api.access import Access
from argosy.node_agent.kubelet_api.summary import resource_metrics
from argosy.node_agent.kubelet_api.usage import ContainerUsage, PodUsage, Usages
from argosy.node_agent.machine.cgroups import NodeUsage
from argosy.node_agent.machine.group_usage import GroupUsage
from argosy.node_agent.network.command import CommandError, run

log = logs.get("node_agent.hollow.hollow_server")

NODE_CONNECTIONS: Final = 5
"""Connections allowed per node. Collectors keep theirs open: metrics-server one per node, Prometheus one per path."""
NOTHING: Final = GroupUsage(0, 0, 0, 0, 0, 0, 0, 0, 0)
Agents = Callable[[str], tuple[str, NodeAgent | None]]
"""Maps an address to the node's name and its kubelet (None if powered off). Raises KeyError for unknown addresses."""


async def take_addresses(first: str, count: int) -> None:
    """Route `count` addresses starting at `first` to this network namespace. Raises CommandError on failure."""
    begin = ipaddress.ip_address(first)
    for block in ipaddress.summarize_address_range(begin, begin + count - 1):
        await run(["ip", "route", "replace", "local", str(block), "dev", "lo"])


@dataclass(frozen=True)
class AddressBlock:
    """A range of consecutive addresses, one per node."""

    first: str
    count: int


class HollowServer:
    def __init__(
        self,
        addresses: AddressBlock,
        port: int,
        tls: Callable[[], ssl.SSLContext],
        agents: Agents,
        client: Client,
        clock: Clock,
    ) -> None:
        self._addresses = addresses
        self._agents = agents
        self._client = client
        self._clock = clock
        self._access: dict[str, Access] = {}
        """The access checkers of the nodes that have received a request, by node name."""
        listen = f"[::]:{port}" if ":" in addresses.first else f"0.0.0.0:{port}"
        self.server = StatusServer(listen, self.answer, tls, MAX_CONNECTIONS + NODE_CONNECTIONS * addresses.count)

    async def run(self) -> None:
        """Route the nodes' addresses here and serve until cancelled."""
        try:
            await take_addresses(self._addresses.first, self._addresses.count)
        except CommandError as error:
            log.warning("cannot route the hollow nodes' addresses, so their kubelet API is unavailable", error=error)
            return
        await self.server.run()

    async def answer(self, request: StatusRequest) -> StatusResponse:
        try:
            name, agent = self._agents(request.address)
        except KeyError:
            return NOT_FOUND
        if agent is None:
            return StatusResponse(503, b"this node is powered off\n")
        access = self._access.get(name)
        if access is None:
            access = self._access[name] = Access(name, self._clock, self._client)
        authorization = request.headers.get("authorization", "")
        refused = await access.refusal(request.certificate, authorization, "GET", request.path)
        if refused is not None:
            return StatusResponse(refused[0], f"{refused[1]}\n".encode())
        return self._tell(name, agent, request.path.rstrip("/"))

    def _tell(self, name: str, agent: NodeAgent, path: str) -> StatusResponse:
        match path:
            case "/healthz":
                return StatusResponse(200, b"ok")
            case "/pods":
                pods = {"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": list(agent.pods.list())}
                return StatusResponse(200, orjson.dumps(pods), "application/json")
            case "/metrics":
                own = [*metrics.state(name, agent.relister), *metrics.work(agent.machine.metrics)]
                return StatusResponse(200, text([*own, *process()]), CONTENT_TYPE)
            case "/metrics/cadvisor":
                capacity, system = agent.machine.facts.capacity(), agent.machine.facts.system()
                found = cadvisor.families(pretended(agent, self._clock), capacity.cpus, capacity.memory_bytes, system)
                return StatusResponse(200, text(found), CONTENT_TYPE)
            case "/metrics/resource":
                found = resource_metrics(pretended(agent, self._clock), NodeUsage(0, 0))
                return StatusResponse(200, text(found), CONTENT_TYPE)
            case "/metrics/probes":
                return StatusResponse(200, text(metrics.probes(agent.context.probes.metrics)), CONTENT_TYPE)
        return NOT_FOUND


def pretended(agent: NodeAgent, clock: Clock) -> Usages:
    pods = []
    for uid, worker in agent.pods.workers.items():
        state, group = worker.observer.last, f"/kubepods/pod{uid}"
        if state.ready_sandbox is not None:
            containers = tuple(
                ContainerUsage(item.id, item.name, item.image, item.started_at, f"{group}/{item.id}", NOTHING)
                for item in state.running()
            )
            pods.append(PodUsage(worker.pod, group, NOTHING, state.ready_sandbox.id, {}, containers))
    return Usages(clock.now(), "/", NOTHING, {}, tuple(pods))


def by_address(first: str, nodes: Mapping[int, tuple[str, Callable[[], NodeAgent | None]]]) -> Agents:
    """Return a lookup of nodes by address. The keys of `nodes` are offsets from the address `first`."""
    begin = int(ipaddress.ip_address(first))

    def find(address: str) -> tuple[str, NodeAgent | None]:
        name, agent = nodes[int(ipaddress.ip_address(address)) - begin]
        return name, agent()

    return find
