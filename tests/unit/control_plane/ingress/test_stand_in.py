"""Test how nginx serves the Ingresses of other controllers for `argosy check`."""

import json
import re

import pytest

from argosy._kube.kinds.networking.ingress_actions import ALB_PREFIX
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.ingress import routes, stand_in
from argosy.control_plane.ingress.annotations.reader import ANNOTATION_PREFIX
from argosy.deploy.faults.pods.probe_entries import read_ingress
from tests.unit.control_plane.ingress.objects import backend, ingress, path

LOOSE = "ImplementationSpecific"


def list_locations(route: JsonObject) -> list[routes.Location]:
    table = routes.build_routing_table([stand_in.translate(route)], lambda *_: ("10.0.0.1:80",), lambda _: "")
    assert not any(table.warnings.values())
    return list(table.servers["x"].locations.values())


@pytest.mark.parametrize(
    ("name", "given", "served", "is_exact"),
    [
        ("alb", "/*", "/", False),
        ("alb", "/api/*", "/api/", False),
        ("alb", "/api", "/api", True),
        ("gce", "/api*", "/api", False),
        ("kong", "/api/.*", "/api/", False),
        ("kong", "/api", "/api", False),
        ("nginx", "/*", "/*", False),
    ],
)
def test_a_path_means_what_it_does_to_its_own_class(name: str, given: str, served: str, is_exact: bool) -> None:
    (location,) = list_locations(ingress("a", ("x", [path(given, kind=LOOSE)]), ingressClassName=name))
    assert (location.path_match.path, location.path_match.exact) == (served, is_exact)


def test_a_wildcard_may_be_anywhere_in_a_path_for_aws() -> None:
    paths = [path("/img/*.pn?", "images", LOOSE), path("/api/", "api")]
    locations = list_locations(ingress("a", ("x", paths), ingressClassName="alb"))
    expected = {"/img/a/b.png": ["images"], "/img/a.pngs": [], "/api": ["api"], "/api/a": ["api"], "/apis": []}
    for asked, names in expected.items():
        assert [each.service[1] for each in locations if re.match(each.path_match.expression, asked)] == names


def test_an_action_leads_to_its_main_service_or_is_left_out() -> None:
    weights = {"canary": 10, "stable": 90, "old": 0}
    groups = [{"serviceName": name, "servicePort": "80", "weight": weight} for name, weight in weights.items()]
    actions = {"tls": {"Type": "redirect"}, "split": {"type": "forward", "forwardConfig": {"targetGroups": groups}}}
    paths = [path("/*", kind=LOOSE) | {"backend": backend(each)} for each in (*actions, "damaged")]
    for each in paths:
        each["backend"]["service"]["port"] = {"name": "use-annotation"}
    annotations = {f"{ALB_PREFIX}actions.{name}": json.dumps(each) for name, each in actions.items()}
    annotations[f"{ALB_PREFIX}actions.damaged"] = "["
    route = ingress("a", ("x", paths), ingressClassName="alb", annotations=annotations)
    assert [each.service for each in list_locations(route)] == [("d", "stable", "80")]
    assert {each.services for each in read_ingress(route)} == {(), ("d/stable", "d/canary")}


def test_a_snippet_does_not_close_the_route() -> None:
    annotations = {f"{ANNOTATION_PREFIX}{each}-snippet": "add_header A b;" for each in ("configuration", "server")}
    (location,) = list_locations(ingress("a", ("x", [path("/")]), annotations=annotations))
    assert location.upstream and not location.is_blocked
