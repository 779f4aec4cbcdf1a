"""Tests for the number of seats that lists and watches take."""

import pytest

from argosy.control_plane.apiserver.access.auth.attributes import AuthzAttributes
from argosy.control_plane.apiserver.access.flow.control import FlowControl
from argosy.control_plane.apiserver.access.flow.list_cost import estimate_seats
from argosy.control_plane.apiserver.state.cache.entry import CacheEntry
from argosy.control_plane.apiserver.state.cache.resource_cache import ResourceCache
from argosy.control_plane.apiserver.state.request import ListOptions, User
from tests.support.scene import scene
from tests.unit.control_plane.apiserver.api_cases import assert_rejected


@pytest.mark.parametrize(
    ("verb", "name", "options", "by_size", "in_1_33"),
    [
        ("list", "", ListOptions(), 10, 4),
        ("list", "a", ListOptions(), 1, 1),
        ("list", "", ListOptions(limit=21, label_selector="a"), 3, 4),
        ("list", "", ListOptions(limit=150, resource_version="5"), 15, 3),
        ("list", "", ListOptions(limit=21, continue_="x", label_selector="a"), 20, 5),
        ("list", "", ListOptions(resource_version="5", resource_version_match="Exact"), 40, 8),
        ("watch", "", ListOptions(), 10, 1),
        ("watch", "", ListOptions(resource_version="5", send_initial_events=True), 10, 1),
        ("watch", "", ListOptions(resource_version="5"), 1, 1),
    ],
)
def test_seats_for_400_objects_of_10_kb(verb, name, options, by_size, in_1_33, emulate) -> None:
    cache = ResourceCache("/")
    for count in (500, 400):
        cache.reset((CacheEntry(str(at), 1, {}, bytes(10_000)) for at in range(count)), 1)
    action = AuthzAttributes(User("jane"), verb, name=name)
    assert estimate_seats(action, options, cache) == by_size
    emulate("1.33")
    assert estimate_seats(action, options, cache) == in_1_33


@scene("with_api")
async def test_seats_follow_the_stored_size_up_to_the_limit_of_the_level(api, *, monkeypatch) -> None:
    in_use = []
    release = FlowControl.release_seat

    def observe(self, flow, seats=1) -> None:
        if flow.distinguisher == "alice":
            in_use.append(flow.level.seats_in_use)
        release(self, flow, seats)

    monkeypatch.setattr(FlowControl, "release_seat", observe)
    maps = api.client().resource("", "v1", "configmaps")
    for write in (
        lambda: maps.create({"metadata": {"name": "a", "namespace": "default"}, "data": {"a": "x" * 950_000}}),
        lambda: maps.patch("a", {"data": {"a": "x" * 250_000}}, namespace="default"),
        lambda: maps.create({"metadata": {"name": "b", "namespace": "default"}}),
        lambda: maps.delete("a", namespace="default"),
    ):
        await write()
        await maps.list()  # This waits for the watch cache.
        await assert_rejected(api.client("alice").resource("", "v1", "configmaps").list(), 403)
    assert in_use == [8, 3, 3, 1]
