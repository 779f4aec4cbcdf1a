"""Test the pure translation of faults into link rates and delays."""

from __future__ import annotations

from argosy.deploy.chaos import links
from argosy.deploy.chaos.fault import Fault
from argosy.deploy.chaos.links import DirectionShaping, LinkShaping


def test_delays_add_up_and_the_lowest_rate_counts() -> None:
    faults = [
        Fault("delay", settings={"members": ["node-1"], "delay_ms": 20.0, "jitter_ms": 2.0, "one_way": False}),
        Fault("delay", settings={"members": ["node-1"], "delay_ms": 5.0, "jitter_ms": 0.0, "one_way": True}),
        Fault("rate", settings={"members": ["node-1", "cp-1"], "bits_per_s": 9000, "one_way": False}),
        Fault("rate", settings={"members": ["node-1"], "bits_per_s": 8000, "one_way": True}),
    ]
    assert links.compute_link_shaping(faults) == {
        "node-1": LinkShaping(DirectionShaping(25.0, 2.0, 8000), DirectionShaping(20.0, 2.0, 9000)),
        "cp-1": LinkShaping(DirectionShaping(bits_per_s=9000), DirectionShaping(bits_per_s=9000)),
    }


def test_queueing_disciplines() -> None:
    way = DirectionShaping(25, 2.5, 8_000_000)
    assert " ".join(links.qdisc_args(way, netem=True)) == "netem delay 25ms 2.5ms rate 8000000bit"
    assert " ".join(links.qdisc_args(way, netem=False)) == "tbf rate 8000000bit burst 65536b latency 400ms"
    assert " ".join(links.qdisc_args(DirectionShaping(25), netem=True)) == "netem delay 25ms"
    assert (
        links.qdisc_args(DirectionShaping(25), netem=False) == links.qdisc_args(DirectionShaping(), netem=True) == []
    )
