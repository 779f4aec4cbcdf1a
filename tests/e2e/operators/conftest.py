"""An API-only cluster for the operator tests, and a namespace and the Widget CRD on it."""

import pytest

from argosy.testing import Cluster
from tests.e2e.balanced import BalancedCluster
from tests.e2e.operators.widgets import Widget, install


@pytest.fixture(scope="package")
def api(balanced_argosy: BalancedCluster) -> Cluster:
    """Return Argosy without the balancer, so that clients use gRPC."""
    install(balanced_argosy.backend, Widget.crd())
    return balanced_argosy.backend


@pytest.fixture(scope="package")
def proxied(balanced: BalancedCluster) -> BalancedCluster:
    """Return each API server behind the balancer, so that clients use REST."""
    install(balanced, Widget.crd())
    return balanced


@pytest.fixture
def space(api: Cluster) -> str:
    """Create a namespace that only this test uses."""
    new = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "operator-"}}
    return api.ask(lambda client: client.namespaces.create(new))["metadata"]["name"]
