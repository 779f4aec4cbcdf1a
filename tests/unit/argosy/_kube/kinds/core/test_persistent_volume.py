# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test PersistentVolume defaults, validation, allowed updates and table columns."""

from typing import Any

import pytest

from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import create_errors, kind_of, prepare_for_create, table_cells, update_errors

AFFINITY = {
    "required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "a", "operator": "In", "values": ["b"]}]}]}
}


def volume(**spec: Any) -> JsonObject:
    return {
        "spec": {
            "capacity": {"storage": "1024Mi"},
            "accessModes": ["ReadWriteOnce"],
            "hostPath": {"path": "/d"},
            **spec,
        }
    }


def test_pv_defaults() -> None:
    new = prepare_for_create(
        "PersistentVolume", {"metadata": {"name": "x", "creationTimestamp": "2026-01-01T00:00:00Z"}, **volume()}
    )
    assert new["spec"]["persistentVolumeReclaimPolicy"] == "Retain"
    assert new["spec"]["volumeMode"] == "Filesystem"
    assert new["spec"]["capacity"] == {"storage": "1Gi"}
    assert new["spec"]["hostPath"] == {"path": "/d", "type": ""}
    assert new["status"] == {"phase": "Pending", "lastPhaseTransitionTime": "2026-01-01T00:00:00Z"}
    assert create_errors("PersistentVolume", volume()) == []


@pytest.mark.parametrize(
    ("status", "moment"),
    [
        ({"phase": "Bound"}, "now"),
        ({"phase": "Bound", "lastPhaseTransitionTime": "then"}, "now"),
        ({"phase": "Bound", "lastPhaseTransitionTime": "another"}, "another"),
        ({"phase": "Pending"}, "then"),
    ],
)
def test_status_update_sets_last_phase_transition_time(status: JsonObject, moment: str) -> None:
    new, old = {"status": dict(status)}, {"status": {"phase": "Pending", "lastPhaseTransitionTime": "then"}}
    kind_of("PersistentVolume").prepare_status_update(new, old, "now")
    assert new["status"] == {"phase": status["phase"], "lastPhaseTransitionTime": moment}


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        (
            {"lun": -1, "targetWWNs": ["a"], "wwids": ["b"]},
            [
                'spec.fc.targetWWNs: Invalid value: ["a"]: targetWWNs and wwids can not be specified simultaneously',
                "spec.fc.lun: Invalid value: -1: must be between 0 and 255, inclusive",
            ],
        ),
        ({"targetWWNs": ["a"]}, ["spec.fc.lun: Required value: lun is required if targetWWNs is specified"]),
        ({"wwids": ["a"], "lun": 256}, []),
    ],
)
def test_fibre_channel_validation(source: JsonObject, expected: list[str]) -> None:
    assert create_errors("PersistentVolume", volume(hostPath=None, fc=source)) == expected


@pytest.mark.parametrize(
    ("change", "failure"),
    [
        ({"accessModes": []}, "spec.accessModes: Required value"),
        ({"accessModes": ["Often"]}, 'spec.accessModes: Unsupported value: "Often": supported values: "ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"'),
        ({"accessModes": ["ReadWriteOnce", "ReadWriteOncePod"]}, "spec.accessModes: Forbidden: may not use ReadWriteOncePod with other access modes"),
        ({"capacity": {}}, "spec.capacity: Required value"),
        ({"capacity": {"storage": "0"}}, 'spec.capacity[storage]: Invalid value: "0": must be greater than zero'),
        ({"capacity": {"storage": "1Gi", "cpu": "1"}}, 'spec.capacity: Unsupported value: {"storage":"1Gi","cpu":"1"}: supported values: "storage"'),
        ({"persistentVolumeReclaimPolicy": "Burn"}, 'spec.persistentVolumeReclaimPolicy: Unsupported value: "Burn": supported values: "Delete", "Recycle", "Retain"'),
        ({"hostPath": None}, "spec: Required value: must specify a volume type"),
        ({"nfs": {"server": "a", "path": "/b"}}, "spec.nfs: Forbidden: may not specify more than 1 volume type"),
        ({"hostPath": {"path": "/a/../b"}}, "spec.hostPath.path: Invalid value: \"/a/../b\": must not contain '..'"),
        ({"hostPath": {"path": "/"}, "persistentVolumeReclaimPolicy": "Recycle"}, "spec.persistentVolumeReclaimPolicy: Forbidden: may not be 'recycle' for a hostPath mount of '/'"),
        ({"hostPath": None, "local": {"path": "/d"}}, "spec.nodeAffinity: Required value: Local volume requires node affinity"),
        ({"hostPath": None, "local": {}, "nodeAffinity": AFFINITY}, "spec.local.path: Required value"),
        ({"nodeAffinity": {}}, "spec.nodeAffinity.required: Required value: must specify required node constraints"),
        ({"volumeMode": "Tape"}, 'spec.volumeMode: Unsupported value: "Tape": supported values: "Block", "Filesystem"'),
        ({"volumeAttributesClassName": ""}, "spec.volumeAttributesClassName: Required value: an empty string is disallowed"),
    ],
)  # fmt: skip
def test_volume_rules(change: JsonObject, failure: str) -> None:
    assert failure in create_errors("PersistentVolume", volume(**change))


def test_pv_source_mode_and_node_affinity_are_immutable() -> None:
    old = prepare_for_create("PersistentVolume", volume(nodeAffinity=AFFINITY))
    other = prepare_for_create(
        "PersistentVolume", volume(nodeAffinity={"required": {}}, hostPath={"path": "/e"}, volumeMode="Block")
    )
    assert update_errors("PersistentVolume", old, old) == []
    assert update_errors("PersistentVolume", other, old) == [
        "spec.persistentvolumesource: Forbidden: spec.persistentvolumesource is immutable after creation",
        'volumeMode: Invalid value: "Block": field is immutable',
        'nodeAffinity: Invalid value: {"required":{}}: field is immutable',
    ]
    bigger = prepare_for_create(
        "PersistentVolume", volume(nodeAffinity=AFFINITY, capacity={"storage": "2Gi"}, claimRef={"name": "c"})
    )
    assert update_errors("PersistentVolume", bigger, old) == []
    assert update_errors("PersistentVolume", old, prepare_for_create("PersistentVolume", volume())) == []


def test_volume_columns() -> None:
    obj = prepare_for_create(
        "PersistentVolume", volume(claimRef={"namespace": "n", "name": "c"}, storageClassName="fast")
    )
    assert table_cells("PersistentVolume", obj) == {
        "Name": "x", "Capacity": "1Gi", "Access Modes": "RWO", "Reclaim Policy": "Retain", "Status": "Pending",
        "Claim": "n/c", "StorageClass": "fast", "VolumeAttributesClass": "<unset>", "Reason": "", "Age": "<unknown>",
        "VolumeMode": "Filesystem",
    }  # fmt: skip
    obj["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert table_cells("PersistentVolume", obj)["Status"] == "Terminating"
