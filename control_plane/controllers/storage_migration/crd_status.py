"""Reports a migration in the status of the migrated CRD, and prunes its `storedVersions` afterwards.

Upstream: markAsActive and finishCRDMigration in `pkg/controller/storageversionmigrator/migrationrunner.go`.
"""

from __future__ import annotations

from typing import Final

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject

MIGRATING: Final = "StorageMigrating"


def storage_version(crd: JsonObject) -> str:
    """Return the name of the version in which a CRD's objects are to be stored."""
    return next(str(version["name"]) for version in meta.spec(crd)["versions"] if version.get("storage"))


def started_status(crd: JsonObject, migration_name: str, now: str) -> JsonObject:
    """Return the changes to a CRD's status when a migration of its objects starts."""
    return _with_condition(crd, True, now, "MigrationRunning", f"Migration {migration_name} is running")


def finished_status(crd: JsonObject, now: str, *, has_succeeded: bool) -> JsonObject:
    """Return the changes to a CRD's status when a migration of its objects ends.

    The old versions stay in `storedVersions` if the CRD changed meanwhile, because its storage version may have.
    """
    if not has_succeeded:
        return _with_condition(crd, False, now, "MigrationFailed", "The migration has failed")
    if (conditions.get(crd, MIGRATING) or {}).get("observedGeneration") != meta.metadata(crd).get("generation"):
        message = (
            "The migration has succeeded but the stored versions have not been updated due to a generation mismatch"
        )
        return _with_condition(crd, False, now, "MigrationSucceeded", message)
    message = "The migration has succeeded and the stored versions have been updated"
    stored = [storage_version(crd)]
    return {**_with_condition(crd, False, now, "MigrationSucceeded", message), "storedVersions": stored}


def _with_condition(crd: JsonObject, status: bool, now: str, reason: str, message: str) -> JsonObject:
    new = conditions.with_observed_generation(conditions.new_condition(MIGRATING, status, now, reason, message), crd)
    return {"conditions": conditions.with_condition(meta.status(crd).get("conditions") or (), new)}
