"""Measures when a server closes an idle connection, and compares that with how long its ingress reuses one.

If the server is sooner, a request now and then meets a connection that is just being closed. The ingress then
responds with 502, unless it may send that request again.
"""

import asyncio
import contextlib
import itertools
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from argosy._base.tasks import background
from argosy._diagnosis.traffic.scene import shorten
from argosy._diagnosis.why.rules.phrases import format_list
from argosy._faults.engine.application.groups import list_behind
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure
from argosy._faults.engine.judges.judgement import Judgement
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._wire.streaming import http1
from argosy.deploy.faults.pods.probe_entries import Entry
from argosy.deploy.faults.pods.probe_target import list_entries

REUSE_S: Final = 60.0
"""How long ingress-nginx, the ingress add-on and an AWS load balancer keep an idle connection by default."""
MIN_IDLE_S: Final = 0.5
"""A server that closes sooner has no keep-alive at all."""
LEAST_WATCH_S: Final = 6.5
"""Long enough for the defaults of Node.js, uvicorn and Apache, even if the check is over sooner."""
SAME_S: Final = 0.5
MAX_ATTEMPTS: Final = 10


class Server(NamedTuple):
    """A port of a workload to which a route leads."""

    workload: str
    port: int | str
    host: str


def agree(idle_times_s: list[float]) -> float | None:
    """Return the idle time that two measurements share. One alone may have been ended by a scenario."""
    ordered = sorted(idle_times_s)
    return next((low for low, high in itertools.pairwise(ordered) if high - low <= SAME_S + low / 10), None)


@dataclass(frozen=True)
class IdleFacts:
    """After how long the servers closed idle connections."""

    closed_s: dict[str, list[float]]
    """The measurements, by workload. A server that keeps no connection, or keeps it for long enough, has none."""
    unmeasured: list[str] = field(default_factory=list)
    """The workloads whose connections failed, or ended after different times."""


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    """Hold an idle connection to each server behind a proxy, while the other scenarios run."""
    entries = await list_entries(bench.application.owners.client)
    servers = {each.workload: each for entry in entries for each in _list_servers(bench, entry)}
    evidence.own = facts = IdleFacts({name: [] for name in sorted(servers)})
    evidence.fault_s = bench.now()
    watches = (_watch(bench, each, facts) for each in servers.values())
    tasks = [background.spawn(each, "idle connection") for each in watches]

    def is_over() -> bool:
        has_watched = bench.now() > evidence.fault_s + 2 * LEAST_WATCH_S
        return all(each.done() for each in tasks) or (bench.is_ending and has_watched)

    try:
        await bench.wait(is_over, MAX_ATTEMPTS * REUSE_S)
    finally:
        await background.cancel_and_wait(*tasks)
    evidence.healed_s = bench.now()
    names = format_list(map(shorten, facts.closed_s))
    evidence.text = f"left connections to {names} idle for up to {evidence.healed_s - evidence.fault_s:.0f} s"


def _list_servers(bench: Bench, entry: Entry) -> Iterator[Server]:
    for service in filter(None, map(bench.observer.services.get, entry.services)):
        ports = meta.spec(service).get("ports") or []
        # An entry does not name its port, and a Service's other ports rarely come first.
        for port in [each for each in ports if each.get("name") == "http"] or ports[:1]:
            for group in list_behind(service, bench.list_groups(bench.topology.targets)):
                host = entry.host.replace("*", "www", 1) or meta.name(service)
                yield Server(group.workload, port.get("targetPort") or port["port"], host)


async def _watch(bench: Bench, server: Server, facts: IdleFacts) -> None:
    measured = facts.closed_s[server.workload]
    for _ in range(MAX_ATTEMPTS):
        for pod in bench.list_pods(server.workload)[-1:]:
            with contextlib.suppress(ApiError, OSError):
                if (idle_s := await _measure(bench, server, pod)) is None:
                    return
                measured.append(idle_s)
        if agree(measured) is not None:
            return
        await asyncio.sleep(SAME_S)
    facts.unmeasured.append(server.workload)


async def _measure(bench: Bench, server: Server, pod: JsonObject) -> float | None:
    """Return after how long a pod closed an idle connection, or None if it keeps none or is late enough."""
    pods, now_s = bench.application.owners.client.pods, asyncio.get_running_loop().time
    async with pods.port_forward(meta.name(pod), server.port, namespace=meta.namespace(pod)) as forward:
        reader, writer = await asyncio.open_connection(forward.host, forward.port, limit=http1.MAX_HEADER_BYTES)
        with contextlib.closing(writer):
            headers = [("Host", server.host), ("User-Agent", "argosy-probe")]
            request = http1.encode_request_headers(
                http1.Target(forward.host, forward.port), "HEAD", "/", headers, b""
            )
            kept: list[http1.Connection] = []
            response = await http1.send_request(
                http1.Connection(reader, writer, now_s()),
                request,
                b"",
                kept.append,
                bodyless=True,
                header_timeout_s=bench.settings.timeout_s,
            )
            response.close()
            if not kept:
                return None
            begun_s = now_s()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(reader.read(1), REUSE_S - 1.0)
                return now_s() - begun_s
    return None


def _judge(evidence: Evidence) -> Judgement[Failure]:
    """Find the servers that closed two idle connections after the same time."""
    facts = evidence.read_own(IdleFacts)
    times_s = {name: agree(each) or 0.0 for name, each in facts.closed_s.items()}
    return Judgement(
        gaps=[f"no idle connection to {name} could be timed" for name in facts.unmeasured],
        risks=[_describe(name, idle_s) for name, idle_s in times_s.items() if idle_s >= MIN_IDLE_S],
    )


def _describe(workload: str, idle_s: float) -> Cause:
    text = (
        f"{shorten(workload)} closes an idle keep-alive connection after about {max(1, round(idle_s))} s, "
        f"but an ingress reuses one for {REUSE_S:g} s, so a request that meets the close gets a 502"
    )
    advice = f"Raise the server's keep-alive timeout above that of its proxy, for example to {REUSE_S + 15:g} s."
    return Cause("closes-idle-connections", workload, text, advice)


IDLE_CONNECTIONS: Final = Disturbance(
    Category.EXPERIMENT,
    Scenario(
        "idle-connections",
        "a server should keep an idle connection for longer than its ingress does",
        Subject.APPLICATION,
        order=190,
        action=_run_scenario,
        judges=(_judge,),
        applies=lambda topology: topology.routed,
        facts=IdleFacts,
        is_passive=True,
    ),
)
