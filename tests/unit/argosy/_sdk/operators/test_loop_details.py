"""The limits, reports and rarer cases of a reconciler's loop, on virtual time."""

import asyncio
import dataclasses
import itertools
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from argosy import ApiError, CustomResource, Model, PermanentError, Permission, Reconciler, Resource, Watch, meta
from argosy._kube.objects import errors
from argosy._sdk.operators import status
from argosy._sdk.operators.caches import OperatorInformers
from argosy._sdk.operators.declaration import Declaration
from argosy._sdk.operators.field_ownership import sole_ownership_patch
from argosy._sdk.operators.object_writer import ObjectWriter, UnsavedStatus
from argosy._sdk.operators.own_writes import Change, FollowUps, OwnWrites, Progress, progress_between
from argosy._sdk.operators.resource_types import ResourceType, resolve
from argosy._sdk.operators.webhooks.admission import AdmissionHook
from argosy._sdk.operators.webhooks.configurations import Endpoint
from tests.e2e.operators.widgets import Widget, config_map
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._sdk.operators.harness import DELETED, WIDGET, World
from tests.unit.argosy._sdk.operators.test_caches import Recording, campaigning
from tests.unit.argosy._sdk.operators.test_field_ownership import entry


class Timed(Reconciler):
    resource = Widget

    async def reconcile(self, widget: Widget) -> object:
        self.config.runs.append(self.config.host.clock.monotonic())
        return await self.work(widget)

    async def work(self, widget: Widget) -> object: ...


def doing(work, **attributes: object) -> type[Timed]:
    return type("Working", (Timed,), {"work": staticmethod(work), **attributes})


def last_gap_s(world: World) -> float:
    return round(world.runs[-1] - world.runs[-2], 2)


@scene(virtual_time)
async def test_sixteen_objects_are_reconciled_at_once() -> None:
    world = World()
    for number in range(16):
        world.put("widgets", WIDGET | {"metadata": {"name": str(number), "namespace": "ns"}})
    async with world.running(doing(lambda _: asyncio.sleep(99))):
        assert len(world.runs) == 16


@scene(virtual_time)
async def test_a_reconciler_that_always_wants_to_run_gets_four_runs_a_second() -> None:
    async with World().running(doing(AsyncMock(return_value=0))) as world:
        assert last_gap_s(world) == 0.25


@scene(virtual_time)
async def test_a_resync_comes_up_to_a_tenth_early() -> None:
    world = World()
    world.host = dataclasses.replace(world.host, rng=SimpleNamespace(random=lambda: 0.75))
    async with world.running(doing(AsyncMock(return_value=None), resync_period_s=100)):
        await asyncio.sleep(200)
        assert last_gap_s(world) == 92.5


@pytest.mark.parametrize(
    ("code", "failures", "count"), [(409, 8, 0), (409, 9, 1), (409, 10, 2), (408, 10, 0), (410, 10, 0)]
)
@scene(virtual_time)
async def test_the_ninth_conflict_in_a_row_becomes_an_event(*, code: int, failures: int, count: int) -> None:
    work = AsyncMock(side_effect=[errors.status_error(code, "", "no")] * failures + [None] * 9)
    async with World().running(doing(work)) as world:
        assert sum(event["count"] for event in world.all("events")) == count


@pytest.mark.parametrize(
    ("outcome", "message", "terminal"),
    [
        (TimeoutError("the database is slow"), "the database is slow", 0),
        (PermanentError("no"), "no", 1),
        ("5", "not '5'", 0),
    ],
)
@scene(virtual_time)
async def test_a_failure_is_reported_in_its_own_words(*, outcome: object, message: str, terminal: int) -> None:
    world = World()
    world.put("widgets", world.widget | {"status": {"observedGeneration": 1, "conditions": []}})
    failing = doing(AsyncMock(side_effect=itertools.chain([outcome], itertools.repeat(None))), reconcile_timeout_s=9)
    async with campaigning(world, failing) as runtime:
        assert [event["message"].endswith(message) for event in world.all("events")] == [True]
        assert runtime._term.controllers[0].terminal_errors == terminal


@pytest.mark.parametrize(("code", "is_logged"), [(400, True), (401, False)])
@scene(virtual_time)
async def test_a_failed_runs_unsaved_status_is_logged_unless_that_was_explained(
    *, code: int, is_logged: bool, caplog: pytest.LogCaptureFixture
) -> None:
    async def work(widget: Widget) -> None:
        widget.status.text = str(len(world.runs))
        raise RuntimeError

    world = World()
    world.reject(errors.status_error(code, "", "no"))
    client = await world.connect()
    client.reports_warnings = True
    async with campaigning(world, doing(work), client):
        assert ("cannot save the status" in caplog.text) == is_logged


