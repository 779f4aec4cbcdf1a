"""Custom resources, by their conditions, generation, events, finalizers and what they own."""

from __future__ import annotations

import pytest

from argosy.why import FindingReason
from tests.unit.argosy.why.objects import (
    build_object,
    condition,
    crash_loop_status,
    deployment,
    event,
    explain_first,
    timestamp_ago,
)


@pytest.mark.parametrize(
    ("type_", "status", "is_well"),
    [
        *(("Ready", "True", True), ("Ready", "Unknown", False), ("DatabaseReady", "False", False)),
        *(
            ("Degraded", "True", False),
            ("Degraded", "False", True),
            ("NotReady", "False", True),
            ("Paused", "False", True),
        ),
    ],
)
def test_conditions(type_: str, status: str, is_well: bool) -> None:
    assert (
        explain_first(build_object("Database", "db", status={"conditions": [condition(type_, status)]})).is_well
        == is_well
    )


def test_a_status_of_an_older_generation() -> None:
    stale = build_object(
        "Database",
        "db",
        metadata={"generation": 3},
        status={"conditions": [condition("Ready", observedGeneration=2)]},
    )
    assert explain_first(stale).findings[0].evidence == ("its generation is 3, but its observedGeneration is 2",)


def test_no_status_is_a_fault_only_where_the_kind_has_one() -> None:
    spec = {"group": "example.com", "names": {"kind": "Database"}, "versions": [{"subresources": {"status": {}}}]}
    silent = build_object("Database", "db")
    assert explain_first(silent).is_well
    assert (
        explain_first(silent, build_object("CustomResourceDefinition", "d", spec=spec)).findings[0].reason
        is FindingReason.NO_CONTROLLER
    )
    assert explain_first(silent, event(silent, "SyncFailed", "no licence")).findings[0].evidence == ("no licence",)


@pytest.mark.parametrize(
    "status", ["fine", [1], {"conditions": "x"}, {"conditions": [1, {}], "observedGeneration": "a"}]
)
@pytest.mark.parametrize("is_deleted", [False, True])
def test_status_of_any_shape_is_tolerated(status: object, is_deleted: bool) -> None:
    metadata = {"deletionTimestamp": timestamp_ago(9)} if is_deleted else {}
    assert (
        explain_first(build_object("Database", "db", metadata=metadata, status=status, spec=status)).is_well
        != is_deleted
    )


def test_cause_in_a_dependent_comes_before_the_owners_condition() -> None:
    database = build_object("Database", "db", status={"conditions": [condition("Ready", "False")]})
    objects = deployment(crash_loop_status(1))
    objects[0]["metadata"] = build_object("Deployment", "web", owner=database)["metadata"]
    assert [each.reason for each in explain_first(database, *objects).findings] == [
        FindingReason.CRASH,
        FindingReason.CONDITION,
    ]
    database["status"] = {"ready": 0}
    assert explain_first(database, *objects).summary == "an object that it owns is unhealthy"


def test_owner_reference_cycle_is_tolerated() -> None:
    one = build_object("Database", "a", owner=build_object("Database", "b"))
    assert explain_first(one, build_object("Database", "b", owner=one)).is_well


def test_only_the_finalizer_that_is_named_is_removed() -> None:
    held = build_object(
        "Database", "db", metadata={"deletionTimestamp": timestamp_ago(90), "finalizers": ["a.test/x", "b.test/y"]}
    )
    patch = """--type=merge -p '{"metadata":{"finalizers":["b.test/y"]}}'"""
    assert explain_first(held).findings[0].command == f"kubectl patch database.example.com/db {patch} -n shop"
