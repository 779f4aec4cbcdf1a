"""Install the autoscalers' CRDs, which must be established before their controllers start."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final

from argosy import logs
from argosy.client import Client
from argosy.objects import conditions, meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("autoscaler.registration.crd_installer")

FIRST_RETRY_S: Final = 0.05
RETRY_S: Final = 1.0
DEFINITIONS: Final = ("apiextensions.k8s.io", "v1", "customresourcedefinitions")
GENERATED: Final = "controller-gen.kubebuilder.io/version"
"""An annotation that upstream projects' CRDs have and Argosy's do not. CRDs that have it are never modified."""


async def install_kinds(client: Client, wanted: Sequence[JsonObject]) -> None:
    """Install the CRDs and wait until they are established. API errors are retried, never raised."""
    await asyncio.gather(*(_install(client, definition) for definition in wanted))


async def _install(client: Client, definition: JsonObject) -> None:
    pause_s = FIRST_RETRY_S
    while True:
        try:
            await ensure(client, DEFINITIONS, definition)
            found = await client.customresourcedefinitions.get(meta.name(definition))
            if conditions.is_true(found, "Established"):
                await disown(client, found)
                return
        except ApiError as error:
            log.warning("cannot install CRD, retrying", kind=meta.name(definition), error=error.message)
        await asyncio.sleep(pause_s)
        pause_s = min(2 * pause_s, RETRY_S)


async def disown(client: Client, definition: JsonObject) -> None:
    """Give up field ownership of a CRD's spec. Raises ApiError if the patch fails.

    Upstream manifests may replace the CRD by server-side apply, which would conflict with any other field manager.
    """
    owned: list[JsonObject] = meta.metadata(definition).get("managedFields") or []
    if GENERATED in meta.annotations(definition) or not any("f:spec" in entry["fieldsV1"] for entry in owned):
        return
    # Keep one harmless entry, because the API server treats an empty list as "no change".
    entry = {**owned[0], "fieldsV1": {"f:metadata": {"f:labels": {}}}}
    patch = {"metadata": {"uid": meta.uid(definition), "managedFields": [entry]}}
    await client.customresourcedefinitions.patch(meta.name(definition), patch)


async def restore_kinds(client: Client, wanted: Sequence[JsonObject]) -> None:
    """Reinstall the CRDs that have been deleted. API errors are ignored, since the caller repeats this."""
    for definition in wanted:
        try:
            await client.customresourcedefinitions.get(meta.name(definition))
        except ApiError as error:
            if error.code == 404:
                await install_kinds(client, (definition,))


async def ensure(client: Client, resource: tuple[str, str, str], wanted: JsonObject) -> None:
    """Create the object or patch its spec or webhooks, unless another project owns it. Raises ApiError on failure."""
    api = client.resource(*resource)
    try:
        found = await api.get(meta.name(wanted))
    except ApiError as error:
        if error.code != 404:
            raise
        await api.create(wanted)
        return
    if GENERATED in meta.annotations(found):
        return
    await api.patch(meta.name(found), {key: wanted[key] for key in ("spec", "webhooks") if key in wanted})
