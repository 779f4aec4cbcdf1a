"""Derives how a pod behaves from its workload's model and from the rollout that created it. This module is pure."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject
from argosy.scheduling.resources import spec_requests
from argosy.simulation.core.settings import PodBehavior
from argosy.simulation.model.fluid import PodCpu
from argosy.simulation.scenario import Event, Rollout, Workload

ROLLOUT_ANNOTATION: Final = "simulation.argosy.io/rollout"
"""The annotation through which a rollout changes a pod template. Its value is the event's index in the scenario."""
CRASH_AFTER_S: Final = 1.0


@dataclass(frozen=True)
class Version:
    """The version of an application that a pod runs."""

    model: Workload
    failure: str = "none"
    error_fraction: float = 0.0

    @property
    def never_serves(self) -> bool:
        """Whether the pods of this version never become ready."""
        return self.failure in ("crash", "never-ready")

    def to_behavior(self) -> PodBehavior:
        """Return what the kubelet needs to know about this version."""
        model = self.model
        return PodBehavior(
            setup_s=model.pod_setup_s,
            startup_s=model.startup_s,
            never_ready=self.failure == "never-ready",
            crash_after_s=min(CRASH_AFTER_S, model.startup_s) if self.failure == "crash" else None,
            run_time_s=model.run_time_s,
            memory_bytes=model.memory_bytes,
        )

    def to_cpu(self, pod: JsonObject) -> PodCpu:
        """Return how a pod of this version uses CPU. The application runs in its first container."""
        model, spec = self.model, meta.spec(pod)
        return PodCpu(
            per_request_s=model.cpu_per_request_s,
            idle_cores=model.idle_cpu_cores,
            request_cores=spec_requests(pod).get("cpu", 0) / 1000,
            limit_cores=min(_cpu_limit(spec), _cpu_limit(spec["containers"][0])),
            max_rate_per_s=math.inf if model.max_rate_per_pod_per_s is None else model.max_rate_per_pod_per_s,
            error_fraction=self.error_fraction,
        )


def find_version(pod: JsonObject, model: Workload, events: Sequence[Event]) -> Version:
    """Return the version that a pod of the workload `model` runs."""
    index = meta.annotations(pod).get(ROLLOUT_ANNOTATION, "")
    rollout = events[int(index)] if index.isdecimal() and int(index) < len(events) else None
    if not isinstance(rollout, Rollout):
        return Version(model)
    changes = {name: getattr(rollout, name) for name in ("cpu_per_request_s", "startup_s", "memory_bytes")}
    model = replace(model, **{name: new for name, new in changes.items() if new is not None})
    return Version(model, rollout.failure, rollout.error_fraction if rollout.failure == "errors" else 0.0)


def _cpu_limit(holder: JsonObject) -> float:
    limit = ((holder.get("resources") or {}).get("limits") or {}).get("cpu", 0)
    return quantity.parse_milli(limit) / 1000 or math.inf
