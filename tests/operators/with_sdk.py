"""Helpers for the sample operators that use Argosy's SDK."""

import asyncio

from argosy import ApiError, Client, Context, Controller, JsonObject, Resource, meta, real_host, run_controllers


def run(controller: type[Controller[None]]) -> None:
    """Run a controller against the cluster in KUBECONFIG."""

    async def main() -> None:
        async with Client.from_kubeconfig() as client:
            await run_controllers(Context(None, real_host(), client), [controller])

    asyncio.run(main())


async def get_or_none(resource: Resource, key: str) -> JsonObject | None:
    """Read an object from the API server, or return None if it does not exist."""
    namespace, name = meta.split_key(key)
    try:
        return await resource.get(name, namespace=namespace)
    except ApiError as error:
        if error.code != 404:
            raise
        return None


def owned_by(owner: JsonObject, child: JsonObject) -> JsonObject:
    """Return `child` in the owner's namespace and with a reference to the owner."""
    ownership = {"namespace": meta.namespace(owner), "ownerReferences": [meta.owner_reference(owner)]}
    return {**child, "metadata": {**child["metadata"], **ownership}}
