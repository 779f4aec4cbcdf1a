"""Test how `argosy why` explains unbound PVCs."""

from __future__ import annotations

from tests.unit.argosy.why.objects import ago, make, pod, told

MODES = {"accessModes": ["ReadWriteOnce"]}


def claim(class_: str, **more) -> dict:
    spec = {"storageClassName": class_, "resources": {"requests": {"storage": "2Gi"}}, **MODES}
    return make("PersistentVolumeClaim", "data", spec=spec, **more)


def test_pvc_waiting_for_first_consumer_is_healthy() -> None:
    late = make("StorageClass", "late", provisioner="disk.test", volumeBindingMode="WaitForFirstConsumer")
    assert told(claim("late"), late).is_well


def test_a_provisioner_that_does_nothing_is_named() -> None:
    (finding,) = told(claim("ebs"), make("StorageClass", "ebs", provisioner="disk.test")).findings
    assert finding.cause == "provisioner disk.test of StorageClass ebs has not provisioned a volume"


def test_each_volume_says_why_it_does_not_fit() -> None:
    small = make("PersistentVolume", "small", spec={"capacity": {"storage": "1Gi"}, **MODES})
    spec = {"capacity": {"storage": "9Gi"}, "claimRef": {"namespace": "a", "name": "b"}, **MODES}
    taken = make("PersistentVolume", "taken", spec=spec, status={"phase": "Released"})
    evidence = told(claim(""), small, taken).findings[0].evidence
    assert evidence[-2:] == ("pv/small: requested PV is too small", "pv/taken: Released, claimed by PVC a/b")


def test_terminating_pvc_names_the_pod_that_uses_it() -> None:
    going = claim("", metadata={"deletionTimestamp": ago(60), "finalizers": ["kubernetes.io/pvc-protection"]})
    user = pod(spec={"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]})
    (finding,) = told(going, user).findings
    assert (finding.cause, finding.command) == ("it is still used by pod/web", "kubectl delete pod/web -n shop")
