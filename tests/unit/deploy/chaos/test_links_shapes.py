"""Test the pure translation of faults into link rates and delays."""

from __future__ import annotations

from argosy.deploy.chaos import links
from argosy.deploy.chaos.fault import Fault
from argosy.deploy.chaos.links import Shape, Way


def test_delays_add_up_and_the_lowest_rate_counts() -> None:
    faults = [
        Fault("delay", settings={"members": ["node-1"], "delay_ms": 20.0, "jitter_ms": 2.0, "one_way": False}),
        Fault("delay", settings={"members": ["node-1"], "delay_ms": 5.0, "jitter_ms": 0.0, "one_way": True}),
        Fault("rate", settings={"members": ["node-1", "cp-1"], "bits_per_s": 9000, "one_way": False}),
        Fault("rate", settings={"members": ["node-1"], "bits_per_s": 8000, "one_way": True}),
    ]
    assert links.shapes_of(faults) == {
        "node-1": Shape(Way(25.0, 2.0, 8000), Way(20.0, 2.0, 9000)),
        "cp-1": Shape(Way(bits_per_s=9000), Way(bits_per_s=9000)),
    }


def test_queueing_disciplines() -> None:
    way = Way(25, 2.5, 8_000_000)
    assert " ".join(links.qdisc(way, netem=True)) == "netem delay 25ms 2.5ms rate 8000000bit"
    assert " ".join(links.qdisc(way, netem=False)) == "tbf rate 8000000bit burst 65536b latency 400ms"
    assert " ".join(links.qdisc(Way(25), netem=True)) == "netem delay 25ms"
    assert links.qdisc(Way(25), netem=False) == links.qdisc(Way(), netem=True) == []
