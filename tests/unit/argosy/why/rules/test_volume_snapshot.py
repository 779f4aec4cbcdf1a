"""Test how `argosy why` explains VolumeSnapshots that are not ready or stuck deleting, and PVCs that wait for
them.
"""

from __future__ import annotations

from argosy.objects import snapshots, storage
from tests.unit.argosy.why.objects import ago, make, told

VERSION = {"apiVersion": f"{snapshots.GROUP}/v1"}
BOUND = {"boundVolumeSnapshotContentName": "c", "readyToUse": False}
DATA = make("PersistentVolumeClaim", "data", status={"phase": "Bound"})
SOURCE = {"apiGroup": snapshots.GROUP, "kind": "VolumeSnapshot", "name": "monday"}
RESTORED = make("PersistentVolumeClaim", "restored", spec={"dataSource": SOURCE})
DELETED = {"deletionTimestamp": ago(60), "finalizers": [snapshots.BOUND_PROTECTION]}


def monday(claim: str = "data", **more) -> dict:
    return make("VolumeSnapshot", "monday", spec={"source": {"persistentVolumeClaimName": claim}}, **more) | VERSION


def content(**metadata) -> dict:
    about = {"name": "c", "labels": {snapshots.MANAGED_BY: "node-1"}, **metadata}
    spec = {"driver": storage.LOCAL_PATH_PROVISIONER}
    return {"kind": "VolumeSnapshotContent", "metadata": about, "spec": spec, **VERSION}


def cause(*objects: dict) -> str:
    return told(*objects).findings[0].cause


def test_each_way_of_not_being_ready_has_its_cause() -> None:
    assert told(monday(status={"readyToUse": True})).is_well
    assert cause(monday("dta"), DATA) == "its PVC dta does not exist"
    assert cause(monday(), DATA) == "no snapshot controller has processed it"
    assert cause(monday(status=BOUND), content()) == "argosy.io/local-path has not taken the snapshot yet"
    down = make("Node", "node-1", status={"conditions": [{"type": "Ready", "status": "Unknown"}]})
    assert cause(monday(status=BOUND), content(), down) == "its data is on node-1, which is not Ready"
    (finding,) = told(RESTORED, DATA, monday(status={"error": {"message": "no room"}})).findings
    assert (finding.cause, finding.evidence) == ("the snapshot cannot be taken", ("no room",))


def test_a_data_source_that_does_not_exist_is_named() -> None:
    other = make("VolumeSnapshot", "mondays") | VERSION
    assert cause(RESTORED, other) == "its data source, VolumeSnapshot monday, does not exist"


def test_terminating_snapshot_or_pvc_names_what_blocks_it() -> None:
    assert cause(monday(metadata=DELETED), RESTORED) == "it is still the data source of pvc/restored"
    going = content(deletionTimestamp=ago(60))
    assert cause(monday(metadata=DELETED, status=BOUND), going).endswith("has not removed its data yet")
    held = make("PersistentVolumeClaim", "data", metadata={**DELETED, "finalizers": [snapshots.CLAIM_PROTECTION]})
    assert cause(held, monday()) == "it is still the data source of volumesnapshot/monday"
