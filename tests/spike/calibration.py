"""Measures the simulator's inputs on a cluster of their own, with no pod autoscaler and no spike.

The comparison with the simulator would prove nothing if these were fitted to the runs that it compares.
"""

from __future__ import annotations

import time
from dataclasses import dataclass
from statistics import fmean

from argosy.control_plane.metrics.scrape_window import MetricsPoint, build_scrape
from argosy.control_plane.metrics.scraper import parse_samples
from argosy.testing import Cluster
from tests.spike.chain import SpikeRun
from tests.spike.observer import Observer
from tests.spike.strategies import CpuScaling, QueueScaling

LOAD_S = 10.0
FITTING_PODS = 4
"""The number of the shop's or the workers' pods that fit on the first node."""


@dataclass(frozen=True)
class Calibration:
    """The inputs of the model. Those of the workers are None if the queue was not measured."""

    cpu_per_request_s: float
    shop_start_s: float
    """The mean time from raising the replica count until a pod is ready, for pods that have room."""
    node_boot_s: float
    worker_start_s: float | None = None
    items_per_worker_per_s: float | None = None


def calibrate(cluster: Cluster, rate: float, queue: QueueScaling | None) -> Calibration:
    """Measure the inputs. With `queue`, which must have checked its prerequisites, include those of the workers."""
    worker_start_s, items_per_s = (None, None) if queue is None else _calibrate_workers(cluster, queue)
    shop = CpuScaling()
    shop.prepare(cluster)
    cluster.kubectl("delete", "hpa", "shop")
    before = _read_cpu(cluster)
    outcome = SpikeRun(cluster, shop, rate, LOAD_S).send_load().outcome
    assert outcome is not None and not outcome.failed, f"one pod could not serve the load: {outcome}"
    cpu_per_request_s = (_read_cpu(cluster).cpu_s - before.cpu_s) / outcome.sent
    shop_start_s = _measure_start_s(cluster, "shop")
    return Calibration(cpu_per_request_s, shop_start_s, _measure_boot_s(cluster), worker_start_s, items_per_s)


def _calibrate_workers(cluster: Cluster, queue: QueueScaling) -> tuple[float, float]:
    """Return the time that a worker takes to start, and the items that one worker does per second."""
    queue.prepare(cluster)
    cluster.kubectl("delete", "scaledobject", "worker")
    cluster.kubectl("scale", "deployment/worker", "--replicas=1")
    cluster.wait("deployment/worker", "jsonpath={.status.readyReplicas}=1")
    began_s = time.monotonic()
    # The load arrives within a second, and its generator ends when the last item is done.
    timeline = SpikeRun(cluster, queue, rate=50.0, load_s=1.0).send_load()
    assert timeline.outcome is not None
    items_per_s = timeline.outcome.sent / (time.monotonic() - began_s - timeline.load_from_s)
    start_s = _measure_start_s(cluster, "worker")
    cluster.kubectl("delete", "deployment", "worker", "queue", "--cascade=foreground")
    return start_s, items_per_s


def _read_cpu(cluster: Cluster) -> MetricsPoint:
    text = cluster.kubectl("get", "--raw", "/api/v1/nodes/node-1/proxy/metrics/resource")
    [point] = [point for (*_, name), point in build_scrape(parse_samples(text)).containers.items() if name == "shop"]
    return point


def _measure_start_s(cluster: Cluster, app: str) -> float:
    """Scale a Deployment from one pod to a full node, and return the mean time until a new pod was ready."""
    observer = Observer(cluster.client, app)
    observer.start()
    try:
        cluster.kubectl("scale", f"deployment/{app}", f"--replicas={FITTING_PODS}")
        observer.wait(lambda state: state.ready == FITTING_PODS, timeout_s=60.0, what="the pods are ready")
    finally:
        observer.stop()
    states = observer.timeline.states
    scaled_s = next(state.at_s for state in states if state.wanted == FITTING_PODS)
    ready_s = (next(state.at_s for state in states if state.ready > count) for count in range(1, FITTING_PODS))
    return fmean(ready_s) - scaled_s


def _measure_boot_s(cluster: Cluster) -> float:
    """Add a pod to the full node, and return the time from the request for another node until that was ready."""
    observer = Observer(cluster.client, "shop")
    observer.start()
    try:
        cluster.kubectl("scale", "deployment/shop", f"--replicas={FITTING_PODS + 1}")
        observer.wait(lambda state: state.nodes == 2, timeout_s=60.0, what="a second node is ready")
    finally:
        observer.stop()
    states = observer.timeline.states
    return next(state.at_s for state in states if state.nodes == 2) - next(
        state.at_s for state in states if state.asked
    )
