"""Tests for the validation and columns of StorageVersionMigrations."""

from argosy._kube.kinds.storage.storage_version_migration import validate_status_update
from argosy._kube.objects import conditions
from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import EARLIER_TIMESTAMP, create_errors, table_cells, update_errors

KIND = "StorageVersionMigration"


def migration(*types: str, version: str = "", resource: str = "jobs", group: str = "batch") -> JsonObject:
    listed = [conditions.new_condition(each, True, EARLIER_TIMESTAMP, "Test") for each in types]
    status = {"conditions": listed, "resourceVersion": version}
    return {"metadata": {"name": "m"}, "spec": {"resource": {"group": group, "resource": resource}}, "status": status}


def test_resource_is_required_and_immutable() -> None:
    assert create_errors(KIND, migration(group="")) == []
    assert "resource is required" in create_errors(KIND, migration(resource=""))[0]
    invalid = create_errors(KIND, migration(resource="Jobs", group="batch/v1"))
    assert [each.partition(":")[0] for each in invalid] == ["spec.resource.resource", "spec.resource.group"]
    assert "field is immutable" in update_errors(KIND, migration(resource="cronjobs"), migration())[0]


def test_checkpoint_and_outcome_are_final() -> None:
    assert validate_status_update(migration("Running", "Failed", version="7"), migration("Running")) == []
    for new, old, text in (
        (migration(version="07"), migration(), "not well formed"),
        (migration(version="8"), migration(version="7"), "field is immutable"),
        (migration("Succeeded", "Failed"), migration(), "cannot be true at the same time"),
        (migration("Running"), migration("Succeeded"), "Success condition cannot be set to false"),
    ):
        [error] = validate_status_update(new, old)
        assert text in str(error)


def test_columns() -> None:
    cells = table_cells(KIND, migration("Running", "Succeeded"))
    assert cells == {"Name": "m", "Resource": "jobs.batch", "Status": "Succeeded"}
