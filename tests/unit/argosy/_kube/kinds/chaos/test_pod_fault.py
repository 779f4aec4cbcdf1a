"""Tests the defaults, validation and descriptions of PodFaults on volumes and HTTP traffic."""

import pytest

from argosy._kube.kinds.chaos.pod_fault import default, validate
from argosy._kube.objects.chaos import pod_faults


def defaulted(effect, target=None, **spec):
    fault = {"spec": {"target": {"names": ["web"], **(target or {})}, "effect": effect, **spec}}
    default(fault)
    return fault


@pytest.mark.parametrize(
    ("effect", "description"),
    [
        ({"ioDelay": {"volumePath": "/data/", "latency": "5m"}}, "ioDelay 5m on /data"),
        (
            {"ioError": {"volumePath": "/data", "path": "/data/*", "methods": ["WRITE"], "percent": 50}},
            "ioError errno 5 for write on /data/* (50%)",
        ),
        ({"diskFull": {"volumePath": "/data"}}, "diskFull on /data"),
        ({"ioMistake": {"volumePath": "/data", "methods": ["READ"]}}, "ioMistake for read on /data"),
        ({"ioAttributes": {"volumePath": "/data", "attributes": {"perm": 0}}}, "ioAttributes on /data"),
        ({"clockSkew": {"offset": "-90s"}}, "clockSkew -90s"),
        ({"clockSkew": {"offset": "1h", "clocks": ["CLOCK_BOOTTIME"]}}, "clockSkew 1h of CLOCK_BOOTTIME"),
        ({"httpAbort": {"port": 80, "code": 200}}, "httpAbort for 200 responses to incoming requests on port 80"),
        (
            {"httpReplace": {"port": 80, "status": 503, "method": "get", "path": "/a*", "direction": "Egress"}},
            "httpReplace 503 for outgoing GET /a* requests on port 80",
        ),
    ],
)
def test_a_valid_effect_is_defaulted_and_described(effect, description):
    fault = defaulted(effect)
    assert validate(fault) == []
    assert pod_faults.describe_effect(fault) == description


@pytest.mark.parametrize(
    ("effect", "options", "field"),
    [
        ("diskFull", {"volumePath": "data"}, ".volumePath"),
        ("ioDelay", {}, ".latency"),
        ("ioError", {"errno": 0}, ".errno"),
        ("ioError", {"methods": ["wrote"]}, ".methods[0]"),
        ("ioError", {"percent": 0}, ".percent"),
        ("ioMistake", {"filling": "ones"}, ".filling"),
        ("ioMistake", {"maxLength": 0}, ".maxLength"),
        ("ioAttributes", {}, ".attributes"),
        ("ioAttributes", {"attributes": {"mtime": {"nsec": 10**9}}}, ".attributes.mtime.nsec"),
        ("clockSkew", {}, ".offset"),
        ("clockSkew", {"offset": "soon"}, ".offset"),
        ("clockSkew", {"offset": "1s", "clocks": ["wall"]}, ".clocks[0]"),
        ("httpAbort", {"port": 65536}, ".port"),
        ("httpAbort", {"path": "api"}, ".path"),
        ("httpAbort", {"stage": "Request", "code": 200}, ".code"),
        ("httpDelay", {"latency": "-1s"}, ".latency"),
        ("httpReplace", {}, ""),
        ("httpReplace", {"status": 100}, ".status"),
        ("httpReplace", {"status": 503, "newPath": "/"}, ".newPath"),
        ("httpReplace", {"headers": {"a": "b\r\nc: d"}}, ".headers[a]"),
        ("httpReplace", {"bodyBase64": "{}"}, ".bodyBase64"),
        ("httpPatch", {"body": "{"}, ".body"),
        ("httpPatch", {"headers": [{"name": "Content-Length", "value": "1"}]}, ".headers[Content-Length]"),
    ],
)
def test_an_invalid_option_is_named(effect, options, field):
    needed = {"port": 80} if effect in pod_faults.HTTP else {"volumePath": "/data"}
    errors = validate(defaulted({effect: {**needed, **options}}))
    assert [error.field for error in errors] == [f"spec.effect.{effect}{field}"]


def test_http_effects_combine_only_with_each_other():
    abort = {"httpAbort": {"port": 80}}
    assert validate(defaulted({**abort, "httpDelay": {"port": 80, "latency": "1s"}})) == []
    assert [error.field for error in validate(defaulted({**abort, "loss": {"percent": 1}}))] == ["spec.effect"]


def test_fields_that_the_effect_would_ignore_are_rejected():
    fault = defaulted({"partition": {}}, {"containerIDs": ["a"]}, network={"ports": [0]})
    assert [error.field for error in validate(fault)] == ["spec.target.containerIDs", "spec.network.ports[0]"]
