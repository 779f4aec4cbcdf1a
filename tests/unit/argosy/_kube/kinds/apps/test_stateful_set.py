# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test StatefulSet defaults, validation, allowed updates and table columns."""

from typing import Any

import pytest

from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import (
    EARLIER_TIMESTAMP,
    create_errors,
    prepare_for_create,
    table_cells,
    update_errors,
    workload_spec,
)


def test_stateful_set_defaults_and_columns() -> None:
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"]}}
    obj = prepare_for_create("StatefulSet", {"spec": workload_spec(volumeClaimTemplates=[claim])})
    spec = obj["spec"]
    assert (spec["replicas"], spec["revisionHistoryLimit"], spec["podManagementPolicy"]) == (1, 10, "OrderedReady")
    assert spec["updateStrategy"] == {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}
    assert spec["persistentVolumeClaimRetentionPolicy"] == {"whenDeleted": "Retain", "whenScaled": "Retain"}
    assert spec["volumeClaimTemplates"] == [
        {
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
            "spec": {"accessModes": ["ReadWriteOnce"], "volumeMode": "Filesystem"}, "status": {"phase": "Pending"},
        }
    ]  # fmt: skip
    assert prepare_for_create("StatefulSet", {"spec": {"updateStrategy": {"type": "OnDelete"}}})["spec"][
        "updateStrategy"
    ] == {"type": "OnDelete"}
    obj["status"] = {"readyReplicas": 1}
    obj["metadata"]["creationTimestamp"] = EARLIER_TIMESTAMP
    assert table_cells("StatefulSet", obj) == {
        "Name": "x", "Ready": "1/1", "Age": "90s", "Containers": "c,d", "Images": "i,j:1",
    }  # fmt: skip


def claim_template(**changes: Any) -> JsonObject:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **changes}
    return {"metadata": {"name": "data"}, "spec": spec}


def mounting_spec() -> JsonObject:
    spec = workload_spec(volumeClaimTemplates=[claim_template()])
    spec["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    return spec


@pytest.mark.parametrize(
    ("change", "failure"),
    [
        ({"replicas": -1}, "spec.replicas: Invalid value: -1: must be greater than or equal to 0"),
        ({"selector": {}}, "spec.selector: Invalid value: {}: empty selector is invalid for statefulset"),
        (
            {"podManagementPolicy": "Random"},
            "spec.podManagementPolicy: Invalid value: \"Random\": must be 'OrderedReady' or 'Parallel'",
        ),
        (
            {"updateStrategy": {"type": "OnDelete", "rollingUpdate": {"partition": 1}}},
            "spec.updateStrategy.rollingUpdate: Invalid value: {\"partition\":1}: only allowed for updateStrategy "
            "'RollingUpdate'",
        ),
        (
            {"updateStrategy": {"type": "Blue"}},
            "spec.updateStrategy: Invalid value: {\"type\":\"Blue\"}: must be 'RollingUpdate' or 'OnDelete'",
        ),
        (
            {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": -1}}},
            "spec.updateStrategy.rollingUpdate.partition: Invalid value: -1: must be greater than or equal to 0",
        ),
        (
            {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 0}}},
            "spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: 0: cannot be 0",
        ),
        (
            {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": "150%"}}},
            "spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: \"150%\": must not be greater than 100%",
        ),
        ({"ordinals": {"start": -1}}, "spec.ordinals.start: Invalid value: -1: must be greater than or equal to 0"),
        (
            {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Burn"}},
            'spec.persistentVolumeClaimRetentionPolicy.whenDeleted: Unsupported value: "Burn": supported values: '
            '"Retain", "Delete"',
        ),
        (
            {"volumeClaimTemplates": [claim_template(accessModes=[])]},
            "spec.volumeClaimTemplates[0].spec.accessModes: Required value: at least 1 access mode is required",
        ),
        (
            {"volumeClaimTemplates": [claim_template(resources={})]},
            "spec.volumeClaimTemplates[0].spec.resources[storage]: Required value",
        ),
        ({"volumeClaimTemplates": []}, 'spec.template.spec.containers[0].volumeMounts[0].name: Not found: "data"'),
    ],
)  # fmt: skip
def test_stateful_set_rules(emulate, change: JsonObject, failure: str) -> None:
    assert create_errors("StatefulSet", {"spec": mounting_spec()}) == []
    emulate("", "MaxUnavailableStatefulSet=true")
    assert failure in create_errors("StatefulSet", {"spec": {**mounting_spec(), **change}})


def test_only_some_stateful_set_fields_are_mutable() -> None:
    old = prepare_for_create("StatefulSet", {"spec": mounting_spec()})
    for change in (
        {"replicas": 5}, {"ordinals": {"start": 1}}, {"updateStrategy": {"type": "OnDelete"}},
        {"revisionHistoryLimit": 1}, {"minReadySeconds": 1}, {"template": {}},
        {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete", "whenScaled": "Retain"}},
    ):  # fmt: skip
        assert update_errors("StatefulSet", {"spec": {**old["spec"], **change}}, old) == []
    message = (
        "spec: Forbidden: updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', "
        "'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' "
        "are forbidden"
    )
    for refused in ({"serviceName": "x"}, {"selector": {}}, {"podManagementPolicy": "Parallel"}):
        assert update_errors("StatefulSet", {"spec": {**old["spec"], **refused}}, old) == [message]


def test_empty_metadata_does_not_change_a_claim_template() -> None:
    old = prepare_for_create("StatefulSet", {"spec": workload_spec(volumeClaimTemplates=[{"spec": {}}])})
    claims = [dict(old["spec"]["volumeClaimTemplates"][0])]
    assert old["spec"]["volumeClaimTemplates"][0].pop("metadata") == {}
    assert update_errors("StatefulSet", {"spec": old["spec"] | {"volumeClaimTemplates": claims}}, old) == []


def test_template_hostname_and_subdomain_are_not_validated() -> None:
    spec = workload_spec()
    spec["template"]["spec"] |= {"hostname": "Not_A_Label", "subdomain": "Not_A_Label"}
    assert create_errors("StatefulSet", {"spec": spec}) == []
    spec["template"]["spec"]["containers"][0]["name"] = "Not_A_Label"
    [error] = create_errors("StatefulSet", {"spec": spec})
    assert error.startswith("spec.template.spec.containers[0].name")
