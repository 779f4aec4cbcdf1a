"""Test which requests are added while a pod is stopping."""

from types import SimpleNamespace
from unittest.mock import Mock

from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Dependency
from argosy._faults.engine.stopping_pods import MAX_RATE, Extra, plan_extras
from argosy._faults.engine.traffic.interface import Pace
from argosy._faults.engine.traffic.probed import ProbeFlow
from argosy._faults.engine.traffic.sending import Sending, name_requests, parse_requests

WEB, API, CART, DOCS = (f"deployment/{name}" for name in ("web", "api", "cart", "docs"))
TOPOLOGY = Topology(
    {"home": [WEB], "search": [WEB], "manual": [DOCS]},
    dependencies=[Dependency("cart", (API,), CART), Dependency("api", (WEB,), API)],
)
READS = list(TOPOLOGY.serving)


def test_only_the_requests_that_may_reach_the_pod_are_added() -> None:
    assert plan_extras(TOPOLOGY, READS, {DOCS: 3}) == {"manual": Extra(24.0, 6)}
    assert plan_extras(TOPOLOGY, READS, {WEB: 3}) == dict.fromkeys(("home", "search"), Extra(12.0, 3))
    assert plan_extras(TOPOLOGY, READS, {CART: 3}) == dict.fromkeys(("home", "search"), Extra(24.0, 6))
    assert plan_extras(TOPOLOGY, READS, {"deployment/worker": 3}) == {}
    assert plan_extras(TOPOLOGY, READS, {DOCS: 100})["manual"].rate == MAX_RATE


def test_writes_and_streams_are_never_added() -> None:
    sending = Sending(Pace("test", "default", 10.0, 1.0))
    sending._requests = name_requests(parse_requests([f"{each} service/a" for each in ("GET", "POST", "WS")], []))
    assert sending.reads == ["GET service/a"]


def test_nothing_is_added_while_many_requests_wait() -> None:
    sending, probe = Sending(Pace("test", "default", 10.0, 1.0)), SimpleNamespace(_add_keys=Mock())
    sending._flows["home"] = ProbeFlow(probe)
    for waiting in (0, 0, 3, 4):
        probe.in_flight = (1.0,) * waiting
        sending.send_more("home", 2.5, max_in_flight=4)
    assert [len(each.args[0]) for each in probe._add_keys.call_args_list] == [2, 3, 1]
