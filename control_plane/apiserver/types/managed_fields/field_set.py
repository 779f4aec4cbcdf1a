"""Sets of field paths, in the form that managedFields stores them (FieldsV1): a trie of plain dicts.

A node maps path elements to nodes: `f:NAME` a field or map key, `k:{...}` a list element by its keys, `v:...` one by
its value. A path is a member when its node is empty or holds `.`; a node with children and without `.` only leads to
members. The root leads, and an empty root is the empty set. Nothing here changes its arguments; results share nodes
with them, so nodes are never changed once built. Upstream: structured-merge-diff/fieldpath.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Any

import orjson

Node = dict[str, Any]
"""Element → Node. `Any` because mypy knows no recursive alias without casts at every step."""

SELF = "."
LEAF: Node = {}
_SELF_NODE: Node = {SELF: LEAF}


def is_member(node: Node) -> bool:
    return not node or SELF in node


def join(member: bool, children: Node) -> Node | None:
    """The node of a path with these children; None when nothing is left."""
    if not member:
        return children or None
    return {**_SELF_NODE, **children} if children else LEAF


def union(left: Node, right: Node) -> Node:
    """Of two roots."""
    if not right or left is right:
        return left
    if not left:
        return right
    result = dict(left)
    for element, node in right.items():
        mine = left.get(element)
        result[element] = node if mine is None else _union(mine, node)
    return result


def _union(left: Node, right: Node) -> Node:
    if left is right or (not left and not right):
        return left
    member = is_member(left) or is_member(right)
    children = union(_children(left), _children(right))
    joined = join(member, children)
    assert joined is not None
    return joined


def _children(node: Node) -> Node:
    if SELF not in node:
        return node
    return {element: child for element, child in node.items() if element != SELF}


def difference(left: Node, right: Node) -> Node:
    """The members of `left` that are not members of `right`; children of removed members stay."""
    if left.keys().isdisjoint(right):
        return left
    result: Node = {}
    for element, node in left.items():
        other = right.get(element)
        if other is None or element == SELF:
            result[element] = node
            continue
        if not node and not other:
            continue
        kept = join(is_member(node) and not is_member(other), difference(_children(node), _children(other)))
        if kept is not None:
            result[element] = kept
    return result


def intersection(left: Node, right: Node) -> Node:
    result: Node = {}
    for element, node in left.items():
        other = right.get(element)
        if other is None or element == SELF:
            continue
        kept = join(is_member(node) and is_member(other), intersection(_children(node), _children(other)))
        if kept is not None:
            result[element] = kept
    return result


def without(root: Node, path: tuple[str, ...]) -> Node:
    """`root` without the path and everything below it."""
    element, rest = path[0], path[1:]
    node = root.get(element)
    if node is None or (rest and not node):
        return root
    result = dict(root)
    if rest and (kept := without(node, rest)):
        result[element] = kept
    else:
        del result[element]
    return result


def in_order(node: Node) -> Node:
    """The same with its elements sorted, as upstream writes them: some compare the text."""
    elements = _sort(node) if len(node) > 1 else node
    return {element: in_order(child) if (child := node[element]) else LEAF for element in elements}


def union_in_order(left: Node, right: Node) -> Node:
    """`in_order` of the union of two roots, of which `left` is in order. It costs what `right` holds, and is `left`
    itself where that has it all."""
    changed: Node = {}
    for element, node in right.items():
        mine = left.get(element)
        if mine is None:
            changed[element] = in_order(node)
        elif mine and node:
            if (joined := union_in_order(mine, node)) is not mine:
                changed[element] = joined
        elif not is_member(mine):
            changed[element] = {**_SELF_NODE, **mine}
        elif node:
            changed[element] = in_order({**_SELF_NODE, **node})
    if not changed:
        return left
    result = {**left, **changed}
    return result if len(result) == len(left) else {element: result[element] for element in _sort(result)}


def _sort(elements: Iterable[str]) -> list[str]:
    """Fields by name, then list elements by their keys, then by value."""
    found = sorted(elements)
    if len(found) > 1 and found[-1] > "i:":
        found.sort(key=_place)
    return found


@lru_cache(maxsize=4096)
def _place(element: str) -> tuple[object, ...]:
    """Numbers stand in their own order, not in that of their digits."""
    head, text = element[:2], element[2:]
    if head == "k:":
        keys = orjson.loads(text)
        return (2, *(part for name in sorted(keys) for part in (name, *_rank(keys[name]))))
    if head == "v:":
        return (3, *_rank(orjson.loads(text)))
    return (4, int(text)) if head == "i:" else (1, element)


def _rank(value: object) -> tuple[int, object]:
    """Values of unlike types are not compared."""
    if isinstance(value, bool):
        return 2, value
    if isinstance(value, int | float):
        return 0, value
    return (1, value) if isinstance(value, str) else (3, orjson.dumps(value, option=orjson.OPT_SORT_KEYS))


def has(root: Node, path: tuple[str, ...]) -> bool:
    node = root
    for element in path:
        found = node.get(element)
        if found is None:
            return False
        node = found
    return is_member(node)


def paths(root: Node) -> Iterator[tuple[str, ...]]:
    """Every member, parents before children, in upstream's order."""
    yield from _paths(root, ())


def _paths(node: Node, prefix: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    elements = _sort(element for element in node if element != SELF)
    for element in elements:
        if is_member(node[element]):
            yield (*prefix, element)
    for element in elements:
        if node[element]:
            yield from _paths(node[element], (*prefix, element))


def path_text(path: tuple[str, ...]) -> str:
    """`.spec.template.spec.containers[name="nginx"].image`."""
    return "".join(_element_text(element) for element in path)


def _element_text(element: str) -> str:
    head, text = element[:2], element[2:]
    if head == "f:":
        return f".{text}"
    if head == "k:":
        keys = orjson.loads(text)
        return "[" + ",".join(f"{name}={_format_value(keys[name])}" for name in sorted(keys)) + "]"
    if head == "v:":
        return f"[={text}]"
    return f"[{text}]"


def _format_value(value: object) -> str:
    return orjson.dumps(value).decode()


def is_valid(node: Any, depth: int = 0) -> bool:
    """Whether decoded JSON is a field set at all: a client may have written it."""
    if not isinstance(node, dict) or depth > 200:
        return False
    for element, child in node.items():
        if element == SELF:
            if child != {}:
                return False
            continue
        if element[:2] not in ("f:", "k:", "v:", "i:") or not is_valid(child, depth + 1):
            return False
        if element[:2] == "k:" and not _is_key(element[2:]):
            return False
    return True


def _is_key(text: str) -> bool:
    try:
        return isinstance(orjson.loads(text), dict)
    except orjson.JSONDecodeError:
        return False
