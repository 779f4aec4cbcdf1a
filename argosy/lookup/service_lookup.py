"""From a Service's name to one of its endpoints, for processes that have no way to Services' addresses.

The control plane's namespaces have routes to pods but no proxy, and so dial endpoints. Names are the cluster's:
NAME.NAMESPACE.svc, with or without the cluster's domain, or NAME.NAMESPACE of a Service that has endpoints; each
with a pod's host name before it, too. Every other host is taken as it is.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from argosy.informer import Informer, InformerFactory
from argosy.objects.endpoint_slice import by_service, is_ready
from argosy.objects.types import JsonObject

SLICES: Final = ("discovery.k8s.io", "v1", "endpointslices")
_INDEX: Final = "service"


class NoEndpoint(Exception):
    """The Service has no ready endpoint, or is not there."""


class ServiceLookup:
    """Over an informer of EndpointSlices, which is the caller's to start."""

    def __init__(self, slices: Informer) -> None:
        self._slices = slices
        slices.add_index(_INDEX, by_service)

    @classmethod
    def of(cls, informers: InformerFactory) -> ServiceLookup:
        return cls(informers.informer(*SLICES))

    async def wait_synced(self) -> None:
        await self._slices.wait_synced()

    def resolve(self, host: str, port: int) -> tuple[str, int]:
        """Where to connect. Raises NoEndpoint.

        `port` is the Service's; where the endpoints have another one, the only or first of theirs is meant.
        """
        return next(self._ready(host, port))

    def endpoints(self, host: str, port: int) -> list[tuple[str, int]]:
        """All that `resolve` could give. Raises NoEndpoint."""
        return list(dict.fromkeys(self._ready(host, port)))

    def _ready(self, host: str, port: int) -> Iterator[tuple[str, int]]:
        """At least one."""
        words = host.split(".")
        pod = words.pop(0) if self._names_pod(words) else ""
        is_ours = words[2:3] == ["svc"]
        slices = self._slices_of(words) if is_ours or len(words) == 2 else []
        if not is_ours and not slices:
            yield host, port
            return
        found = False
        for item in slices:
            for endpoint in item.get("endpoints") or ():
                if is_ready(endpoint) and pod in ("", endpoint.get("hostname")):
                    found = True
                    # A pod's name leads to its address, and to no port of the Service.
                    yield str(endpoint["addresses"][0]), port if pod else _port(item, port)
        if not found:
            raise NoEndpoint(f"the Service {words[1]}/{words[0]} has no ready endpoint {pod}".rstrip())

    def _names_pod(self, words: list[str]) -> bool:
        if words[2:3] == ["svc"]:
            return False
        return words[3:4] == ["svc"] or (len(words) == 3 and bool(self._slices_of(words[1:])))

    def _slices_of(self, words: list[str]) -> list[JsonObject]:
        return list(self._slices.by_index(_INDEX, f"{words[1]}/{words[0]}"))


def _port(item: JsonObject, wanted: int) -> int:
    ports = [int(port["port"]) for port in item.get("ports") or () if port.get("port")]
    return wanted if wanted in ports or not ports else ports[0]
