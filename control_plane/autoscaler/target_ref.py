"""Resolve the apiVersion and kind of a scaleTargetRef or targetRef to an API resource."""

from __future__ import annotations

from argosy.client import Client, Resource
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject


class TargetLookupError(Exception):
    """The referenced kind is not served, or the target cannot be read or scaled."""


async def resolve_target_resource(client: Client, reference: JsonObject) -> Resource:
    """Return the built-in or custom resource that a reference names. Raises TargetLookupError if the lookup fails."""
    try:
        return await client.resource_of(reference)
    except ApiError as error:
        name, group = reference.get("kind") or "", str(reference.get("apiVersion") or "").rpartition("/")[0]
        if error.code == 404:
            raise TargetLookupError(f'no matches for kind "{name}" in group "{group}"') from None
        raise TargetLookupError(f'kind "{name}" in group "{group}" cannot be looked up: {error.message}') from None
