"""Computes a profile's plugins at each extension point, with their order and weights.

Upstream: mergePlugins in pkg/scheduler/apis/config/v1, and expandMultiPointPlugins in the framework's runtime.
"""

from __future__ import annotations

from typing import Final

from argosy.config_file.documents import Path
from argosy.config_file.schema import Findings, suggestion
from argosy.control_plane.scheduler.configuration.fields import NO_EFFECT, POINTS
from argosy.control_plane.scheduler.framework.plugins import PLUGINS
from argosy.objects.types import JsonObject

ALL: Final = "*"
_NEEDED: Final = {"queueSort": "PrioritySort", "bind": "DefaultBinder"}
_DEVICES: Final = "DynamicResources"
_DEVICE_POINTS: Final = ("preEnqueue", "postFilter", "reserve", "preBind")
_BEFORE: Final = {"filter": "preFilter", "score": "preScore"}
_IDLE: Final = ("NodeDeclaredFeatures",)
"""The plugins that have no effect in Argosy. NodeDeclaredFeatures handles kubelet version skew, and rejects no node.
"""


def read(found: Findings, path: Path, written: JsonObject) -> tuple[dict[str, tuple[str, ...]], dict[str, int]]:
    """Return the plugins by extension point and the overridden weights, given a profile's `plugins` field."""
    for point, listed in written.items():
        _check(found, (*path, point), point, listed)
    everywhere, off = _named(written, "multiPoint", "enabled"), _named(written, "multiPoint", "disabled")
    common = [] if ALL in off else [name for name in PLUGINS if name not in off]
    common += [name for name in everywhere if name in PLUGINS and name not in common]
    result = {point: _at(point, written, common) for point in POINTS}
    for point, name in _NEEDED.items():
        if not result[point]:
            found.mistake(path, f"no plugin is enabled at {point}; enable {name}")
    for point, before in _BEFORE.items():
        needy = [name for name in result[point] if name in PLUGINS and point in PLUGINS[name].prepared.split()]
        if lacking := [name for name in needy if name not in result[before]]:
            found.mistake(
                path, f"{', '.join(lacking)}: enabled at {point} but disabled at {before}, which it requires"
            )
    if off_at := [
        point for point in _DEVICE_POINTS if _DEVICES in result["filter"] and _DEVICES not in result[point]
    ]:
        found.note(path, f"{_DEVICES} is enabled at filter, so it also runs at {', '.join(off_at)}")
    # A plugin that is explicitly enabled without a weight gets 1, not its default weight.
    weighed = {**everywhere, **_named(written, "score", "enabled")}
    return result, {name: item.get("weight") or 1 for name, item in weighed.items()}


def _named(written: JsonObject, point: str, state: str) -> dict[str, JsonObject]:
    return {item["name"]: item for item in written.get(point, {}).get(state, ())}


def _at(point: str, written: JsonObject, common: list[str]) -> tuple[str, ...]:
    """Order a point's plugins: those enabled both here and in multiPoint, then multiPoint only, then here only."""
    own, off = _named(written, point, "enabled"), _named(written, point, "disabled")
    able = (
        [] if ALL in off else [name for name in common if point in PLUGINS[name].points.split() and name not in off]
    )
    return tuple(dict.fromkeys([*(name for name in own if name in able), *able, *own]))


def _check(found: Findings, path: Path, point: str, listed: JsonObject) -> None:
    seen = set()
    for at, item in enumerate(listed.get("enabled", ())):
        name, here = item["name"], (*path, "enabled", at)
        if name not in PLUGINS:
            found.mistake(here, unknown(name))
        elif point != "multiPoint" and point not in PLUGINS[name].points.split():
            found.mistake(
                here, f"{name} does not support {point}; it supports {PLUGINS[name].points.replace(' ', ', ')}"
            )
        elif name in seen:
            found.mistake(here, f"duplicate entry {name}")
        elif name in _IDLE:
            found.note(here, f"{name} {NO_EFFECT}")
        seen.add(name)
    for at, item in enumerate(listed.get("disabled", ())):
        if item["name"] not in (ALL, *PLUGINS):
            # Only a warning: upstream accepts any name here, and many files disable plugins that it has removed.
            found.note((*path, "disabled", at), unknown(item["name"]))


def unknown(name: str) -> str:
    hint = suggestion(name, list(PLUGINS)) or (
        "; a plugin that is compiled into another scheduler runs only in that scheduler"
    )
    return f"unknown plugin {name!r}{hint}"
