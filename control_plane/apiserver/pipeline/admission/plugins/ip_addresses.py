"""Protect the IPAddress of a clusterIP from deletion while its Service exists, so that it is not allocated twice."""

from __future__ import annotations

from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation, Plugin
from argosy.control_plane.apiserver.pipeline.allocate.addresses import IP_PREFIX
from argosy.control_plane.apiserver.pipeline.allocate.services import held_by
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.state.storage.store import Store
from argosy.kinds.networking import ip_address
from argosy.objects import errors, meta


class ServiceAddresses(Plugin):
    name = "ServiceAddresses"

    def __init__(self, resources: Resources, store: Store) -> None:
        self._services = resources.require("", "services")
        self._store = store

    async def validate(self, attributes: Attributes) -> None:
        """Reject with ApiError 403 the deletion of an IPAddress that its Service still uses."""
        plural = ip_address.IP_ADDRESS.plural
        if attributes.operation is not Operation.DELETE or not attributes.is_for(ip_address.GROUP, plural):
            return
        old = attributes.old or {}
        parent = ip_address.service_of(old)
        if parent is None:
            return
        key = self._services.cache_key(*parent)
        stored = await self._store.read(self._services.cache.prefix + key)
        if stored is None:
            return
        service = self._services.cache.decode(key, stored.value, stored.revision).obj
        if IP_PREFIX + meta.name(old) in held_by(service):
            detail = f"it is a cluster IP of the Service {key}; delete the Service to release it"
            raise errors.forbidden(ip_address.GROUP, plural, meta.name(old), detail)
