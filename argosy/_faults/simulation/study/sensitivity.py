"""Varies the inputs that were assumed, to show how much of a result rests on guesses. This module is pure."""

import re
from collections.abc import Callable, Collection
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from argosy._faults.manifests.fields import dig
from argosy._faults.simulation.scenario import Scenario, ScenarioError, Workload

MODES: Final = ("auto", "off", "together", "each")
AUTO_MAX_DURATION_S: Final = 3 * 3600.0
AUTO_MAX_PODS: Final = 200
"""Beyond these, two more runs take too long to be made unasked, unless a verdict depends on them."""

_WORKLOAD_RANGES: Final[dict[str, tuple[str, Callable[[Workload], tuple[Any, Any]]]]] = {
    "cpuPerRequest": ("cpu_per_request_s", lambda each: (each.cpu_per_request_s / 2, each.cpu_per_request_s * 2)),
    "startup": ("startup_s", lambda each: (each.startup_s / 2, each.slow_startup_s)),
    "podSetup": ("pod_setup_s", lambda each: (each.pod_setup_s, 10.0)),
    "deregistrationDelay": ("deregistration_s", lambda each: (each.deregistration_s / 4, each.deregistration_s * 4)),
    "readinessGateDelay": ("readiness_gate_s", lambda each: (each.readiness_gate_s / 2, each.readiness_gate_s * 2)),
    # A failing readiness probe takes load off a pod, which can save it from the restart that loses the most.
    "overloadFails": ("overload_fails", lambda each: ("none", "liveness" if each.stalling_probes else "all")),
    "overloadAt": ("overload_saturation", lambda _: (4.0, 1.25)),
}
"""For a field of the model file, the field of `Workload` and its better and worse value."""
_SETTING_RANGES: Final[dict[str, tuple[str, tuple[float, float]]]] = {
    "metricsResolution": ("metrics_resolution_s", (15.0, 60.0)),
    "scrapeInterval": ("scrape_interval_s", (15.0, 30.0)),
    "cloudMetricsDelay": ("cloud_metrics_delay_s", (60.0, 300.0)),
}
_SHORT_WINDOW: Final = re.compile(r"\[\s*[1-5]?[0-9]s\s*\]")
_BOOT_TIME: Final = "bootTime"


class VariedScenario(NamedTuple):
    """A scenario in which the assumed `inputs` are all better or all worse."""

    inputs: tuple[str, ...]
    is_worse: bool
    scenario: Scenario


def choose_mode(mode: str, scenarios: Collection[Scenario], *, has_assertions: bool = False) -> str:
    """Return what a value of `--sensitivity` means for all variants, which is never `auto`. Raises ScenarioError."""
    if (known := mode.strip().lower()) not in MODES:
        raise ScenarioError(f"--sensitivity {mode}: expected one of {', '.join(MODES)}")
    if known != "auto":
        return known
    is_small = all(
        each.duration_s <= AUTO_MAX_DURATION_S and _count_pods(each) <= AUTO_MAX_PODS for each in scenarios
    )
    return "together" if is_small or has_assertions else "off"


def list_assumed_inputs(scenario: Scenario) -> tuple[str, ...]:
    """Return the fields of the model file that were assumed and can be varied. Without load, none matters."""
    loaded = [each for each in scenario.workloads if each.load is not None]
    assumed = {*scenario.assumed, *(name for each in loaded for name in each.assumed)}
    if any(
        each.is_boot_assumed and (scenario.events or each.min_size < each.max_size) for each in scenario.node_groups
    ):
        assumed.add(_BOOT_TIME)
    # A window of less than a minute needs two scrapes, so its author's interval cannot be the longer one.
    if any(_SHORT_WINDOW.search(str(dig(obj, "spec", "triggers"))) for obj in scenario.objects):
        assumed.discard("scrapeInterval")
    return tuple(name for name in (*_WORKLOAD_RANGES, *_SETTING_RANGES, _BOOT_TIME) if loaded and name in assumed)


def vary_scenario(scenario: Scenario, mode: str) -> list[VariedScenario]:
    """Return the scenarios to run beside `scenario`: with all inputs varied, and in the mode `each` one at a time."""
    inputs = list_assumed_inputs(scenario) if mode != "off" else ()
    groups = dict.fromkeys([inputs, *((name,) for name in inputs if mode == "each")])
    return [
        VariedScenario(group, is_worse, varied)
        for group in groups
        for is_worse in (False, True)
        if (varied := _vary(scenario, group, is_worse=is_worse)) != scenario
    ]


def _vary(scenario: Scenario, inputs: Collection[str], *, is_worse: bool) -> Scenario:
    def vary_workload(workload: Workload) -> Workload:
        ranges = (each for name, each in _WORKLOAD_RANGES.items() if name in inputs and name in workload.assumed)
        return replace(workload, **{field: get_ends(workload)[is_worse] for field, get_ends in ranges})

    factor = (0.5, 2.0)[is_worse] if _BOOT_TIME in inputs else 1.0
    return replace(
        scenario,
        workloads=tuple(map(vary_workload, scenario.workloads)),
        node_groups=tuple(
            replace(each, boot_s=each.boot_s * factor) if each.is_boot_assumed else each
            for each in scenario.node_groups
        ),
        **{field: ends[is_worse] for name, (field, ends) in _SETTING_RANGES.items() if name in inputs},
    )


def _count_pods(scenario: Scenario) -> int:
    fields = ("replicas", "parallelism", "minReplicas", "minReplicaCount")
    counts = (dig(obj, "spec", name, default=0) for obj in scenario.objects for name in fields)
    return max(len(scenario.workloads), int(sum(counts)))
