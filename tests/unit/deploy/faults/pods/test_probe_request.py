"""Test how the traffic probe's request is written, and which host and path of a route it takes."""

from pathlib import Path

import pytest

from argosy._diagnosis.given_values import GivenValues
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe_entries import choose_entry, read_http_route, read_ingress
from argosy.deploy.faults.pods.probe_request import ProbeRequest, format_request, parse_request


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("ingress/shop/a?b='c", ProbeRequest("ingress/shop/a?b='c")),
        (" delete\tingress/shop/a\r\n", ProbeRequest("ingress/shop/a", "DELETE")),
        ("service/shop -d 'a=1 2'", ProbeRequest("service/shop", "POST", body=b"a=1 2")),
        ("PUT pod/a --header=A:b -H 'C: d: e'", ProbeRequest("pod/a", "PUT", (("A", "b"), ("C", "d: e")))),
    ],
)
def test_request_is_written_as_for_curl(text: str, expected: ProbeRequest) -> None:
    assert parse_request(text) == expected


def test_body_can_come_from_a_file_and_stays_out_of_the_requests_text(tmp_path: Path) -> None:
    (tmp_path / "body").write_bytes(b"hunter2\xff")
    request = parse_request(f"pod/a -d @{tmp_path}/body", headers={"Authorization": "hunter2"})
    assert request.body == b"hunter2\xff" and str(request) == "POST pod/a" and "hunter2" not in repr(request)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("GET pod/a b", "%20 for a space"),
        ("pod/a -d 'x", "no closing quotation"),
        ("pod/a -d 1 -d 2", "one body"),
        ("pod/a -d @/missing", "cannot read the request's body"),
        ("pod/a -H 'Authorization hunter2'", "invalid header 'Authorization':"),
        ("pod/a -H 'A: b\nC: d'", "expected one line"),
        ("pod/a -H 'Content-Length: 3'", "cannot send the header"),
        ("POST tcp://db:5432", "only opens connections"),
        ("tcp://db:5432 --contains a", "no --contains"),
        ("pod/a --contains=", "needs a text"),
        ("pod/a --once=", "--once needs a text"),
        ("WS pod/a --once a", "single response"),
        ("HEAD pod/a --contains a", "use GET"),
        ("pod/a --contains a -H Accept-Encoding:gzip", "compressed"),
    ],
)
def test_bad_request_is_rejected(text: str, message: str) -> None:
    with pytest.raises(FaultError, match=message):
        parse_request(text)


def rule(host: str, *paths: str) -> dict:
    listed = [{"path": path, "backend": {"service": {"name": f"{host}{path}"}}} for path in paths]
    return {"host": host, "http": {"paths": listed}}


@pytest.mark.parametrize(
    ("host", "path", "service", "scheme"),
    [
        ("", "", "a/", "http"),
        ("", "/api/x", "a/api", "http"),
        ("", "/apis", "a/", "http"),
        ("", "/v2/x", "*.b/v2(/|$)(.*)", "https"),
        ("x.b", "/other", "*.b/v2(/|$)(.*)", "https"),
    ],
)
def test_ingress_rule_is_chosen_by_host_and_path(host: str, path: str, service: str, scheme: str) -> None:
    spec = {"rules": [rule("a", "/", "/api"), rule("*.b", "/v2(/|$)(.*)")], "tls": [{"hosts": ["*.b"]}]}
    entries = list(read_ingress({"metadata": {"name": "i", "namespace": "n"}, "spec": spec}))
    entry = choose_entry(entries, host, path)
    assert (entry.services, entry.scheme) == ((f"n/{service}",), scheme)
    assert choose_entry(entries, "c", path) is None


def test_http_route_uses_the_listener_that_it_is_attached_to() -> None:
    listeners = [
        {"name": "plain", "protocol": "HTTP", "port": 80},
        {"name": "tls", "protocol": "HTTPS", "port": 8443, "hostname": "*.test"},
    ]
    gateway = {"metadata": {"name": "g", "namespace": "infra"}, "spec": {"listeners": listeners}}
    parent = {"name": "g", "namespace": "infra", "sectionName": "tls"}
    spec = {"parentRefs": [parent], "hostnames": ["a.other", "a.test"], "rules": [{"backendRefs": [{"name": "web"}]}]}
    (entry,) = read_http_route({"metadata": {"name": "r", "namespace": "n"}, "spec": spec}, [gateway])
    assert (entry.scheme, entry.host, entry.port, entry.services) == ("https", "a.test", 8443, ("n/web",))


def test_required_text_is_hidden_for_replay_like_other_values() -> None:
    shown = format_request("pod/a --contains tea --contains 'key=9fK2x7Qw1z'", GivenValues())
    assert shown == "pod/a --contains tea --contains SECRET"
