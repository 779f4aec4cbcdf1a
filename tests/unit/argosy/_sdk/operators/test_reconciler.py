"""A reconciler's methods for the objects that it owns."""

import asyncio

import pytest

from argosy import JsonObject, PermanentError, Reconciler, Resource, Watch, meta
from tests.e2e.operators.widgets import Widget, config_map
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import World


@pytest.fixture(autouse=True)
def apply_by_replacing(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stand in for server-side apply, which the in-memory API lacks."""

    async def apply(self: Resource, obj: JsonObject, **_options: object) -> JsonObject:
        return await (self.update if (await self.list()).items else self.create)(obj)

    monkeypatch.setattr(Resource, "apply", apply)


class Owning(Reconciler):
    resource, owns = Widget, ("configmaps",)
    adopts = False
    child = config_map("c", text="ours")

    async def reconcile(self, widget: Widget) -> None:
        await self.apply(widget, self.child, adopt=self.adopts)
        self.config.runs = [meta.name(each) for each in self.owned(widget, "configmaps")]


def text(world: World) -> str:
    return world.one("configmaps", "ns/c")["data"]["text"]


@scene(virtual_time)
async def test_an_owned_object_is_written_only_when_it_has_drifted() -> None:
    async with World().running(Owning) as world:
        assert world.runs == ["c"]
        for change, writes in (
            ({"status": {"a": 1}}, 0),
            ({"data": {"text": "x"}}, 1),
            ({"metadata": {"labels": None}}, 1),
        ):
            world.calls.clear()
            world.change("configmaps", "ns/c", change)
            await asyncio.sleep(1)
            assert (len(world.calls), text(world)) == (writes, "ours")


@pytest.mark.parametrize("labels", ["", "app.kubernetes.io/managed-by=op"])
@pytest.mark.parametrize(
    ("owner", "adopts", "wanted"),
    [("", False, "theirs"), ("", True, "ours"), ("b", True, "theirs"), ("a", False, "ours")],
)
@scene(virtual_time)
async def test_an_object_of_someone_else_is_left_alone_until_it_is_gone(
    *, labels: str, owner: str, adopts: bool, wanted: str
) -> None:
    world = World()
    existing = config_map("c", "ns", text="theirs")
    if owner:
        existing["metadata"]["ownerReferences"] = [meta.owner_reference(world.widget) | {"name": owner, "uid": "old"}]
    world.put("configmaps", existing)
    async with world.running(
        type("Taking", (Owning,), {"adopts": adopts, "owns": (Watch("configmaps", labels=labels),)})
    ):
        assert text(world) == wanted
        world.remove("configmaps", "ns/c")
        await asyncio.sleep(20)
        assert text(world) == "ours"


@scene(virtual_time)
async def test_writing_an_owned_object_does_not_defeat_backoff() -> None:
    class Failing(Owning):
        async def reconcile(self, widget: Widget) -> None:
            self.config.runs.append(await self.apply(widget, config_map("c", text=str(len(self.config.runs)))))
            raise RuntimeError

    async with World().running(Failing) as world:
        await asyncio.sleep(30)
        assert 10 < len(world.runs) < 20


@pytest.mark.parametrize("target", ["itself", "child"])
@scene(virtual_time)
async def test_writes_through_the_client_do_not_defeat_backoff_but_those_of_others_end_it(*, target: str) -> None:
    class Failing(Owning):
        async def reconcile(self, widget: Widget) -> None:
            self.config.runs.append(widget.spec.text)
            if target == "itself":
                patch = {"metadata": {"annotations": {"attempts": str(len(self.config.runs))}}}
                await Widget.resource(self.client).patch("a", patch, namespace="ns")
            else:
                child = config_map("c", "ns")
                child["metadata"]["ownerReferences"] = [meta.owner_reference(widget.to_dict())]
                await self.client.configmaps.create(child)
                await self.client.configmaps.delete("c", namespace="ns")
            raise RuntimeError

    async with World().running(Failing) as world:
        await asyncio.sleep(45)
        assert 10 < len(world.runs) < 20
        await world.edit(spec={"text": "new"})
        assert world.runs[-1] == "new"


@scene(virtual_time)
async def test_the_late_event_of_a_failed_runs_write_is_not_lost_once_a_retry_has_succeeded() -> None:
    class Once(Owning):
        async def reconcile(self, widget: Widget) -> None:
            self.config.runs.append(len(self.owned(widget, "configmaps")))
            if len(self.config.runs) == 1:
                self.config.flowing.clear()
                await self.apply(widget, self.child)
                raise RuntimeError

    world = World()
    world.change(
        "widgets", "ns/a", {"status": {"observedGeneration": meta.generation(world.widget), "conditions": []}}
    )
    async with world.running(Once):
        world.flowing.set()
        await asyncio.sleep(5)
        assert world.runs == [0, 0, 1]


@scene(virtual_time)
async def test_wrong_calls_are_explained() -> None:
    class Wrong(Owning):
        async def reconcile(self, widget: Widget) -> None:
            for child, message in (
                (config_map(""), "needs metadata.name"),
                (config_map("c", "other"), "outside its namespace"),
                ({"kind": "Pod"}, "not in `owns`"),
            ):
                with pytest.raises(PermanentError, match=message):
                    await self.apply(widget, child)
            with pytest.raises(ValueError, match="pass the namespace"):
                self.get("configmaps", "c")
            with pytest.raises(ValueError, match="add them to `watches`"):
                self.list("pods")
            self.config.runs = [self.get(Widget, "a", "ns").name, self.list(Widget, "other")]
            self.event(widget, "Checked", "all")

    async with World().running(Wrong) as world:
        assert (world.runs, world.all("events")[0]["type"]) == (["a", []], "Normal")
