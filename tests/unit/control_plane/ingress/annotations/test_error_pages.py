"""Tests for custom error pages served by another Service."""

from __future__ import annotations

from argosy.control_plane.ingress.annotations.reader import PREFIX
from tests.unit.control_plane.ingress.annotations.test_access_rules import asks, hashed
from tests.unit.control_plane.ingress.edge import Edge
from tests.unit.control_plane.ingress.objects import ingress, path


def test_custom_http_errors_are_served_by_the_default_backend(edge: Edge) -> None:
    pages = asks(default_backend="rest", custom_http_errors="404, 503,")
    edge.secret("users", auth=b"ann:" + hashed("one"))
    edge.backends["empty"] = ""
    found = edge.serve(
        ingress("a", ("x.test", [path("/")]), annotations=pages),
        ingress("b", ("none.test", [path("/", "empty")]), annotations=asks(default_backend="rest")),
        ingress(
            "c",
            ("closed.test", [path("/", "empty")]),
            annotations=pages | asks(auth_type="basic", auth_secret="users"),
        ),
        ingress("d", ("alone.test", [path("/")]), annotations=asks(custom_http_errors="404")),
    )
    for host, code, more in (("x.test", "404", {"X-Answer": "404"}), ("none.test", "503", {})):
        said = edge.ask(host, "/a?b", **more, Accept="text/html").said
        wanted = {
            "X-Code": code, "X-Format": "text/html", "X-Original-URI": "/a?b", "X-Namespace": "d",
            "X-Ingress-Name": "a" if host == "x.test" else "b", "X-Service-Port": "80",
            "X-Service-Name": "web" if host == "x.test" else "empty",
        }  # fmt: skip
        assert (said["service"], said["path"]) == ("rest", "/?b")
        assert {name: said["headers"].get(name) for name in wanted} == wanted
    assert edge.ask("x.test", **{"X-Answer": "500"}).said["service"] == "web"
    assert edge.ask("closed.test").status == 503, "no page for who has not said a password"
    assert edge.ask("alone.test", **{"X-Answer": "404"}).said["service"] == "web"
    said = (
        f"annotation {PREFIX}custom-http-errors: has no effect without default-backend; the "
        "pods' own error responses are returned"
    )
    assert found.complaints["d/d"] == (said,)
