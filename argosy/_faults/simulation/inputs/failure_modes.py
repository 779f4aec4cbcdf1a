"""Completes a workload's model with the ways in which its pods fail: overload, shutdown and load balancers."""

import re
from typing import Any, Final, Protocol

from msgspec.structs import replace

from argosy._faults.manifests.fields import dig
from argosy._faults.simulation.inputs.values import format_duration
from argosy._faults.simulation.scenario import Workload
from argosy._kube.objects.types import JsonObject

PROXY_DEREGISTRATION_S: Final = 0.5
"""kube-proxy syncs at most once a second (`minSyncPeriod`), so in a busy cluster a change waits half of that."""
LOAD_BALANCER_DEREGISTRATION_S: Final = 10.0
"""A guess. Users of aws-load-balancer-controller needed preStop hooks of 10 to 70 s (its issues 1064 and 2106)."""
_CLIENT_COMMAND: Final = re.compile(r"\b(curl|wget|grpc[_-]health[_-]probe)\b")


class Chooser(Protocol):
    def __call__(self, name: str, default: Any, text: str) -> Any:
        """Return a field of the model file, or else return `default` and report `text` as an assumption."""


def add_failure_modes(
    workload: Workload, spec: JsonObject, application: JsonObject, choose: Chooser, *, has_load_balancer: bool
) -> Workload:
    """Return `workload` with the delays and probes that matter for a pod `spec` and its `application` container."""
    if dig(spec, "readinessGates"):
        has_load_balancer = True
        text = f"Readiness gates pass {format_duration(workload.readiness_gate_s)} after the containers are ready."
        workload = replace(workload, readiness_gate_s=choose("readinessGateDelay", workload.readiness_gate_s, text))
    if workload.load is None or workload.serves == "queue":
        return workload
    delay_s = LOAD_BALANCER_DEREGISTRATION_S if has_load_balancer else PROXY_DEREGISTRATION_S
    sender = "The load balancer sends" if has_load_balancer else "Proxies send"
    text = f"{sender} requests to a terminating pod for {format_duration(delay_s)}."
    probes = tuple(name for name in ("livenessProbe", "readinessProbe") if _needs_response(dig(application, name)))
    workload = replace(
        workload,
        deregistration_s=choose("deregistrationDelay", delay_s, text),
        base_latency_s=choose("baseLatency", 0.0, "A request waits for nothing but CPU, not even for a database."),
        answered_probes=probes,
    )
    if not probes:
        return workload
    text = "Overload fails liveness probes, but not readiness probes."
    workload = replace(workload, overload_fails=choose("overloadFails", workload.overload_fails, text))
    if workload.stalling_probes:
        choose("overloadAt", None, f"Probes time out at {workload.overload_saturation:.0%} of a pod's capacity.")
    return workload


def _needs_response(probe: JsonObject | None) -> bool:
    """Return whether the application must answer a probe. The kernel accepts a TCP connection without it."""
    command = str(dig(probe, "exec", "command"))
    return bool(dig(probe, "httpGet") or dig(probe, "grpc") or _CLIENT_COMMAND.search(command))
