"""What all triggers share: what one reads, what that demands, and its ways to the servers it asks."""

from __future__ import annotations

import asyncio
import contextlib
import importlib.util
import math
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass, field
from typing import Final, Protocol

from argosy import extra
from argosy.control_plane.autoscaler.horizontal.replica_calculator import Tolerances, by_value, by_value_per_pod
from argosy.host import Clock
from argosy.objects.types import JsonObject
from argosy.service_lookup import ServiceLookup
from argosy.wire.http import HttpClient, reason
from argosy.wire.rpc import Network

TIMEOUT_S: Final = 10.0
"""For a server's connection and answer together."""
MAX_VALUE: Final = 9e15
"""The most that a metric's thousandths, 64 bits, can hold."""
MAX_PROBLEM_CHARS: Final = 500


class TriggerError(ValueError):
    """A trigger, or the object that has it, cannot be; the message names it and the field."""


class TriggerFailure(Exception):
    """A trigger that cannot be asked now; the message says why. It is tried again."""


@dataclass(frozen=True)
class Demand:
    """What one trigger asks for."""

    replicas: int
    active: bool
    """There is something to do: the workload must not be at zero."""


IDLE: Final = Demand(0, False)


@dataclass(frozen=True)
class Running:
    """What is there to do the work."""

    replicas: int = 0
    pods: Sequence[JsonObject] = ()
    tolerances: Tolerances = field(default_factory=lambda: Tolerances(0.0, 0.0))


NONE_RUNNING: Final = Running()


@dataclass(frozen=True)
class Goal:
    """How much of something one replica is to have, or (`is_total`) all of them together."""

    amount: float
    activation: float = 0.0
    """Not active up to this."""
    is_total: bool = False

    def reading(self, value: float, *, active: bool | None = None) -> Reading:
        """`active` overrules the activation. Raises TriggerFailure for a value that nothing can be scaled by."""
        if not abs(value) <= MAX_VALUE:
            raise TriggerFailure(f"nothing can be scaled by the value {value}")
        return Reading(value, self, value > self.activation if active is None else active)


@dataclass(frozen=True)
class Reading:
    """One metric of a trigger, as it is now."""

    value: float
    goal: Goal
    active: bool

    def demand(self, running: Running = NONE_RUNNING) -> Demand:
        """Raises CalculationError where the pods must be known and are not."""
        target, usage = max(1, round(self.goal.amount * 1000)), math.ceil(self.value * 1000)
        if self.goal.is_total:
            found = by_value(running.replicas, target, usage, running.pods, running.tolerances)
        else:
            found = by_value_per_pod(running.replicas, target, usage, running.tolerances)
        return Demand(max(0, found.replicas), self.active)


@dataclass(frozen=True)
class Reach:
    """What a trigger has for one question."""

    http: HttpClient
    network: Network
    services: ServiceLookup
    clock: Clock
    namespace: str
    name: str
    """Of the object that has the trigger."""
    memory: dict[str, int] = field(default_factory=dict)
    """The trigger's own, kept from one question to the next."""


class Source(Protocol):
    """A trigger that measures work."""

    async def read(self, reach: Reach) -> Sequence[Reading]:
        """At least one. Raises TriggerFailure, NoEndpoint."""


@contextlib.asynccontextmanager
async def talking_to(server: str) -> AsyncIterator[None]:
    """Around a client library's work: limits its time, and turns whatever it raises into a TriggerFailure.

    They raise their own errors for what servers refuse, but any kind at all for a port that speaks something else.
    """
    try:
        async with asyncio.timeout(TIMEOUT_S):
            yield
    except TriggerFailure:
        raise
    except TimeoutError:
        raise TriggerFailure(f"{server}: no answer within {TIMEOUT_S:g} s") from None
    except Exception as error:
        raise TriggerFailure(f"{server}: {reason(error)[:MAX_PROBLEM_CHARS]}") from None


def need_library(module: str, where: str) -> None:
    """Raises TriggerError with the command that installs it."""
    if importlib.util.find_spec(module) is None:
        # So that the next look finds it, once it is installed.
        importlib.invalidate_caches()
        raise TriggerError(f"{where} needs {module}, which is not installed: {extra.install_command('keda')}")
