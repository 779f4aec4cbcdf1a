"""Test that an informer's cache stays in sync through broken watches, compacted history and recreated objects."""

import asyncio
from collections.abc import Awaitable, Callable

from argosy._base.host import SeededRng
from argosy._base.tasks import background
from argosy._base.tasks.slices import SLICE_ITEMS
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.informer import Informer, InformerFactory
from argosy._sdk.listing.cache import Cache, by_label
from argosy._wire.memory import MemoryNetwork
from tests.support.memory_api import MemoryApi
from tests.support.scene import scene
from tests.support.turns import WorkPerTurn


def config_map(name: str, value: str = "", **labels: str) -> JsonObject:
    metadata = {"name": name, "namespace": "default", "labels": labels}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"value": value}}


def run(body: Callable[[MemoryApi, Client, InformerFactory], Awaitable[None]]) -> None:
    on_network(lambda _network, *given: body(*given))


def on_network(body: Callable[[MemoryNetwork, MemoryApi, Client, InformerFactory], Awaitable[None]]) -> None:
    """Run `body` with the API served at `api:6444` on the host `server`."""

    async def main() -> None:
        host = virtual.virtual_host(asyncio.get_running_loop(), 1)
        api = MemoryApi(host)
        network = MemoryNetwork(SeededRng(1))
        await network.host("server").serve("api:6444", api.methods())
        client = Client(network.host("one"), ["api:6444"])
        factory = InformerFactory(client, host)
        try:
            await body(network, api, client, factory)
        finally:
            await factory.stop()

    virtual.run(main())


def record(informer) -> list[tuple[str, str]]:  # type: ignore[no-untyped-def]
    seen: list[tuple[str, str]] = []
    informer.add_handler(
        added=lambda obj: seen.append(("added", meta.name(obj))),
        updated=lambda _old, obj: seen.append(("updated", meta.name(obj))),
        deleted=lambda obj: seen.append(("deleted", meta.name(obj))),
    )
    return seen


@scene(run)
async def test_informer_lists_then_watches(api: MemoryApi, client: Client, factory: InformerFactory) -> None:
    api.put("configmaps", config_map("a"))
    informer = factory.informer("", "v1", "configmaps")
    assert informer is factory.informer("", "v1", "configmaps")
    seen = record(informer)
    assert not informer.has_synced
    factory.start()
    await informer.wait_synced()
    await client.resource("", "v1", "configmaps").create(config_map("b"))
    api.change("configmaps", "default/a", {"data": {"value": "2"}})
    api.remove("configmaps", "default/b")
    await asyncio.sleep(1)
    assert seen == [("added", "a"), ("added", "b"), ("updated", "a"), ("deleted", "b")]
    assert informer.keys() == ["default/a"]
    found = informer.get("default/a")
    assert found is not None and found["data"]["value"] == "2"
    assert informer.resource_version == str(api.revision)


@scene(run)
async def test_a_broken_watch_resumes_without_listing(
    api: MemoryApi, _client: Client, factory: InformerFactory
) -> None:
    informer = factory.informer("", "v1", "configmaps")
    factory.start()
    await informer.wait_synced()
    await asyncio.sleep(1)
    api.break_watches()
    api.put("configmaps", config_map("a"))
    await asyncio.sleep(30)
    assert informer.keys() == ["default/a"]
    assert api.lists == 1


@scene(run)
async def test_relist_after_410_reports_deleted_and_recreated_objects(
    api: MemoryApi, _client: Client, factory: InformerFactory
) -> None:
    for name in ("gone", "same", "changed", "renewed", "swapped"):
        api.put("configmaps", config_map(name))
    informer = factory.informer("", "v1", "configmaps")
    factory.start()
    await informer.wait_synced()
    await asyncio.sleep(1)
    seen = record(informer)
    seen.clear()
    api.break_watches()
    api.remove("configmaps", "default/gone")
    api.remove("configmaps", "default/renewed")
    api.put("configmaps", config_map("renewed"))
    api.put("configmaps", config_map("new"))
    api.change("configmaps", "default/changed", {"data": {"value": "2"}})
    api.one("configmaps", "default/swapped")["data"] = {"value": "of another copy, at the same resourceVersion"}
    api.compact()
    await asyncio.sleep(30)
    assert sorted(seen) == sorted(
        [
            ("deleted", "gone"),
            ("deleted", "renewed"),
            ("added", "renewed"),
            ("added", "new"),
            ("updated", "changed"),
            ("updated", "swapped"),
        ]
    )
    assert seen.index(("deleted", "renewed")) < seen.index(("added", "renewed"))
    assert api.lists == 2


@scene(run)
async def test_recreated_object_is_a_delete_and_an_add(
    api: MemoryApi, _client: Client, factory: InformerFactory
) -> None:
    api.put("configmaps", config_map("a"))
    informer = factory.informer("", "v1", "configmaps")
    factory.start()
    await informer.wait_synced()
    seen = record(informer)
    api.remove("configmaps", "default/a")
    api.put("configmaps", config_map("a"))
    await asyncio.sleep(1)
    assert seen == [("added", "a"), ("deleted", "a"), ("added", "a")]


