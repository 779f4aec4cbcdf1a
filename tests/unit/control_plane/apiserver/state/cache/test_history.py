"""Watch history is bounded by age for each resource, and by size for all resources together."""

import pytest

from argosy._kube.objects.errors import ApiError
from argosy.control_plane.apiserver.state.cache import history
from argosy.control_plane.apiserver.state.cache.entry import CacheEntry
from argosy.control_plane.apiserver.state.cache.events import ObjectChange
from argosy.control_plane.apiserver.state.cache.history import ChangeHistory, HistoryRetention
from tests.support.scene import scene
from tests.unit.control_plane.apiserver.api_cases import config_map, take_events


def change(revision: int, size_bytes: int = 10) -> ObjectChange:
    return ObjectChange(revision, CacheEntry("key", revision, {}, b"x" * size_bytes), None)


def test_changes_expire_after_75_seconds_and_not_before() -> None:
    busy = ChangeHistory()
    retention = HistoryRetention(lambda: [busy])
    for revision in range(1, 3001):
        busy.add(change(revision))
        retention.record_revision(revision, now_s=revision / 10)
        kept_s = (revision - busy.oldest_revision) / 10
        assert min(revision / 10, 75) <= kept_s <= 75 + 2 * history.EXPIRY_INTERVAL_S + 1
    assert [item.revision for item in busy.changes_since(0)] == list(range(busy.oldest_revision + 1, 3001))


def test_the_newest_changes_of_a_quiet_resource_do_not_expire() -> None:
    quiet = ChangeHistory()
    retention = HistoryRetention(lambda: [quiet])
    for revision in range(1, 151):
        quiet.add(change(revision))
    retention.record_revision(150, now_s=0.0)
    retention.record_revision(151, now_s=3600.0)
    assert (quiet.oldest_revision, len(quiet.changes_since(0))) == (50, 100)


def test_busy_resources_share_one_limit_and_leave_small_histories_alone() -> None:
    quiet, *busy = histories = [ChangeHistory() for _ in range(21)]
    retention = HistoryRetention(lambda: histories)
    quiet.add(change(1))
    for revision in range(2, 4000):
        busy[revision % 20].add(change(revision, 10_000))
        retention.record_growth(10_000)
        assert sum(item.size_bytes for item in histories) <= history.MAX_TOTAL_BYTES + history.TRIM_STEP_BYTES
    assert quiet.oldest_revision == 0
    assert min(item.size_bytes for item in busy) > history.MAX_TOTAL_BYTES / 20 / 2


@scene("with_api")
async def test_the_api_server_expires_history_by_age(api, *, monkeypatch) -> None:
    monkeypatch.setattr(history, "MIN_RETAINED_CHANGES", 1)
    version = (await api.configmaps.create(config_map(n="0")))["metadata"]["resourceVersion"]
    for number in (1, 2):
        await api.configmaps.update(config_map(n=str(number)))
    watch = api.configmaps.watch(namespace="default", resource_version=version)
    assert len(await take_events(watch, 2)) == 2
    await watch.aclose()

    monkeypatch.setattr(history, "EXPIRY_INTERVAL_S", 0.0)
    monkeypatch.setattr(history, "MAX_CHANGE_AGE_S", 0.0)
    cache = api.server.components.resources.require("", "configmaps").cache
    while cache.oldest_revision <= int(version):
        await api.configmaps.update(config_map(n=str(cache.changed_revision)))
    with pytest.raises(ApiError, match="too old resource version"):
        await anext(api.configmaps.watch(namespace="default", resource_version=version))
