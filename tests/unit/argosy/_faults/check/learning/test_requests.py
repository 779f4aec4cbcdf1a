"""Test which requests a check chooses, and when they prove too little."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from argosy._diagnosis.pod_facts import OpenConnections, PodFacts
from argosy._diagnosis.traffic.samples import Outcome, Via
from argosy._faults.check.judging.reach import Reach, doubt_idle_dependencies, list_dead_routes, list_doubts
from argosy._faults.check.learning.default_requests import list_candidates
from argosy._faults.check.learning.request_search import RequestSearch
from argosy._faults.engine.application.groups import group_pods
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Dependency, Request
from argosy._faults.engine.traffic.sending import name_requests
from argosy.deploy.faults.pods.probe_entries import Entry
from tests.unit.argosy._faults.engine.builders import pod, service

API, DB = "deployment/api", "deployment/db"
PROBED = {
    "ports": [{"name": "http", "containerPort": 8080}],
    "readinessProbe": {"httpGet": {"port": 8080, "path": "/up"}},
}
ROUTE = Entry(("ingress/default/shop",), "10.0.0.1", "http", 80, "shop.test", "/", False, ("default/api",))
ENTRIES = [ROUTE, replace(ROUTE, scheme="https", port=443)]
OK = {"status": 200}
MISSING = {"status": 404, "outcome": Outcome.CLIENT_ERROR, "error": "HTTP 404"}
BROKEN = {"status": 503, "outcome": Outcome.SERVER_ERROR, "error": "HTTP 503"}


class FakeSending:
    """Responds to each target as it is told, and to any other with 404."""

    def __init__(self, responses: dict[str, dict]) -> None:
        self.responses, self.services, self.stop = responses, {}, AsyncMock()

    async def start(self, requests, **_) -> dict[str, str]:
        self.services = dict.fromkeys(name_requests(requests), ())
        return {}

    def list_since(self, _: float) -> list[Request]:
        return [Request(each, 0, 0, **self.responses.get(each[4:], MISSING)) for each in self.services] * 3


def search(responses: dict[str, dict], entries=ENTRIES) -> tuple[list[str], list[str]]:
    """Return the requests that are chosen, and those that show the application to be broken."""
    observer = SimpleNamespace(services=SimpleNamespace(list=lambda: [service("api")]))
    bench = SimpleNamespace(traffic=FakeSending(responses), observer=observer, now=float, wait=AsyncMock())
    found = RequestSearch(bench, group_pods([pod(API, **PROBED)]), entries, (), 30)
    asyncio.run(found.run())
    chosen = [f"{each.host} {each.target}".strip() for each in found.chosen.values()]
    return chosen, [each.text for each in found.list_broken()]


def redirect(location: str, outcome: Outcome = Outcome.OK) -> dict:
    return {"status": 308, "location": location, "outcome": outcome}


@pytest.mark.parametrize(
    ("root", "expected"),
    [
        (redirect("https://shop.test/", Outcome.UNSERVED), ["service/api:80/"]),
        (redirect("http://shop.test/app", Outcome.UNSERVED), ["ingress/shop/app"]),
        (redirect("http://shop.test/app"), ["ingress/shop/", "ingress/shop/app"]),
        (redirect("http://shop.test/"), ["ingress/shop/"]),
        (redirect("https://login.test/app"), ["ingress/shop/"]),
        (redirect("https://login.test/app", Outcome.UNSERVED), ["service/api:80/"]),
    ],
)
def test_redirects_are_followed_within_the_application(root: dict, expected: list[str]) -> None:
    others = dict.fromkeys(("ingress/shop/app", "service/api:80/"), OK)
    assert search({"ingress/shop/": root, **others}) == (expected, [])


def test_a_redirect_to_https_is_followed_if_its_host_has_a_certificate() -> None:
    secure = [replace(each, host="www.shop.test") for each in reversed(ENTRIES)]
    responses = {"ingress/shop/": redirect("https://www.shop.test/app", Outcome.UNSERVED), "ingress/shop/app": OK}
    assert search(responses, [*ENTRIES, *secure]) == (["www.shop.test ingress/shop/app"], [])


def test_the_path_of_a_route_that_only_redirects_goes_to_its_service() -> None:
    responses = {"ingress/shop/api": redirect("https://shop.test/api", Outcome.UNSERVED), "service/api:80/api": OK}
    assert search(responses, [replace(each, path="/api") for each in ENTRIES]) == (["service/api:80/api"], [])


def test_a_rule_without_a_host_does_not_claim_other_sites() -> None:
    responses = {"ingress/shop/": redirect("http://login.test/app"), "ingress/shop/app": OK}
    assert search(responses, [replace(ROUTE, host="")]) == (["ingress/shop/"], [])


def test_a_route_on_a_second_host_is_requested_with_that_host() -> None:
    entries = [replace(ROUTE, host="other.test", services=("default/other",)), ROUTE]
    assert search({"ingress/shop/": OK}, entries) == (["shop.test ingress/shop/"], [])


@pytest.mark.parametrize(("base", "entries"), [("ingress/shop", ENTRIES), ("service/api:80", [])])
def test_a_health_path_does_not_make_up_for_a_server_error(base: str, entries: list[Entry]) -> None:
    assert search({f"{base}/up": OK}, entries) == ([f"{base}/up"], [])
    broken = search({f"{base}/up": OK, f"{base}/": BROKEN}, entries)
    assert broken == ([f"{base}/up"], [f"GET {base}/ (HTTP 503)"])


def doubt(path="/healthz", targets=(API,), dependencies=(), env=(), sample=None, **fields) -> str:
    name = f"GET service/api{path}"
    sent = replace(Request(name, 0, 0, pod="api-0", status=200, via=Via.SERVICE), **sample or {})
    groups = group_pods([pod(API, env=[{"value": each} for each in env]), pod(DB)])
    topology = Topology({name: [API]}, list(targets), dependencies=list(dependencies))
    services = [service("api"), service("db", "10.96.0.5")]
    reach = Reach([sent], {name: ["default/api"]}, topology, groups, services, [], {})
    return "".join(list_doubts(replace(reach, **fields)))


def test_a_route_to_a_missing_service_is_named_if_it_is_the_applications() -> None:
    typo = replace(ROUTE, path="/orders", services=("default/ipa",))
    others = replace(typo, owners=("ingress/default/other",))
    entries = [*ENTRIES, typo, replace(typo, scheme="https"), others]
    reach = Reach([], {}, Topology({}, [API]), group_pods([pod(API)]), [service("api")], entries, {})
    own = "the route ingress/shop/orders leads to service/ipa, which does not exist"
    assert list_dead_routes(reach, is_all_own=False) == [own]
    assert list_dead_routes(reach, is_all_own=True) == [own, own.replace("shop", "other")]


def test_health_paths_are_enough_only_if_nothing_goes_unused() -> None:
    assert "did not use service/db; pass what your users send, as in --request" in doubt(targets=[API, DB])
    assert "service/db" in doubt(env=["postgres://shop@db:5432/shop"])
    assert "service/db" in doubt("/up", [API, DB], health_requests=["GET service/api/up"])
    assert "the route ingress/shop/" in doubt(entries=ENTRIES)
    assert not doubt(env=["/var/db", "dbx"])
    assert not doubt("/orders", [API, DB])
    assert not doubt(targets=[API, DB], dependencies=[Dependency("db", (API,), DB)])
    assert not doubt(entries=ENTRIES, sample={"via": Via.PROXY})


def test_a_dependency_that_health_paths_never_tried_is_a_doubt() -> None:
    assert "the dependency db" in doubt_idle_dependencies(["GET service/api/readyz"], [], ["db"])[0]
    assert not doubt_idle_dependencies(["GET service/api/readyz"], [], [])
    assert not doubt_idle_dependencies(["GET service/api/readyz", "POST service/api/"], [], ["db"])


def test_each_request_must_reach_the_application() -> None:
    assert "gets only redirects" in doubt("/", sample={"via": Via.PROXY, "status": 308, "pod": ""})
    assert not doubt("/", sample={"via": Via.PROXY, "status": 308})
    assert not doubt("/", sample={"via": Via.PROXY, "pod": ""})
    assert "reaches no pod of the application" in doubt("/", [DB])
    assert not doubt("/", [DB], facts={"api-0": PodFacts(open_connections=(OpenConnections("10.96.0.5", 80, 1),))})


@pytest.mark.parametrize(
    ("port", "is_tried"),
    [
        ({"port": 80}, True),
        ({"port": 4222}, False),
        ({"port": 7000, "name": "tcp-redis"}, False),
        ({"port": 9092, "name": "http"}, True),
        ({"port": 53, "protocol": "UDP"}, False),
    ],
)
def test_http_is_not_sent_to_a_port_of_another_protocol(port: dict, is_tried: bool) -> None:
    (exposed := service("api"))["spec"]["ports"] = [port]
    assert any(list_candidates(group_pods([pod(API)]), [exposed], [])) is is_tried
