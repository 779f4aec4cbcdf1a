"""The operator that the `reconcile` benchmark runs, with the default settings."""

import os

from argosy import CustomResource, Model, Operator, Reconciler


class ItemSpec(Model):
    size: int


class ItemStatus(Model):
    mark: str = ""


class Item(CustomResource, group="bench.test", version="v1"):
    spec: ItemSpec
    status: ItemStatus = ItemStatus()


class Items(Reconciler[Item]):
    resource = Item

    async def reconcile(self, item: Item) -> None:
        item.status.mark = os.environ["MARK"]


if __name__ == "__main__":
    Operator("bench", [Items]).main()
