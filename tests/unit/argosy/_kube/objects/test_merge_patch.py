"""Tests for JSON merge patch against the RFC's examples and algorithm."""

from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.objects.merge_patch import apply_merge_patch
from argosy._kube.objects.meta import copy
from tests.support import memory_api
from tests.unit.characters import ANY_CHARACTER

Obj = dict[str, Any]


def test_merge_patch_examples_of_the_rfc() -> None:
    for live, patch, result in (
        ({"a": "b"}, {"a": "c"}, {"a": "c"}),
        ({"a": "b"}, {"b": "c"}, {"a": "b", "b": "c"}),
        ({"a": "b", "b": "c"}, {"a": None}, {"b": "c"}),
        ({"a": ["b"]}, {"a": "c"}, {"a": "c"}),
        ({"a": {"b": "c"}}, {"a": {"b": "d", "c": None}}, {"a": {"b": "d"}}),
        ({"a": [{"b": "c"}]}, {"a": [1]}, {"a": [1]}),
        ({"e": None}, {"a": 1}, {"e": None, "a": 1}),
        ({}, {"a": {"bb": {"ccc": None}}}, {"a": {"bb": {}}}),
    ):
        assert apply_merge_patch(live, patch) == result


_TREES = st.recursive(
    st.none() | st.integers(0, 3) | st.text(ANY_CHARACTER, max_size=2),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from("abc"), inner, max_size=3),
    max_leaves=10,
)
_OBJECTS = st.dictionaries(st.sampled_from("abc"), _TREES, max_size=3)


@given(_OBJECTS, _OBJECTS)
def test_merge_patch_against_the_rfcs_algorithm(live: Obj, patch: Obj) -> None:
    before, patch_before = copy(live), copy(patch)
    assert apply_merge_patch(live, patch) == memory_api.apply_merge_patch(live, patch)
    assert live == before and patch == patch_before
