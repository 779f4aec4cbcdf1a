"""Leases: rules, and fields that are dropped."""

from __future__ import annotations

from argosy.objects.types import JsonObject
from tests.unit.argosy.kinds.rules import failures, kind_of, made, updated


def test_leases() -> None:
    assert failures("Lease", {"spec": {"leaseDurationSeconds": 0}}) == [
        "spec.leaseDurationSeconds: Invalid value: 0: must be greater than 0"
    ]
    assert not kind_of("Lease").unconditional_update


def test_new_leases_drop_coordinated_election_fields() -> None:
    election = {"strategy": "OldestEmulationVersion", "preferredHolder": "b"}
    assert made("Lease", {"spec": {"holderIdentity": "a", **election}})["spec"] == {"holderIdentity": "a"}
    assert updated("Lease", {"spec": {"strategy": "x/y"}}, {"spec": {}})["spec"] == {}
    stored: JsonObject = {"metadata": {"name": "x"}, "spec": election}
    kept: JsonObject = {"spec": {**election, "preferredHolder": "c"}}
    kind_of("Lease").prepare_update(kept, stored)
    assert kept["spec"]["preferredHolder"] == "c"
