"""The `metrics-api` trigger, which reads a number from a URL or aggregates it over a Service's endpoints."""

from __future__ import annotations

import asyncio
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import quote, urlencode

from argosy.control_plane.autoscaler.event_driven.triggers import value_location, web
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Goal, Reach, Reading, TriggerFailure

AGGREGATIONS: Final[dict[str, Callable[[Sequence[float]], float]]] = {
    "average": statistics.fmean, "sum": sum, "max": max, "min": min,
}  # fmt: skip
AT_ONCE: Final = 5
"""The maximum number of endpoints queried concurrently."""
_NAMES: Final = (
    *("url", "format", "valueLocation", "targetValue", "activationTargetValue", "unsafeSsl", "timeout"),
    *("aggregateFromKubeServiceEndpoints", "aggregationType"),
    *("authMode", "authModes", "apiKey", "method", "keyParamName"),
)


@dataclass(frozen=True)
class MetricsApiTrigger:
    server: web.WebServer
    target: str = field(repr=False)
    """The request path, including the query string."""
    find: value_location.Finder
    goal: Goal
    aggregation: str = ""
    """A key of AGGREGATIONS if all endpoints are queried, or empty to send a single request."""

    async def read(self, reach: Reach) -> list[Reading]:
        if not self.aggregation:
            return [self.goal.reading(self.find(await self.server.get(reach, self.target)))]
        seats = asyncio.Semaphore(AT_ONCE)

        async def value(endpoint: tuple[str, int]) -> float | str:
            try:
                async with seats:
                    return self.find(await self.server.get(reach, self.target, endpoint))
            except TriggerFailure as error:
                return str(error)

        found = await asyncio.gather(*map(value, reach.services.endpoints(self.server.host, self.server.port)))
        # Pods come and go, so use the endpoints that responded and ignore the rest.
        values = [each for each in found if not isinstance(each, str)]
        if not values:
            raise TriggerFailure(f"none of the {len(found)} endpoints returned the metric: {found[0]}")
        return [self.goal.reading(AGGREGATIONS[self.aggregation](values))]


def parse(given: Parameters) -> MetricsApiTrigger:
    given.check_with_secrets(_NAMES, web.SECRETS)
    url = web.url_of(given, "url")
    headers, query = web.authorization(given, url, ("apiKey", *web.MODES)), url.query
    if "apiKey" in given.items("authModes", "authMode"):
        key, name = given.require("apiKey"), given.text("keyParamName")
        if given.choice("method", "header", "query") == "header":
            headers[name or "X-API-KEY"] = key
        else:
            query = "&".join(filter(None, (query, urlencode({name or "api_key": key}))))
    try:
        find = value_location.FORMATS[given.choice("format", *value_location.FORMATS)](given.require("valueLocation"))
    except value_location.LocationError as error:
        raise given.wrong("valueLocation", str(error)) from None
    aggregation = given.choice("aggregationType", *AGGREGATIONS)
    return MetricsApiTrigger(
        web.server_of(given, "url", url, headers),
        quote((url.path or "/") + (f"?{query}" if query else ""), safe="%/?&=+:@,;$!*'()[]"),
        find,
        given.goal("targetValue", "activationTargetValue"),
        aggregation if given.flag("aggregateFromKubeServiceEndpoints") else "",
    )
