"""Test the diagnosis of owner references that the garbage collector cannot follow."""

import pytest

from argosy._diagnosis.why import FindingReason, Snapshot, unwell
from argosy._diagnosis.why.diagnosis import explain_missing
from tests.unit.argosy._diagnosis.why.objects import (
    NOW,
    SERVED,
    build_object,
    causes_of,
    event,
    explain_first,
    pod,
    waiting_status,
)


def owned_by(api_version: str, kind: str) -> dict:
    return {"ownerReferences": [{"apiVersion": api_version, "kind": kind, "name": "boss", "uid": "1"}]}


@pytest.mark.parametrize(
    ("api_version", "kind", "evidence"),
    [
        ("extensions/v1beta1", "Deployment", "the cluster serves Deployment in apps/v1"),
        ("apps/v1beta1", "Deployment", "the cluster serves Deployment in apps/v1"),
        ("v1", "Configmap", "the cluster serves ConfigMap in v1"),
        ("example.com/v1", "Gone", "the cluster has no kind Gone"),
    ],
)
def test_unserved_owner_is_never_collected(api_version: str, kind: str, evidence: str) -> None:
    metadata = owned_by(api_version, kind)
    for obj in (build_object("Secret", "login", metadata=metadata), pod(metadata=metadata)):
        (told,) = unwell(Snapshot([obj], now=NOW, served=SERVED))
        assert [(each.reason, each.evidence) for each in told.findings] == [(FindingReason.OWNER, (evidence,))]


def test_pod_that_is_still_starting_has_its_owner_checked() -> None:
    starting = pod(state=waiting_status("ContainerCreating"), metadata=owned_by("apps/v1beta1", "ReplicaSet"))
    assert [each.reason for each in explain_first(starting, served=SERVED).findings] == [FindingReason.OWNER]


def test_cluster_scoped_object_needs_a_cluster_scoped_owner() -> None:
    role = build_object("ClusterRole", "reader", metadata=owned_by("v1", "ConfigMap"))
    assert causes_of(explain_first(role, served=SERVED)) == [
        "it is cluster-scoped, but its owner, ConfigMap boss, is namespaced, so it will never be garbage-collected"
    ]


@pytest.mark.parametrize(
    ("kind", "owner"),
    [("ClusterRole", ("v1", "Node")), ("Secret", ("v1", "ConfigMap")), ("Secret", ("down.example.com/v1", "Any"))],
)
def test_valid_or_unknown_owner_is_no_problem(kind: str, owner: tuple[str, str]) -> None:
    assert not explain_first(build_object(kind, "a", metadata=owned_by(*owner)), served=SERVED).findings


@pytest.mark.parametrize(("age_s", "reason"), [(5, FindingReason.OWNER), (900, FindingReason.MISSING)])
def test_object_deleted_for_an_owner_in_another_namespace(age_s: int, reason: FindingReason) -> None:
    trace = event(build_object("Secret", "copy"), "OwnerRefInvalidNamespace", "no such owner", age_s)
    snapshot = Snapshot([trace], now=NOW, complete=["Secret"])
    assert explain_missing(snapshot, "Secret", "shop", "copy").findings[0].reason is reason
    assert [each.subject for each in unwell(snapshot, "shop")] == ["secret/copy"] * (reason is FindingReason.OWNER)
