"""An operator that creates its ConfigMap and never updates it."""

from argosy._kube.objects.errors import ApiError
from tests.page.operators.websites import ALLOW_ALL, CONFIG_MAPS, Websites, website


class CreatesOnly(Websites):
    async def write_content(self, config_map: dict) -> None:
        metadata = config_map["metadata"]
        try:
            await self.reader(CONFIG_MAPS).get(metadata["name"], namespace=metadata["namespace"])
        except ApiError:
            await self.writer(CONFIG_MAPS).create(config_map)


NAMESPACE, CONTROLLERS, RULES = "news", [CreatesOnly], ALLOW_ALL


def test_a_website_can_be_edited(cluster, namespace):
    def is_published(text):
        return text in str(cluster.get("configmaps,deployments", "-n", namespace))

    cluster.apply(website(namespace, "daily", "Monday"))
    cluster.wait("website/daily", "jsonpath={.status.ready}=2", "-n", namespace)
    cluster.apply(website(namespace, "daily", "Tuesday"))
    cluster.eventually(lambda: is_published("Tuesday"), timeout_s=2, what="the edit is published")
