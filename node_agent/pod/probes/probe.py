"""The protocol for running a probe once, and its result types."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Protocol

from argosy._diagnosis.pod_facts import ProbeResponse
from argosy._kube.objects.types import JsonObject


class ProbeOutcome(Enum):
    """The verdict of one run of a container probe."""

    SUCCESS = "success"
    FAILURE = "failure"
    WARNING = "warning"
    """Counts as a success, but is reported in an event."""
    UNKNOWN = "unknown"
    """The probe could not be run. It counts as neither success nor failure."""


@dataclass(frozen=True)
class ProbeResult:
    """The outcome of one run of a container probe, with its output or error message."""

    outcome: ProbeOutcome
    message: str = ""
    error_state: str = "unknown"
    """The state that the Event names if the outcome is UNKNOWN."""
    response: ProbeResponse | None = None
    """The response with which an HTTP or exec probe failed. As upstream, an HTTP body stays out of the Event."""


@dataclass(frozen=True)
class ProbeTarget:
    """The container to probe."""

    pod: JsonObject
    container: JsonObject
    container_id: str
    pod_ips: Sequence[str]


class Prober(Protocol):
    """The interface for running a container's liveness, readiness or startup probe once."""

    async def probe(self, probe: JsonObject, subject: ProbeTarget, timeout_s: float) -> ProbeResult:
        """Run the probe once. Never raises, except on cancellation."""
