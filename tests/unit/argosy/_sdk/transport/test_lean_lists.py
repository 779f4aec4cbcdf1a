"""Test that skipping managedFields while decoding loses nothing else, and leaves the garbage collector as it was."""

import gc
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy import meta
from argosy._sdk.decoding import collector_paused, older_collections_postponed
from argosy._sdk.transport.lean_lists import LeanListDecoder
from argosy._sdk.transport.rest import MIN_LEARNED_ITEMS
from tests.support.scene import scene
from tests.unit.argosy._sdk.transport.scripted_server import ScriptedServer, pod_list

VALUES = st.sampled_from([None, 0, "", [], 1.5, {"metadata": {"managedFields": [1]}}])
FIELDS = st.dictionaries(st.sampled_from(["name", "class", "items", "é", "managedFields"]), VALUES)
PAGES = st.lists(
    st.builds(lambda own, metadata: own | {"metadata": metadata}, FIELDS, FIELDS), min_size=1, max_size=3
)


def page(items: list[dict]) -> dict:
    return {"apiVersion": "v1", "kind": "PodList", "metadata": {"continue": "x"}, "items": items}


@given(PAGES, PAGES, PAGES)
def test_a_page_is_decoded_exactly_or_not_at_all(first: list, second: list, unseen: list) -> None:
    decoder = LeanListDecoder(second, LeanListDecoder(first, None))
    for items in (first, second, unseen):
        decoded = decoder.decode(json.dumps(page(items)).encode())
        assert decoded == page(list(map(meta.without_managed_fields, items))) or (decoded is None and items is unseen)


@scene("server.run")
async def test_fields_that_first_appear_on_a_later_page_are_kept(server: ScriptedServer) -> None:
    pods = server.connect().pods
    usual = {"kind": "Pod", "metadata": {"name": "a", "managedFields": [{}]}}
    for more in ({}, {}, {"new": 1}, {"metadata": {"new": 1}}, {"a-b": 1}, {"__dict__": 1}, {}):
        items = [usual] * MIN_LEARNED_ITEMS + [usual | more]
        server.queued += [pod_list(1, *items), pod_list(1, *items)]
        assert (await pods.lean().list()).items == list(map(meta.without_managed_fields, items))
        assert (await pods.list()).items == items


def test_the_collector_is_restored() -> None:
    with collector_paused():
        with collector_paused():
            pass
        assert not gc.isenabled()
    with pytest.raises(KeyError), collector_paused():
        raise KeyError
    assert gc.isenabled()


def test_overlapping_lists_restore_the_threshold_unless_the_program_changed_it(
    request: pytest.FixtureRequest,
) -> None:
    before = gc.get_threshold()
    request.addfinalizer(lambda: gc.set_threshold(*before))
    gc.set_threshold(700, 10)
    lists = [older_collections_postponed() for _ in range(2)]
    for each in lists:
        each.__enter__()
    assert gc.get_threshold()[1] > 10
    for each in lists:
        each.__exit__(KeyError, KeyError(), None)
    assert gc.get_threshold()[:2] == (700, 10)
    with older_collections_postponed():
        gc.set_threshold(900, 20)
    assert gc.get_threshold()[:2] == (900, 20)


@pytest.mark.parametrize(
    "item", [{}, {"metadata": {}, "_a": 1}, {"metadata": dict.fromkeys(f"k{number}" for number in range(41))}]
)
def test_irregular_objects_are_not_learned(item: dict) -> None:
    LeanListDecoder([{"metadata": dict.fromkeys(f"K_{number}" for number in range(40))}], None)
    with pytest.raises(ValueError):
        LeanListDecoder([item], None)


def test_a_page_with_broken_text_is_left_to_the_full_decoder() -> None:
    body = json.dumps(page([{"metadata": {"name": "?"}}])).encode()
    assert LeanListDecoder([{"metadata": {"name": ""}}], None).decode(body.replace(b"?", b"\xff")) is None
