"""The SDK's client beside kr8s, lightkube and the official client: gets, a list of 10,000 and watch events.

The others are measured if they are installed, either here or in the directory that CLIENT_PEERS names:
`pip install --target DIRECTORY kr8s lightkube kubernetes`.
"""

from __future__ import annotations

import asyncio
import importlib.machinery
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from argosy import Client
from argosy.testing import Cluster
from tests.bench.bench import Bench, CannotMeasure, median
from tests.bench.client_contenders import GETS, NAMESPACE
from tests.bench.table import Table, ratio
from tests.root import ROOT

OBJECTS = 10_000
ROUNDS = 3
CREATORS = 16
OURS = {
    "Argosy, gRPC": ("argosy", "grpc"),
    "Argosy, REST": ("argosy", "rest"),
    "Argosy, sync, gRPC": ("argosy_sync", "grpc"),
    "Argosy, sync, REST": ("argosy_sync", "rest"),
}
"""The function in `client_contenders`, and the transport."""
PEERS = {"kr8s": "kr8s", "lightkube": "lightkube", "lightkube, sync": "lightkube_sync", "official": "kubernetes"}
WORKS = {
    "get": ("sequential gets", GETS),
    "list": ("objects in one list", OBJECTS),
    "watch": ("watch events", OBJECTS),
}
TIME_IMPORT = "import time; begun = time.perf_counter(); {}; print(time.perf_counter() - begun)"

Figures = dict[str, list[list[float]]]
"""For each of the `WORKS`, the seconds and CPU seconds of each round."""


def measure(bench: Bench) -> Iterator[Table]:
    directory = os.environ.get("CLIENT_PEERS", "")
    peers = {name: function for name, function in PEERS.items() if _is_installed(function, directory)}
    cluster = Cluster.start(f"{bench.name}-client", nodes=0, api_only=True)
    try:
        cluster.argosy("record", "stop", check=False)
        cluster.ask(_create)
        figures = {name: _run(cluster, function, ARGOSY_TRANSPORT=how) for name, (function, how) in OURS.items()}
        figures |= {name: _run(cluster, function, PYTHONPATH=directory) for name, function in peers.items()}
    finally:
        cluster.stop()
    for work, (title, count) in WORKS.items():
        columns = ("", "per s", "client's CPU µs each", "× fastest peer", "× by CPU")
        table = Table(f"{count:,} {title} (medians of {ROUNDS})", columns)
        times = {name: [median(each) for each in zip(*found[work], strict=True)] for name, found in figures.items()}
        best = [min((times[name][at] for name in peers), default=0.0) for at in (0, 1)]
        for name, (wall_s, cpu_s) in times.items():
            table.add(
                name,
                count / wall_s,
                cpu_s / count * 1e6,
                ratio(best[0], wall_s) or None,
                ratio(best[1], cpu_s) or None,
            )
        table.notes += [f"{name} is not installed" for name in PEERS if name not in peers]
        yield table
    table = Table(f"imports (fastest of {ROUNDS})", ("", "ms"))
    for flags, statement in ((["-S"], "import argosy"), ([], "from argosy import Client")):
        command = [sys.executable, *flags, "-c", TIME_IMPORT.format(statement)]
        table.add(statement, 1000 * min(float(subprocess.check_output(command, cwd=ROOT)) for _ in range(ROUNDS)))
    yield table


def _is_installed(function: str, directory: str) -> bool:
    # lightkube-models, which clusters need, has a `lightkube` directory too, but no module of that name.
    found = importlib.machinery.PathFinder.find_spec(function.removesuffix("_sync"), [directory, *sys.path])
    return found is not None and found.origin is not None


async def _create(client: Client) -> None:
    async def create(first: int) -> None:
        for number in range(first, OBJECTS, CREATORS):
            labels = {"app": "bench", "shard": str(number % 10)}
            metadata = {"name": f"map-{number}", "namespace": NAMESPACE, "labels": labels}
            await client.configmaps.create(
                {"metadata": metadata, "data": {f"key-{key}": "x" * 40 for key in range(5)}}
            )

    await client.namespaces.create({"metadata": {"name": NAMESPACE}})
    await asyncio.gather(*map(create, range(CREATORS)))


def _run(cluster: Cluster, function: str, **variables: str) -> Figures:
    # -P keeps this directory's modules, such as `watch` and `client`, from shadowing a library's.
    script = Path(__file__).with_name("client_contenders.py")
    command = [sys.executable, "-P", str(script), function, str(OBJECTS), str(ROUNDS)]
    environment = os.environ | variables | {"KUBECONFIG": str(cluster.kubeconfig)}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300, check=False)
    if done.returncode:
        raise CannotMeasure(f"{function} failed: {done.stderr[-1000:]}")
    return json.loads(done.stdout)
