"""An operator whose role does not allow writing its resource's status."""

from tests.page.operators.websites import Websites, website

NAMESPACE, CONTROLLERS = "travel", [Websites]
RULES = [
    {
        "apiGroups": ["", "apps", "example.com"],
        "resources": ["configmaps", "services", "deployments", "websites"],
        "verbs": ["*"],
    }
]


def test_a_website_comes_up(cluster, namespace):
    cluster.apply(website(namespace, "blog", "Greetings from Lisbon"))
    cluster.wait("deployment/blog", "condition=Available", "-n", namespace)
    cluster.wait("website/blog", "jsonpath={.status.ready}=2", "-n", namespace, timeout_s=2)