@scene(virtual_time)
async def test_a_failed_run_that_changed_nothing_and_a_built_in_kind_write_no_status() -> None:
    async def work(obj: dict) -> None:
        seen.append("status" in obj)

    seen = []
    world = World()
    world.put("configmaps", config_map("c", "ns"))
    async with world.running(doing(AsyncMock(side_effect=errors.internal("no"))), doing(work, resource="configmaps")):
        assert (world.calls, seen) == ([], [False])


@scene(virtual_time)
async def test_a_filter_also_ignores_the_reconcilers_own_status_writes() -> None:
    async def work(widget: Widget) -> None:
        widget.status.text = f"at 12:00:{len(world.runs):02}"

    world = World()
    async with world.running(doing(work, event_filter=lambda _old, _new: False)):
        await world.edit(spec={"copies": 2})
        await asyncio.sleep(99)
        assert len(world.runs) == 1


@pytest.mark.parametrize(("code", "attempts_s"), [(403, [5, 5.125]), (500, [5, 5.625, 6, 6.625])])
@scene(virtual_time)
async def test_a_term_that_ends_spends_a_second_on_statuses_that_may_yet_be_saved(
    *, code: int, attempts_s: list, monkeypatch
) -> None:
    async def work(widget: Widget) -> None:
        widget.status.text = "begun"
        await asyncio.Event().wait()

    async def reject(*_: object, **_options: object) -> None:
        times_s.append(asyncio.get_running_loop().time())
        await asyncio.sleep(0.125)
        raise errors.status_error(code, "", "no")

    times_s = []
    async with World().running(doing(work)):
        monkeypatch.setattr(Resource, "patch", reject)
    assert times_s == attempts_s


@scene(virtual_time)
async def test_whole_objects_win_over_metadata_and_the_caches_of_one_resource_add_up() -> None:
    class Watching(Recording):
        watches = (Watch("configmaps", metadata_only=True), Watch("configmaps", labels="a=b"))

    world = World()
    world.put("configmaps", config_map("other", "ns"))
    world.put(
        "configmaps", {**config_map("", a="b"), "metadata": {"name": "own", "namespace": "ns", "labels": {"a": "b"}}}
    )
    async with campaigning(world, Watching, watch_namespaces=["ns", "second"]):
        world.change("configmaps", "ns/own", {"data": {"a": "c"}})
        await asyncio.sleep(1)
        assert [meta.name(obj) for obj in world.reconciler.list("configmaps")] == ["own", "other"]
        assert world.reconciler.get("configmaps", "own", "ns")["data"] == {"a": "c"}
        assert meta.name(world.reconciler.get("configmaps", "other", "ns")) == "other"
        world.reconciler.event(world.widget, "Odd", "", warning=True)
        await asyncio.sleep(1)
    assert [event["type"] for event in world.all("events")] == ["Warning"]


@scene(virtual_time)
async def test_a_cluster_scoped_owner_needs_namespaces_and_keeps_other_owners(
    *, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Nodes(Reconciler):
        resource = "nodes"
        owns = ("configmaps", "namespaces")

        async def reconcile(self, node: dict) -> None:
            with pytest.raises(PermanentError, match=r"needs metadata\.namespace"):
                await self.apply(node, config_map("c"))
            owners = [{"uid": uid} for uid in "amz"]
            await self.apply(
                node, config_map("c") | {"metadata": {"name": "c", "namespace": "ns", "ownerReferences": owners}}
            )
            await self.apply(node, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "n"}})

    monkeypatch.setattr(Resource, "apply", apply := AsyncMock(return_value={}))
    world = World()
    world.put("nodes", {"metadata": {"name": "node", "uid": "m"}})
    async with world.running(Nodes):
        child, namespace = (call.args[0] for call in apply.call_args_list)
    assert [(each["uid"], each.get("controller")) for each in meta.owner_references(child)] == [
        ("a", None),
        ("z", None),
        ("m", True),
    ]
    assert ("namespace" in namespace["metadata"], apply.call_args.kwargs) == (
        False,
        {"field_manager": "op", "force": True},
    )


