"""Tests for the fields, defaults and validation rules that depend on the version or on a feature gate."""

import pytest

from argosy._kube.kinds.gated_fields import drop_disabled_fields, without_disabled_status
from argosy._kube.kinds.warnings import get_ip_warnings
from argosy._kube.objects import meta, names
from tests.unit.argosy._kube.kinds.rules import create_errors, prepare_for_create, update_errors

CONTAINER = {"name": "a", "image": "a"}
RESTART_ALL = {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [1]}}


def dropped(spec, old=None):
    pod = {"spec": meta.copy_object(spec)}
    drop_disabled_fields("Pod", pod, old and {"spec": old})
    return pod["spec"]


def test_field_is_dropped_unless_its_gate_is_on_or_the_stored_object_has_it(emulate) -> None:
    spec = {"hostnameOverride": "a"}
    emulate("1.34")
    assert dropped(spec) == dropped(spec, {"hostname": "b"}) == {}
    assert dropped(spec, {"hostnameOverride": "b"}) == spec
    emulate("1.34", "HostnameOverride=true")
    assert dropped(spec) == spec


def test_image_volume_is_dropped_with_its_mounts(emulate) -> None:
    emulate("1.34")
    volumes = [{"name": "i", "image": {}}, {"name": "e", "emptyDir": {}}]
    containers = [{"volumeMounts": [{"name": "i"}]}, {"volumeMounts": [{"name": "e"}]}]
    assert dropped({"volumes": volumes, "containers": containers}) == {
        "volumes": volumes[1:],
        "containers": [{}, containers[1]],
    }


def test_sidecars_keep_their_restart_policy_and_an_emptied_lifecycle_goes(emulate) -> None:
    emulate("1.34")
    always, never = {"restartPolicy": "Always"}, {"restartPolicy": "Never", "lifecycle": {"stopSignal": "SIGINT"}}
    assert dropped({"initContainers": [always, never], "containers": [always]}) == {
        "initContainers": [always, {}],
        "containers": [{}],
    }


def test_status_is_copied_only_if_it_has_disabled_fields(emulate) -> None:
    status = {"conditions": [{"type": "Ready", "observedGeneration": 1}]}
    assert without_disabled_status("Pod", status) is status
    emulate("1.33")
    assert without_disabled_status("Pod", status) == {"conditions": [{"type": "Ready"}]} != status


def test_max_unavailable_is_defaulted_only_with_its_gate(emulate) -> None:
    def rolling(**given):
        stateful_set = prepare_for_create("StatefulSet", {"spec": {"updateStrategy": {"rollingUpdate": given}}})
        return stateful_set["spec"]["updateStrategy"]["rollingUpdate"]

    assert rolling(maxUnavailable=2) == {"partition": 0}
    emulate("", "MaxUnavailableStatefulSet=true")
    assert rolling() == {"partition": 0, "maxUnavailable": 1}


@pytest.mark.parametrize(
    ("accepts", "rejects", "kind", "spec"),
    [
        ("1.34", "1.33", "Service", {"ports": [{"port": 80}], "trafficDistribution": "PreferSameNode"}),
        ("1.35", "1.36", "Service", {"ports": [{"port": 80}], "externalIPs": ["010.0.0.1"]}),
        ("1.35", "1.36", "NetworkPolicy", {"ingress": [{"from": [{"ipBlock": {"cidr": "10.0.0.1/8"}}]}]}),
        ("1.36", "1.35", "Ingress", {"defaultBackend": {"service": {"name": "1st", "port": {"number": 80}}}}),
        ("1.35", "1.33", "Pod", {"containers": [{**CONTAINER, "restartPolicy": "Never"}]}),
        (
            "1.36",
            "1.35",
            "Pod",
            {"containers": [{**CONTAINER, "restartPolicy": "Never", "restartPolicyRules": [RESTART_ALL]}]},
        ),
    ],
)
def test_validation_follows_the_version(emulate, accepts, rejects, kind, spec) -> None:
    emulate(accepts)
    assert create_errors(kind, {"spec": spec}) == []
    emulate(rejects)
    assert len(create_errors(kind, {"spec": spec})) == 1


@pytest.mark.parametrize(("version", "errors"), [("1.35", 1), ("1.36", 0)])
def test_resources_of_a_suspended_job_are_mutable_only_with_the_gate(emulate, version, errors) -> None:
    def job(cpu, **spec):
        container = {**CONTAINER, "resources": {"requests": {"cpu": cpu}}}
        return {"spec": {"suspend": True, "template": {"spec": {"containers": [container], **spec}}}}

    emulate(version)
    assert update_errors("Job", job("1", nodeSelector={"a": "b"}), job("1")) == []
    assert len(update_errors("Job", job("2"), job("1"))) == errors


@pytest.mark.parametrize(
    ("given", "read"),
    [("010.0.0.01", "10.0.0.1"), ("::ffff:1.2.3.4", "1.2.3.4"), ("::ffff:1.2.3.0/120", "1.2.3.0/24")],
)
def test_legacy_addresses_are_read_as_decimal_ipv4_with_a_warning(emulate, given, read) -> None:
    emulate("1.35")
    assert names.normalize_legacy_ip(given) == read
    assert [text.rpartition(" use ")[2] for text in get_ip_warnings(given, "ip")] == [f'"{read}"']


def test_allocation_timestamp_belongs_to_binding_conditions(emulate) -> None:
    emulate("1.34")
    claim = {"status": {"allocation": {"allocationTimestamp": "2026-01-02T03:04:05Z"}}}
    drop_disabled_fields("ResourceClaim", claim)
    assert claim == {"status": {"allocation": {}}}
