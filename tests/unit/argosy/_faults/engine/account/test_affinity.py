"""Test the loss of the pod to which session affinity has tied all requests."""

from dataclasses import replace

import pytest

from argosy._diagnosis.traffic.samples import Via
from argosy._faults.engine.evidence import Dependency
from tests.unit.argosy._faults.engine.account.test_verdict import judge
from tests.unit.argosy._faults.engine.builders import NAME, evidence, pod, service, stream, timeline


@pytest.mark.parametrize(
    ("affinity", "via", "failing", "serving", "has_failed"),
    [
        ("ClientIP", Via.SERVICE, ["a"], "deployment/api", False),
        ("None", Via.SERVICE, ["a"], "deployment/api", True),
        ("ClientIP", Via.SERVICE, ["a", "b"], "deployment/api", True),
        ("ClientIP", Via.PROXY, ["a"], "deployment/api", True),
        ("ClientIP", Via.PROXY, ["front"], "deployment/front", False),
    ],
)
def test_only_requests_that_affinity_ties_to_the_lost_pod_may_all_fail(affinity, via, failing, serving, has_failed):
    sticky = service("api")
    sticky["spec"]["sessionAffinity"] = affinity
    pods = [replace(timeline(name), pod=pod("deployment/api")) for name in "ab"]
    found = evidence("node-loss", stream(100, 110, "timed out", failing, via=via), pods, hit=["a"], services=[sticky])
    found.serving, found.dependencies = (
        {NAME: [serving]},
        [Dependency("api", ("deployment/front",), "deployment/api")],
    )
    assert bool(judge(found).findings) is has_failed
