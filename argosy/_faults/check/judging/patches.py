"""Merges the fixes of a check into one patch, and writes patches for people and for kustomize. This is pure."""

import json
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, Final

from argosy._base import yaml_io
from argosy._faults.engine.evidence import Edit, Fix

_MERGE_KEYS: Final = ("name", "topologyKey")
"""What identifies the items of the lists that fixes change."""
_TYPES: Final = {
    kind.lower(): {"apiVersion": version, "kind": kind}
    for version, kinds in (
        ("apps/v1", ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")),
        ("policy/v1", ("PodDisruptionBudget",)),
        ("v1", ("Service",)),
    )
    for kind in kinds
}


def merge_edits(fixes: Iterable[Fix]) -> tuple[Edit, ...]:
    """Return one edit for each object, which has all that these fixes do to it."""
    merged: dict[str, Edit] = {}
    for edit in (each for fix in fixes for each in fix.edits):
        first = merged.get(edit.target, edit)
        merged[edit.target] = replace(first, body=_merge(first.body, edit.body))
    return tuple(merged.values())


def includes(whole: Fix, part: Fix) -> bool:
    """Return whether one fix does all that another does, as a sleep of 15 s includes one of 5 s."""
    return merge_edits([whole, part]) == merge_edits([whole])


def drop_superseded(fixes: Iterable[Fix]) -> list[Fix]:
    """Return the fixes without those that another includes."""
    kept: list[Fix] = []
    for fix in fixes:
        if not any(includes(each, fix) for each in kept):
            kept = [*(each for each in kept if not includes(fix, each)), fix]
    return kept


def format_patch(edits: Sequence[Edit]) -> str:
    """Return edits as YAML documents, each with its object's type and name, as in a strategic merge patch."""
    documents = []
    for edit in edits:
        kind, _, name = edit.target.partition("/")
        body = yaml_io.dump({**_TYPES.get(kind, {}), "metadata": {"name": name}, **edit.body}).decode()
        documents.append(f"# {'A new object:' if edit.is_new else 'Merge into'} {edit.target}\n{body}")
    return "---\n".join(documents).rstrip()


def format_briefly(edits: Sequence[Edit]) -> str:
    """Return edits with one line for each object."""
    return "\n".join(f"{each.target}: {json.dumps(each.body)}" for each in edits)


def _merge(first: Any, second: Any) -> Any:
    if isinstance(first, dict) and isinstance(second, dict):
        return first | {key: _merge(first.get(key, value), value) for key, value in second.items()}
    if isinstance(first, list) and isinstance(second, list):
        for key in _MERGE_KEYS:
            if all(isinstance(each, dict) and key in each for each in (*first, *second)):
                return list(_merge(*({each[key]: each for each in side} for side in (first, second))).values())
    # Fixes differ only in how long they wait, also within a command, and the longer wait includes the shorter.
    return max(first, second, key=lambda each: (len(str(each)), str(each)))
