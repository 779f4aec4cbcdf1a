"""Tests that the cache returns lists and pages in key order after any sequence of changes."""

import random
from itertools import islice

import pytest

from argosy._kube.objects import selectors
from argosy.control_plane.apiserver.state.cache import label_views
from argosy.control_plane.apiserver.state.cache.entry import CacheEntry
from argosy.control_plane.apiserver.state.cache.label_views import MAX_CACHED_SELECTORS
from argosy.control_plane.apiserver.state.cache.resource_cache import ResourceCache

SPACES = ("a", "a-b", "a0", "b")
"""Keys of `a-b` come before those of `a`, and those of `a0` right after them."""
COLOURS = ("red", "green", "")


def entry(key: str, revision: int, colour: str) -> CacheEntry:
    space, name = key.split("/")
    metadata = {"namespace": space, "name": name, "resourceVersion": str(revision)}
    obj = {"metadata": metadata | ({"labels": {"colour": colour}} if colour else {})}
    return CacheEntry(key, revision, obj, b"{}")


def test_lists_are_in_order_after_any_changes() -> None:
    rng = random.Random(7)
    cache = ResourceCache("/registry/things/")
    there = {key: entry(key, 1, "red") for key in ("b/1", "a/7", "a-b/3", "a/10")}
    cache.reset(there.values(), 1)
    queries = {text: selectors.parse(text) for text in ("colour=red", "colour!=red", "!colour")}
    for revision in range(2, 600):
        key = f"{rng.choice(SPACES)}/{rng.randrange(20)}"
        if key in there and rng.random() < 0.4:
            del there[key]
            cache.apply_change(key, None, revision)
        else:
            there[key] = entry(key, revision, rng.choice(COLOURS))
            cache.apply_change(key, there[key], revision)
        ordered = [there[key] for key in sorted(there)]
        assert cache.select() == ordered
        space, start = rng.choice(SPACES), f"{rng.choice(SPACES)}/{rng.randrange(20)}"
        inside = [item for item in ordered if item.key.startswith(f"{space}/")]
        rest = [item for item in inside if item.key >= start]
        assert cache.select(space) == inside
        assert list(islice(cache.iter_entries(space, start=start), 3)) == rest[:3]
        assert cache.count(space, start) == len(rest)
        for labels in queries.values():
            chosen = [item for item in inside if labels.matches(item.obj["metadata"].get("labels", {}))]
            assert list(cache.select_by_labels(labels).iter_entries(space)) == chosen
        new = selectors.parse(f"colour in (green,c{revision})")
        green = [item for item in ordered if item.obj["metadata"].get("labels") == {"colour": "green"}]
        assert list(cache.select_by_labels(new).iter_entries()) == green


def test_evicted_selector_view_is_rebuilt_correctly() -> None:
    cache = ResourceCache("/registry/things/")
    cache.reset([entry("a/1", 1, "red"), entry("a/2", 1, "green")], 1)
    red = selectors.parse("colour=red")
    assert [item.key for item in cache.select_by_labels(red).iter_entries()] == ["a/1"]
    for number in range(MAX_CACHED_SELECTORS):
        assert not cache.select_by_labels(selectors.parse(f"colour=c{number}")).count()
    cache.apply_change("a/3", entry("a/3", 2, "red"), 2)
    assert [item.key for item in cache.select_by_labels(red).iter_entries()] == ["a/1", "a/3"]
    cache.reset([entry("a/4", 3, "red")], 3)
    assert [item.key for item in cache.select_by_labels(red).iter_entries()] == ["a/4"]


def test_a_new_value_of_a_label_tests_only_the_objects_that_have_it(monkeypatch: pytest.MonkeyPatch) -> None:
    cache = ResourceCache("/registry/things/")
    cache.reset([entry(f"a/{number}", 1, f"c{number % 50}") for number in range(100)], 1)
    cache.select_by_labels(selectors.parse("colour=c0"))
    read = []
    monkeypatch.setattr(label_views, "_labels", lambda each: read.append(each.key) or each.obj["metadata"]["labels"])
    assert cache.select_by_labels(selectors.parse("colour=c7,!shade")).count() == 2
    assert sorted(read) == ["a/57", "a/7"]


def test_the_view_that_admission_holds_stays_live_after_a_reload() -> None:
    cache = ResourceCache("/registry/things/")
    view = cache.entries()
    cache.reset([entry("a/1", 1, "red")], 1)
    cache.apply_change("a/2", entry("a/2", 2, "red"), 2)
    assert [item.key for item in view] == ["a/1", "a/2"]
