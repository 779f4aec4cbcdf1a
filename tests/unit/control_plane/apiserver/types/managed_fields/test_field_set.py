"""Tests that compare field set operations with plain sets of paths."""

from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from argosy.control_plane.apiserver.types.managed_fields import field_set as sets

Paths = frozenset[tuple[str, ...]]

_PATHS = st.frozensets(
    st.lists(st.sampled_from(["f:a", "f:b", 'k:{"n":1}']), min_size=1, max_size=3).map(tuple), max_size=8
)


def _node(paths: Paths) -> dict[str, Any]:
    tree: dict[str, Any] = {}
    for path in paths:
        at = tree
        for element in path:
            at = at.setdefault(element, {})
        at["."] = {}
    return _normal(tree)


def _normal(node: dict[str, Any]) -> dict[str, Any]:
    result = {key: _normal(value) for key, value in node.items()}
    return {} if result == {".": {}} else result


def _members(node: dict[str, Any]) -> Paths:
    return frozenset(sets.iter_paths(node))


@given(_PATHS, _PATHS)
def test_field_set_operations_match_plain_sets(left: Paths, right: Paths) -> None:
    one, two = _node(left), _node(right)
    assert _members(one) == left
    assert _members(sets.union(one, two)) == left | right
    assert _members(sets.difference(one, two)) == left - right
    assert _members(sets.intersection(one, two)) == left & right
    assert one == _node(left) and two == _node(right)
    for path in left | right:
        assert sets.has_path(one, path) is (path in left)
        assert _members(sets.without_path(one, path)) == {item for item in left if item[: len(path)] != path}


@given(_PATHS, _PATHS)
def test_field_set_results_are_canonical(left: Paths, right: Paths) -> None:
    """Equal sets are equal dicts: no-ops are found by comparing them."""
    one, two = _node(left), _node(right)
    assert sets.union(one, two) == _node(left | right)
    assert sets.difference(one, two) == _node(left - right)
    assert sets.intersection(one, two) == _node(left & right)
    assert sets.is_valid_field_set(one)


def test_path_formatting_and_iteration_order() -> None:
    path = ("f:spec", "f:ports", 'k:{"containerPort":80,"protocol":"TCP"}', "f:name")
    assert sets.format_path(path) == '.spec.ports[containerPort=80,protocol="TCP"].name'
    assert sets.format_path(("f:metadata", "f:finalizers", 'v:"x"')) == '.metadata.finalizers[="x"]'
    tree = {"f:b": {}, "f:a": {"f:z": {}, ".": {}}}
    assert list(sets.iter_paths(tree)) == [("f:a",), ("f:b",), ("f:a", "f:z")]


def test_malformed_field_sets_are_invalid() -> None:
    for bad in ([], {"a": {}}, {"f:a": []}, {"k:{": {}}, {".": {"f:a": {}}}, {"f:a": {"g:b": {}}}):
        assert not sets.is_valid_field_set(bad)
    deep: dict[str, Any] = {}
    for _ in range(300):
        deep = {"f:a": deep}
    assert not sets.is_valid_field_set(deep)


@given(_PATHS, _PATHS)
def test_ordered_union_equals_the_sorted_union(left: Paths, right: Paths) -> None:
    joined = sets.sorted_union(sets.sorted_copy(_node(left)), _node(right))
    assert repr(joined) == repr(sets.sorted_copy(_node(left | right)))
    assert sets.sorted_union(joined, _node(right)) is joined
