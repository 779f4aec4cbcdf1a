"""An operator with two controllers that both set a Deployment's replicas."""

from argosy._kube.objects import meta
from argosy._sdk.controllers.controller import Context, Controller
from tests.page.operators.websites import ALLOW_ALL, DEPLOYMENTS, WEBSITES, Websites, website


class Premium(Controller[None]):
    name, watches, writes = "premium", (WEBSITES, DEPLOYMENTS), (DEPLOYMENTS,)
    pause_s = 0.2

    def __init__(self, context: Context[None]) -> None:
        super().__init__(context)
        for each in self.watches:
            self.enqueue_changes(self.informer(each))

    async def reconcile(self, key: str) -> None:
        site, deployment = (self.informer(each).get(key) for each in self.watches)
        if site and deployment and meta.labels(site).get("tier") == "premium":
            namespace, name = meta.split_key(key)
            scale = {"spec": {"replicas": 4}}
            await self.writer(DEPLOYMENTS).patch(name, scale, namespace=namespace, field_manager="tier-controller")


NAMESPACE, CONTROLLERS, RULES = "retail", [Websites, Premium], ALLOW_ALL


def test_a_premium_website(cluster, namespace):
    cluster.apply(website(namespace, "shop", "Welcome"))
    cluster.wait("website/shop", "jsonpath={.status.ready}=2", "-n", namespace)
    cluster.apply(website(namespace, "shop", "Welcome", tier="premium"))
    cluster.wait("website/shop", "jsonpath={.status.ready}=4", "-n", namespace, timeout_s=3)
