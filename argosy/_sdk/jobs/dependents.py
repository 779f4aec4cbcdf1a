"""Creates the objects that belong to a Job, such as its ConfigMap, and deletes them with it."""

import contextlib
import functools
from collections.abc import Awaitable, Callable, Sequence

from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs import ownership
from argosy._sdk.resource import Resource

type FindResource = Callable[[JsonObject], Awaitable[Resource]]


class Dependents:
    """The objects of one run."""

    def __init__(self, objects: Sequence[JsonObject], find_resource: FindResource) -> None:
        self._objects, self._find_resource = objects, find_resource
        self._created: list[tuple[Resource, JsonObject]] = []

    async def create(self, job: JsonObject) -> None:
        """Create the objects in the Job's namespace. Raises ApiError, with 409 if a name is taken.

        They come after the Job, which owns them from the start, so that a killed program leaves no orphans.
        """
        owner = {"apiVersion": "batch/v1", "kind": "Job", "name": meta.name(job), "uid": meta.uid(job)}
        for obj in self._objects:
            resource, name = await self._find_resource(obj), meta.metadata(obj).get("name")
            if not name or not await resource.client.default_namespace(
                resource.group, resource.version, resource.plural
            ):
                raise errors.bad_request(
                    f"a Job can own only namespaced objects with a name, unlike this {obj['kind']}"
                )
            metadata = {"namespace": meta.namespace(job), **meta.metadata(obj), "ownerReferences": [owner]}
            if metadata["namespace"] != meta.namespace(job):
                raise errors.bad_request(
                    f"{obj['kind']} {name} must be in the Job's namespace, {meta.namespace(job)}"
                )
            attempt = functools.partial(_create_once, resource, obj | {"metadata": metadata})
            self._created.append((resource, await ownership.through_outages(resource, attempt)))

    async def delete(self) -> None:
        """Delete the objects now, so that the next run can use their names. The garbage collector would be later."""
        for resource, obj in self._created:
            with contextlib.suppress(errors.ApiError):
                await ownership.delete(resource, obj)


async def _create_once(resource: Resource, obj: JsonObject) -> JsonObject:
    try:
        return await resource.create(obj)
    except errors.ApiError as error:
        if error.reason != "AlreadyExists":
            raise
        stored = await resource.get(meta.name(obj), namespace=meta.namespace(obj))
        if meta.metadata(stored).get("ownerReferences") != obj["metadata"]["ownerReferences"]:
            raise
        return stored  # An earlier attempt has lost its response.
