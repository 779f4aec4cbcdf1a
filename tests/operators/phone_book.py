"""An operator that lists all its Entries in one ConfigMap. With $BUGS set to `key`, it never removes one."""

import os

from argosy import CustomResource, Model, Operator, Reconciler


class EntrySpec(Model):
    number: str = ""


class Entry(CustomResource, group="example.com", version="v1"):
    spec: EntrySpec


class Entries(Reconciler[Entry]):
    resource = Entry
    finalizer = "example.com/unlist"

    async def reconcile(self, entry: Entry) -> None:
        await self.write(entry, entry.spec.number)

    async def finalize(self, entry: Entry) -> None:
        if os.environ.get("BUGS") != "key":
            await self.write(entry, None)

    async def write(self, entry: Entry, number: str | None) -> None:
        await self.client.configmaps.patch("book", {"data": {entry.name: number}}, namespace=entry.namespace)


Operator("phone-book", [Entries]).main()
