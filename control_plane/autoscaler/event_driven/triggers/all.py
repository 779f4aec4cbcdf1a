"""The registry of trigger types, and the parser for a list of triggers.

Metadata names and validation follow KEDA's scalers (kedacore/keda `pkg/scalers`).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from argosy.control_plane.autoscaler.event_driven.triggers import (
    cron,
    external,
    kafka,
    metrics_api,
    mysql,
    postgresql,
    prometheus,
    rabbitmq,
    redis,
    resource,
)
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import NOTHING_FOUND, Found, Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Source, TriggerError
from argosy.objects.types import JsonObject

Trigger = Source | resource.ResourceTrigger

OF_ARGOSY: Final[dict[str, Callable[[Parameters], Trigger]]] = {"cron": cron.parse, "redis": redis.parse}
OF_KEDA: Final[dict[str, Callable[[Parameters], Trigger]]] = {
    **OF_ARGOSY,
    "cpu": resource.parse,
    "external": external.parse,
    "external-push": external.parse,
    "kafka": kafka.parse,
    "memory": resource.parse,
    "metrics-api": metrics_api.parse,
    "mysql": mysql.parse,
    "postgresql": postgresql.parse,
    "prometheus": prometheus.parse,
    "rabbitmq": rabbitmq.parse,
}
UNCACHED: Final = (*resource.OF_RESOURCES, "cron")


def parse(
    triggers: Sequence[JsonObject],
    found: Sequence[Found | None] = (),
    *,
    is_keda: bool = False,
    feed_formula: bool = False,
    notes: list[str] | None = None,
) -> list[Trigger | None]:
    """Parse a list of triggers. Raises TriggerError if one is invalid or unsupported.

    `found` holds each trigger's parameters from Secrets and the environment. Where it has None, because they could
    not be read, the result has None too. Warnings about settings that have no effect are appended to `notes`.
    """
    served, notes = OF_KEDA if is_keda else OF_ARGOSY, [] if notes is None else notes
    result: list[Trigger | None] = []
    for index, item in enumerate(triggers):
        where, type_ = f"spec.triggers[{index}]", str(item.get("type"))
        if type_ not in served:
            raise TriggerError(f"{where}.type: {type_!r} is not supported, only {', '.join(sorted(served))}")
        more = found[index] if found else NOTHING_FOUND
        given = None if more is None else Parameters(where, item, more, notes, not is_keda, feed_formula)
        result.append(None if given is None else served[type_](given))
    return result


def check_together(triggers: Sequence[JsonObject]) -> None:
    """Check KEDA's rules for trigger names and `useCachedMetrics`. Raises TriggerError if one is broken."""
    names: set[str] = set()
    for trigger in triggers:
        type_, name = trigger["type"], trigger.get("name")
        if trigger.get("useCachedMetrics") and type_ in UNCACHED:
            raise TriggerError(f'property "useCachedMetrics" is not supported for "{type_}" scaler')
        if name and name in names:
            raise TriggerError(f'triggerName "{name}" is defined multiple times, but it must be unique')
        names.add(str(name))
