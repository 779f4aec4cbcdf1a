"""Undoes one recorded step. That can be repeated, and works even if the step's write never happened."""

import asyncio
from collections.abc import Awaitable, Callable
from enum import Enum, auto
from typing import TYPE_CHECKING

from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.merge_patch import create_merge_patch
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.undo import fields, managers, manifests
from argosy.deploy.faults.undo.records import BACKOFF_S, MAX_ATTEMPTS, Address, Step

if TYPE_CHECKING:
    from argosy._sdk.client import Client
    from argosy._sdk.resource import Resource


class Outcome(Enum):
    """What has become of a step."""

    UNDONE = auto()
    PARTLY_UNDONE = auto()
    KEPT = auto()
    """Somebody has changed or deployed its fields since."""
    ALREADY_GONE = auto()


def find_handle(client: Client, address: Address) -> Resource:
    """Return the handle for requests on an object."""
    return client.resource(address.group, address.version, address.plural)


async def read_object(client: Client, address: Address, subresource: str = "") -> JsonObject:
    """Return an object or its subresource. Raises ApiError."""
    return await find_handle(client, address).get(address.name, namespace=address.namespace, subresource=subresource)


def require_version(patch: JsonObject, obj: JsonObject) -> JsonObject:
    """Return a patch that fails with a conflict unless its object is still this version."""
    return {**patch, "metadata": {**patch.get("metadata", {}), "resourceVersion": meta.resource_version(obj)}}


async def repeat_on_conflict[T](write: Callable[[], Awaitable[T]]) -> T:
    """Call a function that reads an object and writes it, until nobody has come in between. Raises ApiError."""
    for attempt in range(1, MAX_ATTEMPTS):
        try:
            return await write()
        except ApiError as error:
            if error.code != 409:
                raise
        await asyncio.sleep(BACKOFF_S * attempt)
    return await write()


async def undo_step(client: Client, step: Step) -> Outcome:
    """Take back those of a step's changes that nobody has changed or adopted since. Raises ApiError."""
    try:
        outcome = await repeat_on_conflict(lambda: _revert(client, step) if step.uid else _delete(client, step))
    except ApiError as error:
        if error.code != 404:  # An object that has been deleted needs no restoring.
            raise
        outcome = Outcome.ALREADY_GONE
    await release_fields(client, step)
    return outcome


async def release_fields(client: Client, step: Step) -> None:
    """Remove a step's label, and give its manager's fields back to their earlier managers. Raises ApiError."""
    address = step.address

    async def write() -> None:
        obj = await read_object(client, address)
        entries, metadata = managers.list_entries(obj), dict[str, object]()
        if step.label in meta.labels(obj):
            metadata["labels"] = {step.label: None}
        if any(each["manager"] == step.manager for each in entries):
            # The API server ignores an empty list, and takes one empty entry to mean that there are none.
            metadata["managedFields"] = managers.give_back(entries, step.manager, step.earlier_managers) or [{}]
        if metadata:
            patch = require_version({"metadata": metadata}, obj)
            await find_handle(client, address).patch(address.name, patch, namespace=address.namespace)

    try:
        await repeat_on_conflict(write)
    except ApiError as error:
        if error.code != 404:
            raise


async def _revert(client: Client, step: Step) -> Outcome:
    address = step.address
    obj = await read_object(client, address)
    if meta.uid(obj) != step.uid:
        return Outcome.ALREADY_GONE
    current = await read_object(client, address, step.subresource) if step.subresource else obj
    if not (remaining := fields.list_remaining(current, step.changes)):
        return Outcome.ALREADY_GONE
    if _is_replaced(obj, step):
        return Outcome.KEPT
    deployed = await manifests.read_manifests(client, address, obj)
    adopted = [
        each.path
        for each in remaining
        if managers.is_adopted(obj, each.path, step.manager)
        or manifests.is_deployed(each, deployed, step.earlier_manifests)
    ]
    reverted = fields.revert(current, step.changes, adopted)
    if not (patch := create_merge_patch(current, reverted)):
        return Outcome.KEPT
    await find_handle(client, address).patch(
        address.name,
        require_version(patch, obj),
        namespace=address.namespace,
        subresource=step.subresource,
        field_manager=step.manager,
    )
    return Outcome.PARTLY_UNDONE if fields.list_remaining(reverted, step.changes) else Outcome.UNDONE


async def _delete(client: Client, step: Step) -> Outcome:
    """Delete an object if the step has created it and nobody else has written to it, apart from its status."""
    address = step.address
    obj = await read_object(client, address)
    writers = {each["manager"] for each in managers.list_entries(obj) if not each.get("subresource")}
    if writers != {step.manager} or _is_replaced(obj, step):
        return Outcome.KEPT
    version = meta.resource_version(obj)
    await find_handle(client, address).delete(address.name, namespace=address.namespace, resource_version=version)
    return Outcome.UNDONE


def _is_replaced(obj: JsonObject, step: Step) -> bool:
    return step.is_labeled and step.label not in meta.labels(obj)
