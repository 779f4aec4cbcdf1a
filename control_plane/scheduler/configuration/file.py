"""Turns a KubeSchedulerConfiguration file into `Settings`. Errors are reported together, with line and field."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Final

from argosy.config_file.documents import Mistake, Path, documents, read_text, shown
from argosy.config_file.schema import Findings, check
from argosy.control_plane.scheduler.config import Config
from argosy.control_plane.scheduler.configuration import arguments, extenders, plugin_sets
from argosy.control_plane.scheduler.configuration.fields import CONFIGURATION, KIND, NO_EFFECT
from argosy.control_plane.scheduler.configuration.settings import Settings
from argosy.control_plane.scheduler.framework.plugins import ProfileSettings
from argosy.control_plane.scheduler.framework.pod_info import DEFAULT_SCHEDULER
from argosy.election import LeaseConfig
from argosy.objects import durations
from argosy.objects.types import JsonObject

_TUNING: Final = ("parallelism", "enableProfiling", "enableContentionProfiling", "clientConnection")
"""Fields with no effect here, which tune kube-scheduler's goroutines, Go profiler and API client."""
_PERIODS: Final = {
    "leaseDuration": "lease_duration_s",
    "renewDeadline": "renew_deadline_s",
    "retryPeriod": "retry_period_s",
}
_LEASE: Final = {"resourceName": "resource_name", "resourceNamespace": "resource_namespace"}


def load(file: str, name: str = DEFAULT_SCHEDULER) -> Settings:
    """Read and parse a configuration file. Raises Mistake if it is unreadable or invalid.

    `name` is the scheduler name to use if there is only one profile and it has none.
    """
    try:
        return parse(file, read_text(file), name)
    except OSError as error:
        raise Mistake(f"{shown(file)}: {error.strerror}") from None


def parse(file: str, text: str, name: str = DEFAULT_SCHEDULER) -> Settings:
    """Parse the text of a configuration file. Raises Mistake if it is invalid."""
    read = documents(file, text)
    if len(read) != 1:
        raise Mistake(f"{shown(file)}: expected one {KIND}, but the file has {len(read)} documents")
    found = Findings(read[0])
    if isinstance(read[0].data, dict) and read[0].data.get("kind", KIND) != KIND:
        raise Mistake(f"{read[0].where(('kind',))}: expected {KIND}, not {read[0].data['kind']!r}")
    data = check(found, CONFIGURATION, read[0].data)
    found.close()
    for key in _TUNING:
        if data.get(key):
            found.note((key,), NO_EFFECT)
    settings = Settings(
        _profiles(found, data, name),
        extenders.read(found, data.get("extenders", [])),
        {**_backoff(found, data), **_election(found, data.get("leaderElection", {}))},
        data.get("delayCacheUntilActive", False),
    )
    found.close()
    return replace(settings, notes=tuple(found.notes), whole=json.dumps(data, indent=2, sort_keys=True) + "\n")


def _profiles(found: Findings, data: JsonObject, name: str) -> tuple[ProfileSettings, ...]:
    written = data.get("profiles") or [{}]
    names = [item.get("schedulerName", name if len(written) == 1 else "") for item in written]
    arguments.check_unique(found, ("profiles",), (each or at for at, each in enumerate(names)))
    if name not in (DEFAULT_SCHEDULER, *names):
        found.mistake(("profiles",), f"no profile matches --scheduler-name {name}; omit the flag")
    return tuple(_profile(found, ("profiles", at), item, names[at], data) for at, item in enumerate(written))


def _profile(found: Findings, path: Path, item: JsonObject, name: str, data: JsonObject) -> ProfileSettings:
    if not name:
        found.mistake(path, "schedulerName is missing")
    plugins, weights = plugin_sets.read(found, (*path, "plugins"), item.get("plugins", {}))
    given = arguments.read(found, (*path, "pluginConfig"), item.get("pluginConfig", []))
    if theirs := extenders.left_to_them(data.get("extenders", [])):
        fit = given.get("NodeResourcesFit") or {}
        given["NodeResourcesFit"] = {**fit, "ignoredResources": [*fit.get("ignoredResources", ()), *theirs]}
    percentage = item.get("percentageOfNodesToScore", data.get("percentageOfNodesToScore")) or 0
    return ProfileSettings(name, plugins, weights, given, percentage)


def _backoff(found: Findings, data: JsonObject) -> dict[str, object]:
    first, longest = data.get("podInitialBackoffSeconds", 1), data.get("podMaxBackoffSeconds", 10)
    if longest < first:
        found.mistake(("podMaxBackoffSeconds",), f"{longest} is less than podInitialBackoffSeconds, {first}")
    return {"pod_initial_backoff_s": float(first), "pod_max_backoff_s": float(longest)}


def _election(found: Findings, written: JsonObject) -> dict[str, object]:
    """Convert `leaderElection` to flag values. As upstream, zero and the empty string mean unset."""
    periods = {own: value for key, own in _PERIODS.items() if (value := durations.parse_go(written.get(key, "0s")))}
    try:
        if written.get("leaderElect", True):
            LeaseConfig(
                "", "", "", *(periods.get(own, getattr(Config, f"leader_elect_{own}")) for own in _PERIODS.values())
            )
    except ValueError as error:
        found.mistake(("leaderElection",), str(error))
    names = {own: written[key] for key, own in _LEASE.items() if written.get(key)}
    flags: dict[str, object] = {f"leader_elect_{key}": value for key, value in {**periods, **names}.items()}
    return {**flags, "leader_elect": written.get("leaderElect", True)}