@scene(run)
async def test_indexes_follow_changes_and_a_late_index_or_handler_sees_all(
    api: MemoryApi, _client: Client, factory: InformerFactory
) -> None:
    informer = factory.informer("", "v1", "configmaps")
    informer.add_index("app", by_label("app"))
    factory.start()
    await informer.wait_synced()
    owned = config_map("a", app="web")
    owned["metadata"]["ownerReferences"] = [{"uid": "u1"}, {"uid": "u2"}]
    api.put("configmaps", owned)
    api.put("configmaps", config_map("b", app="db"))
    await asyncio.sleep(1)
    assert [meta.name(obj) for obj in informer.by_index("app", "web")] == ["a"]
    assert [meta.name(obj) for obj in informer.by_owner("u2")] == ["a"]
    api.change("configmaps", "default/a", {"metadata": {"labels": {"app": "db"}, "ownerReferences": None}})
    await asyncio.sleep(1)
    assert informer.by_index("app", "web") == []
    assert informer.by_owner("u2") == []
    assert informer.index_values("app") == ["db"]
    informer.add_index("name", lambda obj: [meta.name(obj)])
    assert len(informer.by_index("name", "b")) == 1
    assert sorted(record(informer)) == [("added", "a"), ("added", "b")]
    assert len(informer.list("default")) == 2
    assert informer.list("other") == []


@scene(run)
async def test_object_that_stops_matching_the_selector_is_a_delete(
    api: MemoryApi, _client: Client, factory: InformerFactory
) -> None:
    api.put("configmaps", config_map("a", app="web"))
    api.put("configmaps", config_map("b"))
    informer = factory.informer("", "v1", "configmaps", labels="app=web")
    seen = record(informer)
    factory.start()
    await informer.wait_synced()
    api.change("configmaps", "default/a", {"metadata": {"labels": {"app": "x"}}})
    await asyncio.sleep(1)
    assert seen == [("added", "a"), ("deleted", "a")]


@scene(run)
async def test_failing_handler_does_not_affect_other_handlers(
    api: MemoryApi, _client: Client, factory: InformerFactory
) -> None:
    def fail(_obj: JsonObject) -> None:
        raise RuntimeError("broken handler")

    informer = factory.informer("", "v1", "configmaps")
    informer.add_handler(added=fail)
    seen = record(informer)
    factory.start()
    api.put("configmaps", config_map("a"))
    await asyncio.sleep(1)
    assert seen == [("added", "a")]


@scene(on_network)
async def test_informer_recovers_after_an_api_server_outage(
    network: MemoryNetwork, api: MemoryApi, _client: Client, factory: InformerFactory
) -> None:
    informer = factory.informer("", "v1", "configmaps")
    factory.start()
    await informer.wait_synced()
    network.crash("server")
    await asyncio.sleep(120)
    api.put("configmaps", config_map("a"))
    await network.host("server").serve("api:6444", api.methods())
    await asyncio.sleep(30)
    assert informer.keys() == ["default/a"]


@scene(on_network)
async def test_informer_skips_its_backoff_once_another_call_succeeds(
    network: MemoryNetwork, api: MemoryApi, client: Client, factory: InformerFactory
) -> None:
    informer = factory.informer("", "v1", "configmaps")
    factory.start()
    await informer.wait_synced()
    for _ in range(5):
        network.crash("server")
        await asyncio.sleep(60)
        api.put("configmaps", config_map("a"))
        await network.host("server").serve("api:6444", api.methods())
        await client.configmaps.list(namespace="default")
        await asyncio.sleep(0.5)
        assert informer.keys() == ["default/a"]
        api.remove("configmaps", "default/a")
        await asyncio.sleep(0.5)
        assert informer.keys() == []


def test_index_is_built_lazily_and_then_kept_up_to_date() -> None:
    cache, asked = Cache(), []
    cache.add_index("app", lambda obj: asked.append(obj) or [obj["app"]])
    for key, app in (("a", "web"), ("b", "web"), ("a", "db"), ("c", "web")):
        cache.put(key, {"name": key, "app": app})
    cache.pop("b")
    assert asked == []
    assert [obj["name"] for obj in cache.by_index("app", "web")] == ["c"]
    cache.put("a", {"name": "a", "app": "web"})
    cache.put("c", {"name": "c", "app": "web", "changed": True})
    assert [obj["name"] for obj in cache.by_index("app", "web")] == ["c", "a"]
    assert cache.index_values("app") == ["web"]


def test_an_object_that_breaks_an_index_function_is_only_left_out_of_that_index() -> None:
    cache = Cache()
    cache.add_index("app", lambda obj: (obj[key] for key in ["app"]))
    cache.put("a", {})
    assert cache.index_values("app") == []
    for key, obj in (("a", {"app": "web"}), ("b", {"app": "db"}), ("b", {}), ("c", {})):
        cache.put(key, obj)
    cache.pop("c")
    assert (cache.index_values("app"), cache.keys()) == (["web"], ["a", "b"])


@scene(run)
async def test_a_long_list_is_processed_in_slices(api: MemoryApi, client: Client, factory: InformerFactory) -> None:
    for number in range(3 * SLICE_ITEMS):
        api.put("configmaps", config_map(f"cm-{number}"))
    transforms, handlers = WorkPerTurn(), WorkPerTurn()
    host = virtual.virtual_host(asyncio.get_running_loop(), 1)
    informer = Informer(client.configmaps, host, transform=transforms.counted(dict))
    informer.add_handler(added=handlers.counted(len))
    await background.wait_first(informer.run(), informer.wait_synced())
    assert (transforms.total, handlers.total) == (3 * SLICE_ITEMS, 3 * SLICE_ITEMS)
    assert max(transforms.most, handlers.most) <= SLICE_ITEMS
