"""Resolves a Service's DNS name to its endpoints, for processes that cannot reach cluster IPs.

The control plane's network namespaces have routes to pods but no kube-proxy. The names resolved are
NAME.NAMESPACE.svc, with or without the cluster domain, and NAME.NAMESPACE if that Service has EndpointSlices. Either
can be prefixed with a pod's hostname. Other hosts are returned unchanged.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from argosy.informer import Informer, InformerFactory
from argosy.objects.endpoint_slice import index_by_service, is_ready
from argosy.objects.types import JsonObject

ENDPOINT_SLICES: Final = ("discovery.k8s.io", "v1", "endpointslices")
_INDEX: Final = "service"


class NoReadyEndpoint(Exception):
    """The Service does not exist or has no ready endpoint."""


class ServiceLookup:
    """Resolves Service names from an EndpointSlice informer, which the caller must start."""

    def __init__(self, slices: Informer) -> None:
        self._slices = slices
        slices.add_index(_INDEX, index_by_service)

    @classmethod
    def from_informers(cls, informers: InformerFactory) -> ServiceLookup:
        return cls(informers.informer(*ENDPOINT_SLICES))

    async def wait_synced(self) -> None:
        await self._slices.wait_synced()

    def resolve(self, host: str, port: int) -> tuple[str, int]:
        """Return the address and port to connect to. Raises NoReadyEndpoint if the Service has no ready endpoint.

        `port` is the Service's port. If the endpoints do not have that port, their first one is used.
        """
        return next(self._ready_endpoints(host, port))

    def endpoints(self, host: str, port: int) -> list[tuple[str, int]]:
        """Return every ready address and port for a host. Raises NoReadyEndpoint if there is none."""
        return list(dict.fromkeys(self._ready_endpoints(host, port)))

    def _ready_endpoints(self, host: str, port: int) -> Iterator[tuple[str, int]]:
        """Yield the ready addresses and ports for a host, or raise NoReadyEndpoint if there is none."""
        labels = host.split(".")
        pod = labels.pop(0) if self._has_pod_prefix(labels) else ""
        is_ours = labels[2:3] == ["svc"]
        slices = self._slices_of(labels) if is_ours or len(labels) == 2 else []
        if not is_ours and not slices:
            yield host, port
            return
        found = False
        for item in slices:
            for endpoint in item.get("endpoints") or ():
                if is_ready(endpoint) and pod in ("", endpoint.get("hostname")):
                    found = True
                    # A pod's hostname resolves directly to the pod, so the Service's port mapping does not apply.
                    yield str(endpoint["addresses"][0]), port if pod else _choose_port(item, port)
        if not found:
            raise NoReadyEndpoint(f"the Service {labels[1]}/{labels[0]} has no ready endpoint {pod}".rstrip())

    def _has_pod_prefix(self, labels: list[str]) -> bool:
        if labels[2:3] == ["svc"]:
            return False
        return labels[3:4] == ["svc"] or (len(labels) == 3 and bool(self._slices_of(labels[1:])))

    def _slices_of(self, labels: list[str]) -> list[JsonObject]:
        return list(self._slices.by_index(_INDEX, f"{labels[1]}/{labels[0]}"))


def _choose_port(item: JsonObject, wanted: int) -> int:
    ports = [int(port["port"]) for port in item.get("ports") or () if port.get("port")]
    return wanted if wanted in ports or not ports else ports[0]
