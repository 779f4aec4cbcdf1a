"""Maintain the default ServiceCIDR, and create any IPAddress objects that Services are missing.

An IPAddress is normally written together with its Service. It is missing only in clusters created by an earlier
release, or after etcd has lost data. Upstream: the controllers `defaultservicecidr` and `ipallocator/controller`.
"""

from __future__ import annotations

from argosy import logs
from argosy.control_plane.apiserver.assembly import Parts
from argosy.control_plane.apiserver.background import own_writes
from argosy.control_plane.apiserver.pipeline.allocate.addresses import IP_PREFIX
from argosy.control_plane.apiserver.pipeline.allocate.services import held_by
from argosy.control_plane.apiserver.state.storage.store import Changed
from argosy.kinds.networking import service_cidr
from argosy.kinds.networking.ip_address import GROUP
from argosy.objects import meta
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

log = logs.get("apiserver.bootstrap.service_addresses")


async def ensure(parts: Parts) -> None:
    """Reconcile the default ServiceCIDR and repair missing IPAddresses. Raises ApiError if a write fails."""
    await _default_range(parts)
    addresses = parts.allocator.addresses
    for entry in parts.resources.require("", "services").cache.select():
        for key in sorted(held_by(entry.obj)):
            address = key.removeprefix(IP_PREFIX)
            if key.startswith(IP_PREFIX) and not addresses.is_taken(address):
                try:
                    await parts.store.create(key, addresses.claim(address, entry.obj))
                except Changed:
                    continue
                log.warning(
                    "created the missing IPAddress for a Service's cluster IP", service=entry.key, address=address
                )


async def _default_range(parts: Parts) -> None:
    wanted = [str(item.network) for item in parts.allocator.addresses.configured]
    name = service_cidr.DEFAULT_NAME
    present = parts.resources.require(GROUP, service_cidr.SERVICE_CIDR.plural).cache.get(name)
    obj: JsonObject = {
        "apiVersion": f"{GROUP}/v1",
        "kind": "ServiceCIDR",
        "metadata": {"name": name},
        "spec": {"cidrs": wanted},
    }
    if present is None:
        await own_writes.ensure(parts.pipeline, [obj])
    elif service_cidr.cidrs(present.obj) != wanted and not meta.is_deleting(present.obj):
        if service_cidr.validate_update(obj, present.obj):
            log.warning("the default ServiceCIDR does not match --service-cidr", name=name, configured=wanted)
            await own_writes.ensure(parts.pipeline, [_inconsistent(parts, present.obj, wanted)])
        else:
            await own_writes.update(parts.pipeline, {**present.obj, "spec": {"cidrs": wanted}})


def _inconsistent(parts: Parts, present: JsonObject, wanted: list[str]) -> JsonObject:
    """Return the Event about a mismatched ServiceCIDR. Its name is fixed so that all API servers create only one."""
    now = rfc3339(parts.pipeline.context.host.clock.now())
    shown, configured = " ".join(service_cidr.cidrs(present)), " ".join(wanted)
    text = f"The default ServiceCIDR [{shown}] does not match the controller flag configurations [{configured}]"
    about = {"name": meta.name(present), "uid": meta.uid(present)}
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": f"{meta.name(present)}.inconsistent", "namespace": "default"},
        "involvedObject": {"apiVersion": f"{GROUP}/v1", "kind": "ServiceCIDR", **about},
        "type": "Warning",
        "reason": "KubernetesDefaultServiceCIDRInconsistent",
        "message": text,
        "source": {"component": "kubernetes-service-cidr-controller"},
        "firstTimestamp": now,
        "lastTimestamp": now,
        "count": 1,
    }
