"""Measures one Python client in a process of its own, and prints its figures as JSON. `client.py` runs this file.

Each client reads the same ConfigMaps through its documented API, after one round that is not timed.
"""

from __future__ import annotations

import asyncio
import inspect
import itertools
import json
import sys
import time
from collections.abc import AsyncIterator, Callable
from typing import Any

NAMESPACE = "bench"
NAME = "map-0"
GETS = 1000
Calls = tuple[Callable[[], Any], Callable[[], Any], Callable[[], Any]]
"""Functions that get one object, list all of them, and watch them from the start."""


async def argosy() -> Calls:
    from argosy import Client

    maps = Client.connect(namespace=NAMESPACE).configmaps

    async def listed() -> list[Any]:
        return (await maps.list(namespace=NAMESPACE)).items

    return lambda: maps.get(NAME), listed, lambda: maps.watch(namespace=NAMESPACE, resource_version="0")


async def argosy_sync() -> Calls:
    from argosy import SyncClient

    maps = SyncClient.connect(namespace=NAMESPACE).configmaps
    return (
        lambda: maps.get(NAME),
        lambda: maps.list(namespace=NAMESPACE).items,
        lambda: maps.watch(namespace=NAMESPACE, resource_version="0"),
    )


async def kr8s() -> Calls:
    from kr8s.asyncio import api as connect
    from kr8s.asyncio.objects import ConfigMap

    api = await connect()
    # `refresh` is one GET, while `ConfigMap.get` also asks for discovery. `raw` leaves out its objects' wrappers.
    one = await ConfigMap.get(NAME, namespace=NAMESPACE, api=api)
    return (
        one.refresh,
        lambda: api.get(ConfigMap, namespace=NAMESPACE, raw=True),
        lambda: api.watch(ConfigMap, namespace=NAMESPACE, since="0"),
    )


async def lightkube(client_class: str = "AsyncClient") -> Calls:
    import lightkube
    from lightkube.resources.core_v1 import ConfigMap

    client = getattr(lightkube, client_class)(namespace=NAMESPACE)
    return (
        lambda: client.get(ConfigMap, NAME),
        lambda: client.list(ConfigMap),
        lambda: client.watch(ConfigMap, resource_version="0"),
    )


async def lightkube_sync() -> Calls:
    return await lightkube("Client")


async def kubernetes() -> Calls:
    from kubernetes import client, config, watch

    config.load_kube_config()
    api = client.CoreV1Api()
    return (
        lambda: api.read_namespaced_config_map(NAME, NAMESPACE),
        lambda: api.list_namespaced_config_map(NAMESPACE).items,
        lambda: watch.Watch().stream(api.list_namespaced_config_map, NAMESPACE, resource_version="0"),
    )


async def _result(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


async def _consume(source: Any, count: int, kept: list[Any] | None) -> None:
    """Take `count` items from a list or an iterator of either kind."""
    taken = 0
    if hasattr(source, "__aiter__"):
        items: AsyncIterator[Any] = aiter(source)
        async for item in items:
            taken += 1
            if kept is not None:
                kept.append(item)
            if taken == count:
                break
    else:
        for item in itertools.islice(source, count):
            taken += 1
            if kept is not None:
                kept.append(item)
    assert taken == count, f"got {taken} of {count} objects"


async def main(contender: str, count: int, rounds: int) -> None:
    get, listed, watch = await globals()[contender]()

    async def gets() -> None:
        for _ in range(GETS):
            await _result(get())

    works = {
        "get": gets,
        "list": lambda: _list(listed, count),
        "watch": lambda: _consume(watch(), count, None),
    }
    figures: dict[str, list[tuple[float, float]]] = {name: [] for name in works}
    for name, work in works.items():
        for _ in range(1 + rounds):
            wall_s, cpu_s = time.perf_counter(), time.process_time()
            await work()
            figures[name].append((time.perf_counter() - wall_s, time.process_time() - cpu_s))
    print(json.dumps({name: samples[1:] for name, samples in figures.items()}), flush=True)


async def _list(listed: Callable[[], Any], count: int) -> None:
    await _consume(await _result(listed()), count, [])


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3])))
