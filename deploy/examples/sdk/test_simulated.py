"""The operator repairs a website's Deployment, whatever the order of events."""

import pytest
from website_operator import Website, WebsiteSpec, operator


@pytest.mark.simulated(seeds=3)
def test_a_deleted_deployment_comes_back(simulated_cluster):
    simulated_cluster.run_operator(operator)
    simulated_cluster.apply(Website(metadata={"name": "hello"}, spec=WebsiteSpec(text="hi", replicas=2)))
    simulated_cluster.wait("website/hello", "jsonpath={.status.ready}=2")
    simulated_cluster.advance(3600)
    simulated_cluster.delete("deployment/hello")
    simulated_cluster.wait("deployment/hello", "condition=Available")
