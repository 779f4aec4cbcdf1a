"""An operator with a bug for `argosy explore` to find. Every Database gets a Secret and a Service."""

import asyncio
import secrets

from argosy import Client, Context, Controller, JsonObject, ResourceName, meta, real_host, run_controllers

DATABASES = ResourceName("example.com", "v1", "databases")
SECRETS = ResourceName("", "v1", "secrets")
SERVICES = ResourceName("", "v1", "services")


class Databases(Controller[None]):
    name, watches, writes = "databases", (DATABASES, SECRETS, SERVICES), (SECRETS, SERVICES)

    def __init__(self, context: Context[None]) -> None:
        super().__init__(context)
        self.enqueue_changes(self.informer(DATABASES))
        self.enqueue_changes(self.informer(SERVICES))  # A Service has the name of its Database.

    async def reconcile(self, key: str) -> None:
        database = self.informer(DATABASES).get(key)
        if database is None:
            return
        if self.informer(SECRETS).get(key) is None:
            await self.writer(SECRETS).create(child(database, "Secret", stringData={"password": secrets.token_hex()}))
            await self.apply_service(database)

    async def apply_service(self, database: JsonObject) -> None:
        spec = {"selector": {"database": meta.name(database)}, "ports": [{"port": meta.spec(database)["port"]}]}
        await self.writer(SERVICES).apply(child(database, "Service", spec=spec), field_manager=self.name)


def child(database: JsonObject, kind: str, **fields: JsonObject) -> JsonObject:
    metadata = {"name": meta.name(database), "namespace": meta.namespace(database)}
    owned = {**metadata, "ownerReferences": [meta.owner_reference(database)]}
    return {"apiVersion": "v1", "kind": kind, "metadata": owned, **fields}


async def main() -> None:
    async with Client.from_kubeconfig() as client:
        await run_controllers(Context(None, real_host(), client), [Databases])


asyncio.run(main())
