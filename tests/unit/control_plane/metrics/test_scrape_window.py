"""Tests for computing usage rates from two scrapes, omitting those that cannot be computed."""

from hypothesis import given
from hypothesis import strategies as st

from argosy._wire.metrics.exposition import render_body
from argosy.control_plane.metrics.scrape_window import (
    MetricsPoint,
    NodeScrape,
    UsageWindow,
    build_scrape,
    usage_between,
)
from argosy.control_plane.metrics.scraper import parse_samples
from argosy.node_agent.kubelet_api.summary import resource_metrics
from argosy.node_agent.kubelet_api.usage import ContainerUsage, PodUsage, UsageSnapshot
from argosy.node_agent.machine.cgroup_usage import CgroupUsage
from argosy.node_agent.machine.cgroups import NodeUsage


def make_scrape(at_s: float, **cpu_s: float) -> NodeScrape:
    """Build a scrape of containers in the default namespace, given as POD__CONTAINER keywords."""
    containers = {("default", *name.split("__")): MetricsPoint(at_s, value, 100) for name, value in cpu_s.items()}
    return NodeScrape(MetricsPoint(at_s, sum(cpu_s.values()), 1000), containers)  # type: ignore[arg-type]


def cores(window: UsageWindow, pod: str) -> dict[str, float]:
    return {name: usage.cpu_cores for name, usage in (window.pod_usage("default", pod) or {}).items()}


def test_a_rate_needs_two_scrapes() -> None:
    window = UsageWindow()
    window.add_scrape("n", make_scrape(0, a__web=1.0))
    assert window.pod_usage("default", "a") is None and window.node_usage == {}
    window.add_scrape("n", make_scrape(15, a__web=4.0))
    assert cores(window, "a") == {"web": 0.2}
    assert window.node_usage["n"].cpu_cores == 0.2 and window.node_usage["n"].memory_bytes == 1000


def test_a_pod_with_a_new_container_waits_for_its_second_scrape() -> None:
    window = UsageWindow()
    window.add_scrape("n", make_scrape(0, a__web=1.0, a__side=9.0))
    window.add_scrape("n", make_scrape(15, a__web=4.0, a__side=0.1))
    assert window.pod_usage("default", "a") is None, "the side container started over"
    window.add_scrape("n", make_scrape(30, a__web=4.0, a__side=1.6))
    assert cores(window, "a") == {"web": 0.0, "side": 0.1}


def test_removed_pods_and_nodes_are_dropped() -> None:
    window = UsageWindow()
    for at, cpu in ((0, 0.0), (15, 3.0)):
        window.add_scrape("n", make_scrape(at, a__web=cpu, b__web=cpu))
    window.add_scrape("n", make_scrape(30, b__web=3.0))
    assert window.pod_usage("default", "a") is None and cores(window, "b") == {"web": 0.0}
    window.remove_node("n")
    assert window.pod_usage("default", "b") is None and window.node_usage == {}


def test_pod_that_moved_uses_the_metrics_of_its_new_node() -> None:
    window = UsageWindow()
    for at, cpu in ((0, 0.0), (15, 3.0)):
        window.add_scrape("old", make_scrape(at, a__web=cpu))
        window.add_scrape("new", make_scrape(at, a__web=cpu * 2))
    window.remove_node("old")
    assert cores(window, "a") == {"web": 0.4}


def test_kubelet_resource_metrics_text_is_parsed() -> None:
    group = CgroupUsage(2_500_000_000, 4097, 4096, 0, 0, 0, None, 0, 0)
    pod = {"metadata": {"name": "a", "namespace": "default"}}
    web = ContainerUsage("1", "web", "image", 1.0, "/a/1", group)
    usages = UsageSnapshot(1000.25, "/", None, {}, (PodUsage(pod, "/a", group, "s", {}, (web,)),))
    body = render_body(resource_metrics(usages, NodeUsage(5_000_000_000, 8192)))
    found = build_scrape(parse_samples(body.decode()))
    assert found.node == MetricsPoint(1000.25, 5.0, 8192)
    assert found.containers == {("default", "a", "web"): MetricsPoint(1000.25, 2.5, 4096)}


def test_invalid_sample_values_are_dropped() -> None:
    labels = 'container="c",namespace="n",pod="p"'
    body = "\n".join(
        [
            f"container_cpu_usage_seconds_total{{{labels}}} NaN 1000",
            f"container_memory_working_set_bytes{{{labels}}} 5 1000",
            "node_cpu_usage_seconds_total -1 1000",
            "node_memory_working_set_bytes +Inf 1000",
            'container_cpu_usage_seconds_total{container="c"} 1 1000',
            "",
        ]
    )
    assert build_scrape(parse_samples(body)) == NodeScrape(None, {})


points = st.builds(MetricsPoint, st.floats(0, 1e6), st.floats(0, 1e6), st.integers(0, 1 << 40))


@given(points, points)
def test_usage_is_never_negative(old: MetricsPoint, new: MetricsPoint) -> None:
    found = usage_between(old, new)
    if found is not None:
        assert found.cpu_cores >= 0 and found.window_s > 0
