"""Test that validation takes linear time, using lists so long that quadratic code would not finish."""

import pytest

from argosy._kube.objects.errors import MAX_ERRORS
from tests.unit.argosy._kube.kinds.rules import create_errors, kind_of, prepare_for_create

MANY = 60_000


def pod(**container):
    return {"spec": {"containers": [{"name": "a", "image": "a", **container}]}}


def volume(**source):
    return {"spec": {"containers": [{"name": "a", "image": "a"}], "volumes": [{"name": "v", **source}]}}


def items(path):
    return [{"key": "a", "path": path.format(index)} for index in range(MANY)]


WARNED = {
    "ports": pod(ports=[{"containerPort": 1 + index % 60_000} for index in range(MANY)]),
    "one port": pod(ports=[{"containerPort": 1, "hostPort": 1 + index} for index in range(MANY)]),
    "files": volume(configMap={"name": "c", "items": items("a{}")}),
    "one file": volume(secret={"secretName": "c", "items": items("a")}),
    "nested files": volume(configMap={"name": "c", "items": items("a/{}/b")}),
    "pull secrets": {"spec": {"imagePullSecrets": [{"name": f"a{index}"} for index in range(MANY)]}},
}


@pytest.mark.parametrize("name", WARNED)
def test_pods_with_long_lists_are_warned_of(name):
    warnings = kind_of("Pod").warnings(prepare_for_create("Pod", WARNED[name]))
    assert bool(warnings) == (name == "one file"), warnings[:3]


@pytest.mark.parametrize(
    ("kind", "obj", "told"),
    [
        ("Pod", pod(volumeMounts=[{"name": "v"}] * MANY), "spec.containers[0].volumeMounts[0].name"),
        ("Pod", {"spec": {"containers": [{"name": "!"}] * MANY}}, "spec.containers[0].name"),
        ("CertificateSigningRequest", {"spec": {"usages": ["client auth"] * MANY}}, "spec.usages[1]: Duplicate"),
        (
            "ResourceQuota",
            {"spec": {"scopeSelector": {"matchExpressions": [{"scopeName": "x"}] * MANY}}},
            "scopeName",
        ),
        (
            "StorageClass",
            {"allowedTopologies": [{"matchLabelExpressions": [{"key": "a", "values": ["b"]}]}] * MANY},
            "allowedTopologies[1].matchLabelExpressions: Duplicate",
        ),
        (
            "RuntimeClass",
            {"handler": "a", "scheduling": {"tolerations": [{"key": f"a{index}"} for index in range(MANY)]}},
            "",
        ),
    ],
)
def test_long_lists_are_validated_without_quadratic_work(kind, obj, told):
    found = create_errors(kind, obj)
    assert any(told in each for each in found) if told else not found


def test_validation_stops_collecting_at_the_error_limit():
    assert len(create_errors("Pod", {"spec": {"containers": [{"name": "!"}] * MANY}})) < 2 * MAX_ERRORS
