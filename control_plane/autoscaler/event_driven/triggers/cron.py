"""The `cron` trigger, which requests a fixed number of replicas during scheduled periods."""

from __future__ import annotations

from dataclasses import dataclass

from argosy.control_plane.autoscaler.event_driven.triggers.parameters import Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    IDLE,
    Demand,
    Goal,
    Reach,
    Reading,
    TriggerError,
)
from argosy.objects import cron
from argosy.objects.cron import Schedule


@dataclass(frozen=True)
class CronTrigger:
    start: Schedule
    end: Schedule
    replicas: int

    def demand(self, now_s: float) -> Demand:
        """Return the demand at `now_s`. The trigger is active from each `start` until the next `end`."""
        ends, starts = self.end.next(now_s), self.start.next(now_s)
        # The period is in progress if its next end comes before its next start.
        within = ends is not None and (starts is None or ends < starts)
        return Demand(self.replicas, True) if within else IDLE

    async def read(self, reach: Reach) -> list[Reading]:
        return [Goal(1).reading(self.demand(reach.clock.now()).replicas)]


def parse(given: Parameters) -> CronTrigger:
    given.check(("timezone", "start", "end", "desiredReplicas"))
    time_zone = given.require("timezone")
    try:
        cron.zone(time_zone)
    except cron.CronError as error:
        raise TriggerError(f"{given.where}.metadata.timezone: {error}") from None
    schedules: dict[str, Schedule] = {}
    for name in ("start", "end"):
        try:
            schedules[name] = cron.parse(given.require(name), time_zone)
        except cron.CronError as error:
            raise TriggerError(f"{given.where}.metadata.{name}: {error}") from None
    if given.text("start") == given.text("end"):
        raise given.wrong("end", "must not be the same as start")
    return CronTrigger(schedules["start"], schedules["end"], given.number("desiredReplicas", None, 1))
