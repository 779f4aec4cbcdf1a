"""An API-only cluster for the operator tests, and a namespace and the Widget CRD on it."""

from collections.abc import Iterator

import pytest

from argosy.testing import Cluster
from tests.e2e.operators.widgets import Widget, install


@pytest.fixture(scope="package")
def api(cluster_kubectl: str) -> Iterator[Cluster]:
    started = Cluster.start(nodes=0, kubectl=cluster_kubectl, api_only=True)
    try:
        install(started, Widget.crd())
        yield started
    finally:
        started.stop()


@pytest.fixture
def space(api: Cluster) -> str:
    """Create a namespace that only this test uses."""
    new = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "operator-"}}
    return api.ask(lambda client: client.namespaces.create(new))["metadata"]["name"]
