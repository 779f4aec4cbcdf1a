"""What an operator waits for, caches and reacts to, on virtual time."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

import pytest

from argosy import Operator, OperatorOptions, PermanentError, Reconciler, Watch, meta
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.operators.operator import declaration_of
from argosy._sdk.operators.runtime import Runtime
from tests.e2e.operators.widgets import Widget, config_map
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import DELETED, WIDGET, World


class Recording(Reconciler):
    resource = Widget

    async def reconcile(self, widget: Widget) -> None:
        self.config.runs.append(f"{widget.namespace}/{widget.name}")
        self.config.reconciler = self


@contextlib.asynccontextmanager
async def campaigning(world: World, reconciler: type, client=None, **options: object) -> AsyncIterator[Runtime]:
    declared = declaration_of(Operator("op", [reconciler], config=world))
    runtime = Runtime(declared, OperatorOptions(**options), client or await world.connect(), world.host)
    task = asyncio.create_task(runtime.campaign())
    await asyncio.sleep(1)
    yield runtime
    assert not task.done(), task.exception()
    await background.cancel_and_wait(task)


@scene(virtual_time)
async def test_several_namespaces_share_a_cache_that_leaves_out_the_others() -> None:
    class Watching(Recording):
        watches = ("configmaps", Watch("secrets", namespace="other", metadata_only=True), "nodes")

    world = World()
    world.put("nodes", {"metadata": {"name": "node"}})
    for namespace in ("second", "other"):
        world.put("widgets", WIDGET | {"metadata": {"name": "a", "namespace": namespace}})
        for resource in ("configmaps", "secrets"):
            world.put(resource, config_map("c", namespace))
    async with campaigning(world, Watching, watch_namespaces=["ns", "second"]) as runtime:
        reconciler = world.reconciler
        assert (set(world.runs), runtime.unready_reason()) == ({"ns/a", "second/a"}, "")
        assert [meta.key(obj) for name in ("configmaps", "secrets") for obj in reconciler.list(name)] == [
            "second/c",
            "other/c",
        ]
        assert reconciler.list("nodes", "ns") == [reconciler.get("nodes", "node")] == world.all("nodes")
        assert reconciler.get("configmaps", "c", "ns") is None
        world.runs.clear()
        world.break_watches()
        world.remove("configmaps", "second/c")
        world.compact()
        await asyncio.sleep(5)
        assert (set(world.runs), reconciler.list("configmaps")) == ({"ns/a", "second/a"}, [])


@scene(virtual_time)
async def test_a_replica_is_unready_until_its_crd_and_its_lease_are_available() -> None:
    class Named(Reconciler):
        resource = "widgets.v1.operators.test"

        async def reconcile(self, widget: dict) -> None:
            self.event(widget, "Seen", "it exists")
            self.set_condition(widget, "Ready", None, "Waiting")

    async def get_raw(path: str) -> dict:
        polled_s.extend([world.host.clock.monotonic()] * (path == "/apis"))
        resources = [
            {"resource": f"{kind.lower()}s", "responseKind": {"kind": kind}, "scope": "Namespaced"} for kind in kinds
        ]
        return {
            "items": [
                {"metadata": {"name": "operators.test"}, "versions": [{"version": "v1", "resources": resources}]}
            ]
        }

    kinds = ["App", "Zone"]
    polled_s = []
    world = World()
    world.fail = lambda *_: errors.unavailable("away")
    client = await world.connect()
    client.get_raw = get_raw
    async with campaigning(world, Named, client) as runtime:
        await asyncio.sleep(9)
        assert [at_s - polled_s[0] for at_s in polled_s] == pytest.approx(
            [0, 0.1, 0.3, 0.7, 1.5, 3.1, 6.1, 9.1], abs=0.01
        )
        assert runtime.unready_reason() == "waiting for access to widgets.operators.test"
        kinds.append("Widget")
        await asyncio.sleep(5)
        assert runtime.unready_reason() == "waiting for access to the Lease"
        world.reject(None)
        await asyncio.sleep(5)
        assert runtime.unready_reason() == ""
    assert [(event["type"], event["involvedObject"]["kind"]) for event in world.all("events")] == [
        ("Normal", "Widget")
    ]
    assert [each["status"] for each in world.widget["status"]["conditions"]] == ["Unknown"]


@scene(virtual_time)
async def test_a_leader_renews_every_two_seconds_and_stops_after_ten_without_success() -> None:
    class Ticking(Recording):
        async def reconcile(self, widget: Widget) -> float:
            self.config.runs.append(self.config.host.clock.monotonic())
            return 0.3

    world = World()
    async with campaigning(world, Ticking):
        await asyncio.sleep(40)
        assert [resource for _, resource, _, _ in world.calls].count("leases") == 21
        world.fail = lambda *_: errors.unavailable("away")
        await asyncio.sleep(30)
    assert world.runs[-1] - world.runs[0] == pytest.approx(50, abs=0.5)


@scene(virtual_time)
async def test_references_and_keys_lead_to_their_objects_although_they_fail_for_others(*, caplog) -> None:
    class Referring(Recording):
        watches = (
            Watch("configmaps", references=lambda widget: {"a": [None, "near", "far/away"], "b": "own"}[widget.name]),
            Watch("secrets", keys=lambda self, secret: [secret["data"]["key"]]),
        )

    world = World()
    for name in "bc":
        world.put("widgets", WIDGET | {"metadata": {"name": name, "namespace": "ns"}})
    async with world.running(Referring):
        for resource, obj, runs in [
            ("configmaps", config_map("near", "ns"), ["ns/a"]),
            ("configmaps", config_map("near", "far"), []),
            ("configmaps", config_map("away", "far"), ["ns/a"]),
            ("configmaps", config_map("own", "ns"), ["ns/b"]),
            ("secrets", config_map("s", "ns"), []),
            ("secrets", config_map("s", "ns", key="ns/c"), ["ns/c"]),
        ]:
            world.runs.clear()
            world.put(resource, obj)
            await asyncio.sleep(1)
            assert world.runs == runs
    assert "a `references` function failed" in caplog.text and "a `keys` function failed" in caplog.text


@scene(virtual_time)
async def test_only_what_a_widget_controls_is_owned_and_triggers_it() -> None:
    class Owning(Recording):
        owns = ("secrets", "configmaps")
        watches = ("pods",)

    async with World().running(Owning) as world:
        ours = meta.owner_reference(world.widget)
        for name, owners in {
            "shared": [ours | {"controller": False}, ours | {"kind": "App", "uid": "0"}],
            "foreign": [ours | {"controller": False}, ours | {"kind": "Zone", "uid": "z"}],
            "own": [ours],
        }.items():
            world.runs.clear()
            world.put("configmaps", {"metadata": {"name": name, "namespace": "ns", "ownerReferences": owners}})
            await asyncio.sleep(1)
            assert bool(world.runs) == (name == "own")
        assert list(map(meta.name, world.reconciler.owned(world.widget, "configmaps"))) == ["own"]
        with pytest.raises(ValueError, match="add them to `owns`"):
            world.reconciler.owned(world.widget, "pods")
        for obj, message in [
            (config_map("shared"), "controlled by App a"),
            (config_map("foreign"), "controlled by Zone a"),
            (config_map("c", "a"), "outside its namespace"),
            (config_map("c", "z"), "outside its namespace"),
            (config_map("c") | {"kind": "Pod"}, "not in `owns`"),
        ]:
            with pytest.raises(PermanentError, match=message):
                await world.reconciler.apply(world.widget, obj)
        with pytest.raises(errors.ApiError, match="belongs to a newer Widget") as caught:
            await world.reconciler.apply({"metadata": WIDGET["metadata"] | {"uid": "old"}}, config_map("own"))
        assert caught.value.code == 409


@pytest.mark.parametrize("code", [400, 403, 404, 422, 500])
@scene(virtual_time)
async def test_only_errors_that_a_user_can_fix_become_events_and_all_back_off_to_a_minute(*, code: int) -> None:
    class Failing(Recording):
        async def reconcile(self, widget: Widget) -> None:
            self.config.runs.append(self.config.host.clock.monotonic())
            raise errors.status_error(code, "", "no")

    async with World().running(Failing) as world:
        await asyncio.sleep(150)
    assert bool(world.all("events")) == (code in (400, 403, 422))
    assert world.runs[-1] - world.runs[-2] == pytest.approx(60, abs=0.1)


@pytest.mark.parametrize(
    ("finalizers", "change", "is_saved"),
    [([], DELETED, False), (["other.test/a"], DELETED, True), ([], {"labels": None}, True)],
)
@scene(virtual_time)
async def test_a_final_status_is_saved_only_if_the_object_remains(
    *, finalizers: list, change: dict, is_saved: bool
) -> None:
    class Finalizing(Recording):
        finalizer = "operators.test/cleanup"
        labels = "a=b"
        finalize_unselected = True

        async def finalize(self, widget: Widget) -> None:
            widget.status.text = "released"

    async with World(finalizers=finalizers, labels={"a": "b"}).running(Finalizing) as world:
        world.calls.clear()
        await world.edit(metadata=change)
    assert (("patch", "widgets", "ns/a", "status") in world.calls) == is_saved
    assert list(meta.finalizers(world.widget or {})) == finalizers
