"""Watch history is bounded by age for each resource, and by size for all resources together."""

import pytest

from argosy.control_plane.apiserver.state.cache import history
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.cache.events import Change
from argosy.control_plane.apiserver.state.cache.history import History, Retention
from argosy.objects.errors import ApiError
from tests.scene import scene
from tests.unit.control_plane.apiserver.api_cases import config_map, take


def change(revision: int, size_bytes: int = 10) -> Change:
    return Change(revision, Entry("key", revision, {}, b"x" * size_bytes), None)


def test_changes_expire_after_75_seconds_and_not_before() -> None:
    busy = History()
    retention = Retention(lambda: [busy])
    for revision in range(1, 3001):
        busy.add(change(revision))
        retention.reached(revision, now_s=revision / 10)
        kept_s = (revision - busy.oldest) / 10
        assert min(revision / 10, 75) <= kept_s <= 75 + 2 * history.EXPIRE_EVERY_S + 1
    assert [item.revision for item in busy.since(0)] == list(range(busy.oldest + 1, 3001))


def test_the_newest_changes_of_a_quiet_resource_do_not_expire() -> None:
    quiet = History()
    retention = Retention(lambda: [quiet])
    for revision in range(1, 151):
        quiet.add(change(revision))
    retention.reached(150, now_s=0.0)
    retention.reached(151, now_s=3600.0)
    assert (quiet.oldest, len(quiet.since(0))) == (50, 100)


def test_busy_resources_share_one_limit_and_leave_small_histories_alone() -> None:
    quiet, *busy = histories = [History() for _ in range(21)]
    retention = Retention(lambda: histories)
    quiet.add(change(1))
    for revision in range(2, 4000):
        busy[revision % 20].add(change(revision, 10_000))
        retention.grew(10_000)
        assert sum(item.size_bytes for item in histories) <= history.MAX_TOTAL_BYTES + history.TRIM_STEP_BYTES
    assert quiet.oldest == 0
    assert min(item.size_bytes for item in busy) > history.MAX_TOTAL_BYTES / 20 / 2


@scene("with_api")
async def test_the_api_server_expires_history_by_age(api, *, monkeypatch) -> None:
    monkeypatch.setattr(history, "KEPT_CHANGES", 1)
    version = (await api.configmaps.create(config_map(n="0")))["metadata"]["resourceVersion"]
    for number in (1, 2):
        await api.configmaps.update(config_map(n=str(number)))
    watch = api.configmaps.watch(namespace="default", resource_version=version)
    assert len(await take(watch, 2)) == 2
    await watch.aclose()

    monkeypatch.setattr(history, "EXPIRE_EVERY_S", 0.0)
    monkeypatch.setattr(history, "MAX_AGE_S", 0.0)
    cache = api.server.parts.resources.require("", "configmaps").cache
    while cache.oldest <= int(version):
        await api.configmaps.update(config_map(n=str(cache.changed_revision)))
    with pytest.raises(ApiError, match="too old resource version"):
        await anext(api.configmaps.watch(namespace="default", resource_version=version))
