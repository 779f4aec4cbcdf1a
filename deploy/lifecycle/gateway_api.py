"""What the add-on `gateway` has in the cluster: the Gateway API's definitions, and what statuses say of it.

The definitions are made from here, so that the process that faces the network has no right to make any.
"""

from __future__ import annotations

from argosy.client import Client
from argosy.control_plane.ingress.gateway.names import CLASS, CONTROLLER, GROUP, PLURALS, version
from argosy.deploy.lifecycle.definitions import install as install_definitions
from argosy.objects import conditions, meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject


async def install(api: Client) -> bool | None:
    """None while a kind is not served yet. Definitions that somebody else has applied stay. Raises ApiError."""
    from argosy.control_plane.ingress.gateway import definitions

    return await install_definitions(api, definitions.ALL)


async def is_served(api: Client) -> bool | None:
    """Whether the controller has answered, or the class is somebody else's. Raises ApiError."""
    found = await api.resource(GROUP, "v1", "gatewayclasses").get(CLASS)
    answer = conditions.get(found, "Accepted") or {}
    return meta.spec(found)["controllerName"] != CONTROLLER or answer.get("status") in ("True", "False") or None


async def withdraw(api: Client) -> bool:
    """Our Gateways wait for a controller again, and routes lose our entries. Raises ApiError."""
    from argosy.control_plane.ingress.gateway import statuses

    for kind in PLURALS:
        for obj in await _all(api, kind):
            if change := statuses.withdrawal(obj):
                patch = {"metadata": {"resourceVersion": meta.resource_version(obj)}, "status": change}
                resource = api.resource(GROUP, version(kind), PLURALS[kind])
                await resource.patch(meta.name(obj), patch, namespace=meta.namespace(obj), subresource="status")
    return True


async def _all(api: Client, kind: str) -> list[JsonObject]:
    """Raises ApiError."""
    try:
        return list((await api.resource(GROUP, version(kind), PLURALS[kind]).list()).items)
    except ApiError as error:
        if error.code != 404:
            raise
        return []
