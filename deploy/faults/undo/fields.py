"""Finds the fields in which two versions of an object differ, and takes such changes back. This is pure."""

from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final

import msgspec

from argosy._kube.objects import meta
from argosy._kube.objects.merge_patch import is_json_equal
from argosy._kube.objects.types import JsonObject

_GROUPS: Final = ("affinity", "annotations", "labels", "lifecycle", "limits", "metadata", "requests", "resources")
"""The objects whose fields are independent. Any other, such as a probe, may be invalid without one of its fields."""
_STRATEGIES: Final = ("strategy", "updateStrategy")
"""The objects whose `type` decides which other fields they may have."""
_TEMPLATE: Final = ("spec", "template")


class Item(msgspec.Struct, frozen=True):
    """The item with this name in a list such as `containers`. Its position may change meanwhile."""

    name: str


type Path = tuple[str | Item, ...]


class FieldChange(msgspec.Struct, frozen=True):
    """The change of one field. None stands for a field that is absent."""

    path: Path
    old: Any = None
    new: Any = None


def list_changes(before: JsonObject, after: JsonObject) -> list[FieldChange]:
    """Return the differences in the spec, labels and annotations of an object."""
    return list(_compare((), _select(before), _select(after)))


def format_path(path: Path) -> str:
    """Return a path as in `spec.containers[api].image`."""
    return "".join(f"[{each.name}]" if isinstance(each, Item) else f".{each}" for each in path).removeprefix(".")


def split_additions(changes: Sequence[FieldChange]) -> Iterator[FieldChange]:
    """Yield the smallest changes that can be taken back alone. An added `lifecycle` yields its hooks."""
    for change in changes:
        if change.old is None and change.new and isinstance(change.new, dict) and change.path[-1] in _GROUPS:
            yield from split_additions(
                [FieldChange((*change.path, key), None, new) for key, new in change.new.items()]
            )
        else:
            yield change


def revert(obj: JsonObject, changes: Sequence[FieldChange], adopted: Collection[Path] = ()) -> JsonObject:
    """Return an object without those of the changes that it still has. The argument is not modified.

    `adopted` are the paths from `split_additions` whose values must stay.
    """
    left = list_remaining(obj, changes)
    edited = {each.path for each in left if not is_json_equal(read(obj, each.path), each.new)}
    staying = {each.path for each in left if each.path in edited or each.path in adopted}
    if any(path[:2] == _TEMPLATE and read(obj, path) is not None for path in edited):
        # Whoever has tuned one part of a fix relies on the rest, as a longer hook does on the grace period.
        staying |= {each.path for each in left if each.path[:2] == _TEMPLATE}
    parents = {path[:-1] for path in staying}
    for change in left:
        parent = change.path[:-1]
        # What replaced a removed field may have to stay, and fields such as a probe's handlers exclude each other.
        is_excluded = parent in parents and (change.new is None or parent[-1] in _STRATEGIES)
        if change.path not in staying and not is_excluded:
            obj = _write(obj, change.path, change.old)
    for change in changes:
        if change.old is None and _is_hollow(read(obj, change.path)) and not _is_hollow(change.new):
            obj = _write(obj, change.path, None)
    return obj


def list_remaining(obj: JsonObject, changes: Sequence[FieldChange]) -> list[FieldChange]:
    """Return the changes from `split_additions` whose fields do not have their former values in an object."""
    return [each for each in split_additions(changes) if not is_json_equal(read(obj, each.path), each.old)]


def combine(first: Sequence[FieldChange], second: Sequence[FieldChange]) -> list[FieldChange]:
    """Return the changes that two successive writes have made together."""
    combined = {each.path: each for each in first}
    for change in second:
        path = next((each for each in combined if change.path[: len(each)] == each), None)
        if path is None:
            combined[change.path] = change
        else:
            earlier = combined[path]
            combined[path] = FieldChange(path, earlier.old, _write(earlier.new, change.path[len(path) :], change.new))
    return list(combined.values())


def read(value: Any, path: Path) -> Any:
    """Return what is at a path, or None."""
    for step in path:
        if isinstance(step, Item):
            value = _index_by_name(value).get(step.name)
        else:
            value = value.get(step) if isinstance(value, dict) else None
    return value


def _select(obj: JsonObject) -> JsonObject:
    return {"metadata": {"labels": meta.labels(obj), "annotations": meta.annotations(obj)}, "spec": meta.spec(obj)}


def _index_by_name(value: Any) -> dict[str, JsonObject]:
    """Return the items of a list by their names, or nothing unless each has a name of its own."""
    if not isinstance(value, list) or not all(isinstance(each, dict) and "name" in each for each in value):
        return {}
    items = {str(each["name"]): each for each in value}
    return items if len(items) == len(value) else {}


def _compare(path: Path, old: Any, new: Any) -> Iterator[FieldChange]:
    if is_json_equal(old, new):
        return
    old_items, new_items = _index_by_name(old), _index_by_name(new)
    if isinstance(old, dict) and isinstance(new, dict):
        for key in old | new:
            yield from _compare((*path, key), old.get(key), new.get(key))
    elif old_items and new_items:
        for name in old_items | new_items:
            yield from _compare((*path, Item(name)), old_items.get(name), new_items.get(name))
    else:
        yield FieldChange(path, old, new)


def _is_hollow(value: Any) -> bool:
    """Return whether a value is an object that has at most empty objects in it."""
    return isinstance(value, dict) and all(map(_is_hollow, value.values()))


def _write(value: Any, path: Path, new: Any) -> Any:
    """Return a copy with something else at a path. An item that somebody has removed is not made again."""
    if not path:
        return new
    step, rest = path[0], path[1:]
    if isinstance(step, Item):
        items = _index_by_name(value)
        if not items or (rest and step.name not in items):
            return value
        items[step.name] = _write(items.get(step.name), rest, new)
        return [each for each in items.values() if each is not None]
    fields = dict(value or {})
    fields[step] = _write(fields.get(step), rest, new)
    return {key: each for key, each in fields.items() if each is not None} or (None if value is None else {})