@pytest.mark.parametrize(
    ("declared", "applied", "change", "writes"),
    [
        ({}, {}, {"metadata": {"labels": {"theirs": "a"}, "annotations": {"theirs": "a"}}}, 0),
        ({}, {"status": {"a": 1}}, {"status": {"a": 2}}, 1),
        ({}, {"type": "a"}, {"type": "b"}, 1),
        ({"metadata_only": True}, {}, {}, 1),
    ],
)
@scene(virtual_time)
async def test_an_object_is_applied_again_if_an_applied_part_may_have_changed(
    *, declared: dict, applied: dict, change: dict, writes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = World()
    monkeypatch.setattr(
        Resource, "apply", apply := AsyncMock(side_effect=lambda obj, **_: world.put("configmaps", obj))
    )
    async with world.running(type("Owning", (Recording,), {"owns": (Watch("configmaps", **declared),)})):
        await world.reconciler.apply(world.widget, config_map("c") | applied)
        world.change("configmaps", "ns/c", change)
        await asyncio.sleep(1)
        await world.reconciler.apply(world.widget, config_map("c") | applied)
    assert apply.call_count == 1 + writes


async def writer_for(world: World, queued: list) -> ObjectWriter:
    types = {("operators.test", "widgets"): resolve(Widget)}
    informers = OperatorInformers(await world.connect(), world.host, (), types)
    writer = ObjectWriter(informers.cache(Watch(Widget)), OwnWrites(queued.append))
    assert not informers.has_synced
    informers.start()
    await informers.wait_synced()
    return writer


@scene(virtual_time)
async def test_a_finalizer_is_removed_despite_a_conflict_but_not_added() -> None:
    world = World(finalizers=["a/old"])
    writer = await writer_for(world, [])
    stale = world.widget
    await world.edit(spec={"copies": 2})
    with pytest.raises(ApiError, match="has been modified"):
        await writer.set_finalizers(stale, add="a/new", remove=())
    assert not meta.finalizers(await writer.set_finalizers(stale, remove=["a/old"]))
    assert world.outdated == ["widgets"] * 2


@pytest.mark.parametrize(
    ("cached", "shows_write"),
    [
        ({"resourceVersion": "9"}, True),
        ({"resourceVersion": "1"}, False),
        ({"resourceVersion": "x"}, False),
        ({"uid": "other"}, False),
    ],
)
@scene(virtual_time)
async def test_a_write_is_shown_until_the_cache_has_it_or_has_lost_it(*, cached: dict, shows_write: bool) -> None:
    world = World()
    world.revision = 9
    writer = await writer_for(world, [])
    world.flowing.clear()
    old = world.widget
    written = await writer.set_finalizers(old, add="a/new", remove=())
    new = old | {"metadata": old["metadata"] | cached}
    writer._cached.informer._apply(new)
    assert writer.current("ns/a") == (written if shows_write else new)


@pytest.mark.parametrize(
    ("fields", "kept"),
    [
        (["status.text", "spec.a", None], {"text": "old", "id": 1, "observedGeneration": 1}),
        (["status.id.a"], {"text": "new", "observedGeneration": 1}),
        (["spec.a"], None),
    ],
)
@scene(virtual_time)
async def test_an_invalid_field_falls_back_to_its_stored_value_and_generation(
    *, fields: list, kept: dict | None
) -> None:
    world = World()
    await world.edit(status={"text": "old", "observedGeneration": 1})
    writer = await writer_for(world, [])
    writer.unsaved["ns/a"] = UnsavedStatus(world.widget, {"text": "new", "id": 1, "observedGeneration": 2}, {})
    world.reject(errors.status_error(422, "Invalid", "no", {"causes": [{"field": field} for field in fields]}))
    with pytest.raises(ApiError):
        await writer.save_status("ns/a")
    assert [each.status for each in writer.unsaved.values()] == ([kept] if kept else [])


@pytest.mark.parametrize(("meanwhile", "queued"), [("deleted", []), ("changed", ["ns/a"]), ("nothing", [])])
@scene(virtual_time)
async def test_only_a_status_that_another_writer_overruled_runs_again(
    *, meanwhile: str, queued: list, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO")
    world = World()
    writer = await writer_for(world, world.runs)
    writer.unsaved["ns/a"] = UnsavedStatus(world.widget, {"text": "ours"}, {})
    if meanwhile == "deleted":
        world.remove("widgets", "ns/a")
    if meanwhile == "changed":
        await world.edit(status={"text": "theirs"})
    assert (await writer.save_status("ns/a"), world.runs, writer.unsaved) == (world.widget, queued, {})
    assert ("was deleted before its status was saved" in caplog.text) == (meanwhile == "deleted")


@pytest.mark.parametrize("code", [403, 500])
@scene(virtual_time)
async def test_an_object_that_cannot_be_read_is_not_taken_for_deleted(*, code: int, monkeypatch) -> None:
    class Finalizing(Recording):
        finalizer = "operators.test/cleanup"

        async def finalize(self, widget: Widget) -> None: ...

    async with World().running(Finalizing) as world:
        with monkeypatch.context() as patching:
            patching.setattr(Resource, "get", AsyncMock(side_effect=errors.status_error(code, "", "no")))
            await world.edit(metadata=DELETED)
        assert world.widget is not None
        await asyncio.sleep(10)
        assert world.widget is None


def test_a_run_remembers_256_of_its_own_writes() -> None:
    queued = []
    writes = OwnWrites(queued.append)
    changes = [Change("uid", "", str(version)) for version in range(257)]
    writes.begin("a")
    for change in changes:
        writes.wrote("a", change)
    writes.end("a", failed=False)
    for change in changes:
        writes.saw("a", change)
    assert queued == ["a"]


def test_ticks_and_early_steps_share_a_streak_that_progress_or_deletion_ends() -> None:
    follow_ups = FollowUps()
    for reset in (
        lambda: follow_ups.forget("a"),
        lambda: follow_ups.delay_s("a", Progress.STATE, wants_to_wait=False),
    ):
        assert [follow_ups.delay_s("a", Progress.TIMES, wants_to_wait=False) for _ in range(2)] == [0, 30]
        reset()
    assert progress_between({"a": 1, "b": 2}, {"b": 2, "a": 1}) is Progress.NONE


def test_adoption_leaves_subresources_and_drops_a_manager_with_nothing_left() -> None:
    ours = entry("op", "Apply", "spec.replicas")
    kept = [entry("hpa", "Update", "spec.replicas") | {"subresource": "scale"}, {"manager": "empty"}, ours]
    earlier = [entry("op", "Update", "spec.replicas"), entry("helm", "Apply", "spec.replicas")]
    stored = {"metadata": {"resourceVersion": "7", "managedFields": earlier + kept}}
    assert sole_ownership_patch(stored, "op") == {"metadata": {"resourceVersion": "7", "managedFields": kept}}


class Strict(Model):
    id: str


@pytest.mark.parametrize(("hint", "prepared"), [(Strict | None, None), (dict[str, list] | None, {})])
def test_a_status_is_prepared_unless_it_has_required_fields(hint: object, prepared: object) -> None:
    class Reported(CustomResource, group="status.test", version="v1"):
        status: hint = None
        zone: str = ""

    status.prepare(obj := Reported())
    assert obj.status == prepared
    obj.status = Strict(id="a")
    with pytest.raises(TypeError, match="needs the field `conditions"):
        status.set_condition(obj, "Ready", True, "Done", "", 0)


def test_a_condition_is_replaced_in_its_place_and_keeps_its_time_while_it_holds() -> None:
    for obj in (Widget.from_dict(WIDGET), dict(WIDGET)):
        for now_s, (name, value) in enumerate(
            [("A", True), ("Z", True), ("M", True), ("N", True), ("M", True), ("Z", False)]
        ):
            status.set_condition(obj, name, value, "Why", "", now_s)
        conditions = status.salvage(obj).fields["conditions"]
        assert [each["type"] + each["lastTransitionTime"][-2] for each in conditions] == ["A0", "Z5", "M2", "N3"]


def test_a_status_without_any_usable_part_is_not_saved_as_empty() -> None:
    assert status.salvage({}) == ({}, [])
    with pytest.raises(TypeError, match="OSError cannot be converted"):
        status.salvage({"status": OSError()})


@pytest.mark.parametrize(
    "record", [AdmissionHook, Declaration, Endpoint, Permission, ResourceType, UnsavedStatus, Watch]
)
def test_records_that_threads_and_terms_share_are_read_only(record: type) -> None:
    with pytest.raises(dataclasses.FrozenInstanceError):
        setattr(object.__new__(record), dataclasses.fields(record)[0].name, None)


@scene(virtual_time)
async def test_the_events_behind_an_interrupted_write_are_flushed_when_a_term_ends() -> None:
    async with World().running(Recording) as world:
        world.fail = lambda _verb, _resource, obj: errors.unavailable("away") if obj["reason"] == "Retried" else None
        for reason in ("Retried", "Queued"):
            world.reconciler.event(world.widget, reason, "")
        await asyncio.sleep(0.1)
    assert [event["reason"] for event in world.all("events")] == ["Queued"]
