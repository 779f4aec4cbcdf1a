"""The scenarios, by subject."""

from tests.peers.scenarios.catalog import (
    containers,
    deletion,
    lifecycle,
    missing_targets,
    owners,
    pod_stages,
    selectors,
    timing,
    workloads,
)
from tests.peers.scenarios.session import Scenario

SCENARIOS = {
    value.name: value
    for module in (workloads, lifecycle, pod_stages, owners, deletion, selectors, missing_targets, containers, timing)
    for value in vars(module).values()
    if isinstance(value, Scenario)
}
