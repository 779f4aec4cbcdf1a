"""The `prometheus` trigger, which scales on a query that returns one number."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from argosy.control_plane.autoscaler.event_driven.triggers import web
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Goal, Reach, Reading, TriggerFailure
from argosy.wire.prometheus import Prometheus, PrometheusError


@dataclass(frozen=True)
class PrometheusTrigger:
    server: web.WebServer
    path: str
    query: str
    goal: Goal
    parameters: Mapping[str, str]
    """Extra query parameters for the request."""
    ignores_none: bool = True
    """True if an empty or non-numeric result counts as 0 instead of failing."""

    async def read(self, reach: Reach) -> list[Reading]:
        server = self.server
        url = server.origin(reach.services.resolve(server.host, server.port)) + self.path
        prometheus = Prometheus(reach.http, url, server.credentials(), timeout_s=server.timeout_s)
        try:
            found = await prometheus.query(self.query, reach.clock.now(), self.parameters)
        except PrometheusError as error:
            raise TriggerFailure(str(error)) from None
        if len(found) > 1:
            raise TriggerFailure(f"prometheus query {self.query} returned multiple elements")
        if found and found[0].is_number:
            return [self.goal.reading(found[0].value)]
        if self.ignores_none:
            return [self.goal.reading(0.0)]
        raise TriggerFailure(f"prometheus query {self.query} returned {found[0].value if found else 'nothing'}")


def parse(given: Parameters) -> PrometheusTrigger:
    given.check(
        ("serverAddress", "query", "threshold", "activationThreshold", "namespace", "queryParameters"),
        more=("customHeaders", "ignoreNullValues", "unsafeSsl", "timeout", "authModes", "authMode", "metricName"),
        refused=("awsRegion", "identityOwner"),
    )
    url, namespace = web.url_of(given, "serverAddress"), given.text("namespace")
    headers = {**given.pairs("customHeaders"), **web.authorization(given, url)}
    return PrometheusTrigger(
        web.server_of(given, "serverAddress", url, headers),
        url.path,
        given.require("query"),
        given.goal("threshold", "activationThreshold"),
        {**({"namespace": namespace} if namespace else {}), **given.pairs("queryParameters")},
        given.flag("ignoreNullValues", default=True),
    )
