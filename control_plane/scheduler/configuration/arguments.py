"""Validates a profile's `pluginConfig`: each plugin's arguments, including rules that span several fields."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping
from itertools import pairwise
from typing import Final

from argosy.config_file.documents import Path
from argosy.config_file.schema import Findings, check
from argosy.control_plane.scheduler.configuration.fields import ARGUMENTS
from argosy.control_plane.scheduler.configuration.plugin_sets import unknown
from argosy.control_plane.scheduler.framework.plugins import PLUGINS
from argosy.control_plane.scheduler.framework.plugins.allocation import RATIO
from argosy.control_plane.scheduler.framework.plugins.dynamic_resources import FILTER_TIMEOUT_S
from argosy.kinds.pod.affinity_validation import validate_node_selector
from argosy.objects.durations import parse_go
from argosy.objects.types import JsonObject
from argosy.scheduling.pod_affinity import PREFERRED, REQUIRED


def read(found: Findings, path: Path, written: list[JsonObject]) -> dict[str, JsonObject]:
    """Validate the `pluginConfig` list and return the arguments by plugin name."""
    check_unique(found, path, (item["name"] for item in written))
    result = {}
    for at, item in enumerate(written):
        name, here = item["name"], (*path, at, "args")
        if name not in PLUGINS:
            found.mistake((*path, at, "name"), unknown(name))
        elif name in ARGUMENTS:
            before = len(found.mistakes)
            result[name] = check(found, ARGUMENTS[name], item.get("args", {}), here)
            if len(found.mistakes) == before and name in _RULES:
                _RULES[name](found, here, result[name])
        elif item.get("args"):
            found.mistake(here, f"{name} takes no arguments")
    return result


def check_unique(found: Findings, path: Path, keys: Iterable[Hashable]) -> None:
    """Report duplicates in the list at `path`. `keys` has one key for each of its items."""
    seen = set()
    for at, key in enumerate(keys):
        if key in seen:
            found.mistake((*path, at), f"duplicate entry {key}")
        seen.add(key)


def _preemption(found: Findings, path: Path, arguments: JsonObject) -> None:
    if arguments.get("minCandidateNodesPercentage") == 0 == arguments.get("minCandidateNodesAbsolute"):
        found.mistake(path, "minCandidateNodesPercentage and minCandidateNodesAbsolute cannot both be 0")


def _devices(found: Findings, path: Path, arguments: JsonObject) -> None:
    if "filterTimeout" in arguments and not 0 < parse_go(arguments["filterTimeout"]) <= FILTER_TIMEOUT_S:
        found.note((*path, "filterTimeout"), f"the maximum is {FILTER_TIMEOUT_S:.0f}s, which is used instead")
    if parse_go(arguments.get("bindingTimeout", "1s")) < 1:
        found.mistake((*path, "bindingTimeout"), "must be at least 1 second")


def _affinity(found: Findings, path: Path, arguments: JsonObject) -> None:
    added, path = arguments.get("addedAffinity", {}), (*path, "addedAffinity")
    terms = [((*path, PREFERRED, at), item["preference"]) for at, item in enumerate(added.get(PREFERRED, ()))]
    if REQUIRED in added:
        here, listed = (*path, REQUIRED, "nodeSelectorTerms"), added[REQUIRED]["nodeSelectorTerms"]
        terms += [((*here, at), term) for at, term in enumerate(listed)]
        if not listed:
            found.mistake(here, "at least one term is required")
    for here, term in terms:
        for error in validate_node_selector({"nodeSelectorTerms": [term]}, ""):
            found.mistake(here, f"{error.field.partition('].')[2]}: {error.message}")


def _balanced(found: Findings, path: Path, arguments: JsonObject) -> None:
    check_unique(found, (*path, "resources"), (item["name"] for item in arguments.get("resources", ())))


def _fit(found: Findings, path: Path, arguments: JsonObject) -> None:
    strategy, path = arguments.get("scoringStrategy", {}), (*path, "scoringStrategy")
    ratio, here = strategy.get("requestedToCapacityRatio"), (*path, "requestedToCapacityRatio")
    if strategy.get("type") != RATIO:
        if ratio is not None:
            found.mistake(here, f"applies only to the type {RATIO}")
    elif ratio is None or not ratio["shape"]:
        found.mistake(here, f"the type {RATIO} needs a shape with at least one point")
    elif any(low >= high for low, high in pairwise(point.get("utilization", 0) for point in ratio["shape"])):
        found.mistake((*here, "shape"), "utilization must increase from point to point")


def _spread(found: Findings, path: Path, arguments: JsonObject) -> None:
    listed, here = arguments.get("defaultConstraints", ()), (*path, "defaultConstraints")
    if listed and arguments.get("defaultingType") != "List":
        found.mistake(here, "needs defaultingType: List")
    check_unique(found, here, (f"{item['topologyKey']} with {item['whenUnsatisfiable']}" for item in listed))
    for at, item in enumerate(listed):
        if "labelSelector" in item:
            found.mistake(
                (*here, at, "labelSelector"),
                "must not be set: the selector is derived from each pod's Services and controller",
            )
        if "matchLabelKeys" in item:
            found.note((*here, at, "matchLabelKeys"), "has no effect in a default constraint")


def _volumes(found: Findings, path: Path, arguments: JsonObject) -> None:
    if "shape" in arguments:
        found.mistake((*path, "shape"), "scoring by storage capacity is not supported")


_RULES: Final[Mapping[str, Callable[[Findings, Path, JsonObject], None]]] = {
    "DefaultPreemption": _preemption,
    "DynamicResources": _devices,
    "NodeAffinity": _affinity,
    "NodeResourcesBalancedAllocation": _balanced,
    "NodeResourcesFit": _fit,
    "PodTopologySpread": _spread,
    "VolumeBinding": _volumes,
}
