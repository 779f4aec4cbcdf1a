"""Manages the `gateway` add-on's CRDs and the status that it writes.

The CRDs are installed from here, so that the network-facing process needs no permission to create CRDs.
"""

from __future__ import annotations

from argosy.client import Client
from argosy.control_plane.ingress.gateway.names import CLASS, CONTROLLER, GROUP, PLURALS, version
from argosy.deploy.lifecycle.definitions import install as install_definitions
from argosy.objects import conditions, meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject


async def install(api: Client) -> bool | None:
    """Install the Gateway API's CRDs. Return True once all are established, else None. Raises ApiError."""
    from argosy.control_plane.ingress.gateway import definitions

    return await install_definitions(api, definitions.ALL)


async def is_served(api: Client) -> bool | None:
    """Return True once the GatewayClass is processed or has another controller, else None. Raises ApiError."""
    found = await api.resource(GROUP, "v1", "gatewayclasses").get(CLASS)
    answer = conditions.get(found, "Accepted") or {}
    return meta.spec(found)["controllerName"] != CONTROLLER or answer.get("status") in ("True", "False") or None


async def withdraw(api: Client) -> bool:
    """Reset the status of Argosy's Gateways and remove its entries from routes' status. Raises ApiError."""
    from argosy.control_plane.ingress.gateway import statuses

    for kind in PLURALS:
        for obj in await _all(api, kind):
            if change := statuses.withdrawal(obj):
                patch = {"metadata": {"resourceVersion": meta.resource_version(obj)}, "status": change}
                resource = api.resource(GROUP, version(kind), PLURALS[kind])
                await resource.patch(meta.name(obj), patch, namespace=meta.namespace(obj), subresource="status")
    return True


async def _all(api: Client, kind: str) -> list[JsonObject]:
    """List the objects of a kind, or none if its CRD is missing. Raises ApiError."""
    try:
        return list((await api.resource(GROUP, version(kind), PLURALS[kind]).list()).items)
    except ApiError as error:
        if error.code != 404:
            raise
        return []
