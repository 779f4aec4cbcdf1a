"""A correct operator with one switch for each check of `argosy explore`. $BUGS names the bugs to turn on."""

import os
import secrets
import time

from argosy import CustomResource, Model, Operator, Reconciler, meta

BUGS = os.environ.get("BUGS", "").split()
STARTED = str(time.time())
RESUMED: dict[str, bool] = {}
"""Whether each Shop had its page when this process first saw it."""


class ShopSpec(Model):
    text: str = ""
    metrics: bool = False


class ShopStatus(Model):
    phase: str = ""
    synced: str = ""


class Shop(CustomResource, group="example.com", version="v1"):
    spec: ShopSpec
    status: ShopStatus = ShopStatus()


def child(kind: str, name: str, **fields: object) -> dict:
    version = "apps/v1" if kind == "Deployment" else "v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


class Shops(Reconciler[Shop]):
    resource = Shop
    owns = ("configmaps", "secrets", "deployments", "pods")
    finalizer = "example.com/close"

    async def reconcile(self, shop: Shop) -> float | None:
        is_stuck = "bad-value" in BUGS and shop.status.phase == "Failed"
        if " " in shop.spec.text or is_stuck or "error-status" in BUGS:
            shop.status.phase = "Failed"
            return None
        is_resumed = RESUMED.setdefault(shop.name, bool(self.get("configmaps", "page", shop.namespace)))
        if "child" not in BUGS or not shop.status.phase:
            await self.apply(shop, child("ConfigMap", "page", data={"text": shop.spec.text}))
        await self.sync_metrics(shop)
        await self.sync_pods(shop)
        if "foreign-label" in BUGS:
            patch = {"metadata": {"labels": {"explore.argosy.dev/other": None}}}
            await self.client.configmaps.patch("page", patch, namespace=shop.namespace)
        shop.status.phase = "Open"
        if "panic" in BUGS:
            print("panic: assignment to entry in nil map [recovered]")
        if "logged-error" in BUGS or ("error-after-crash" in BUGS and is_resumed and shop.spec.metrics):
            print("ERROR cannot render the page")
            return 0.5
        if "write-loop" in BUGS:
            shop.status.synced = str(time.time())
            return 0.02
        return None

    async def sync_metrics(self, shop: Shop) -> None:
        if shop.spec.metrics:
            await self.apply(shop, child("ConfigMap", "metrics"))
            if not self.get("secrets", "token", shop.namespace):
                await self.apply(shop, child("Secret", "token", stringData={"token": secrets.token_hex()}))
        elif (found := self.get("configmaps", "metrics", shop.namespace)) and "leftover" not in BUGS:
            await self.delete(found)

    async def sync_pods(self, shop: Shop) -> None:
        pod = {"terminationGracePeriodSeconds": 0, "containers": [{"name": "web", "image": "example.com/web"}]}
        labels = {"app": "shop"}
        template = {"metadata": {"labels": labels, "annotations": {"at": STARTED * ("roll" in BUGS)}}, "spec": pod}
        selector = {"matchLabels": {"app": "other"} if "rejected" in BUGS else labels}
        await self.apply(shop, child("Deployment", "web", spec={"selector": selector, "template": template}))
        till = await self.apply(shop, child("Pod", "till", spec=pod))
        if meta.status(till).get("phase") == "Failed" and "pod-failed" not in BUGS:
            await self.delete(till)

    async def finalize(self, shop: Shop) -> None:
        if "namespace-deleted" in BUGS:
            await self.apply(shop, child("ConfigMap", "farewell"))
        if "foreign-finalizer" in BUGS:
            shops = self.client.resource("example.com", "v1", "shops")
            await shops.patch(shop.name, {"metadata": {"finalizers": None}}, namespace=shop.namespace)


Operator("shop", [Shops]).main()
