"""The failing test in README's picture: a new release of a shop does not start."""

import pytest

CHECKOUT = """
trap exit TERM
echo "checkout $RELEASE starting"
if [ "$RELEASE" = 2.0 ]; then echo "fatal: DATABASE_URL is not set"; exit 1; fi
httpd -f -p 8080 & wait
"""


@pytest.fixture(scope="session")
def cluster_flags():
    return ("--stores", "1")


def deployment(name, replicas, **env):
    container = {"name": name, "image": "busybox:1.35", "command": ["sh", "-c", CHECKOUT]}
    container["env"] = [{"name": key, "value": value} for key, value in env.items()]
    container["readinessProbe"] = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def test_upgrade(cluster):
    cluster.apply(deployment("checkout", 3, RELEASE="1.9"), deployment("web", 2))
    cluster.kubectl("expose", "deployment", "checkout", "--port=80", "--target-port=8080")
    cluster.wait("deployment/checkout", "jsonpath={.status.readyReplicas}=3")
    cluster.kubectl("set", "env", "deployment/checkout", "RELEASE=2.0")
    cluster.kubectl("rollout", "status", "deployment/checkout", "--timeout=8s")
