"""Which fields of an adopted object its creator keeps."""

import pytest

from argosy import JsonObject
from argosy._sdk.operators.field_ownership import sole_ownership_patch


def entry(manager: str, operation: str, paths: str) -> JsonObject:
    """Return a managedFields entry. As on the API server, an update also owns the structs that it created."""
    fields: JsonObject = {}
    for path in paths.split():
        node = fields
        for name in path.split("."):
            if operation == "Update" and node is not fields:
                node["."] = {}
            node = node.setdefault(f"f:{name}", {})
    return {"manager": manager, "operation": operation, "fieldsV1": fields}


@pytest.mark.parametrize(
    ("applied", "released", "kept"),
    [
        ("livenessProbe.httpGet.port", "livenessProbe.httpGet.scheme livenessProbe.timeoutSeconds", "image"),
        ("lifecycle.preStop.exec.command", "", "image"),
        ("configMap.name", "configMap.defaultMode", "name"),
        ("image", "", "livenessProbe.timeoutSeconds"),
        ("data.ours", "", "data.theirs data.defaultMode"),
        ("resources.requests.cpu", "", "resources.limits.cpu"),
    ],
)
def test_the_creator_keeps_its_own_fields_but_no_remains_of_an_applied_struct(applied, released, kept) -> None:
    ours = entry("op", "Apply", applied)
    theirs = entry("kopf", "Update", f"{applied} {released} {kept}")
    patch = sole_ownership_patch({"metadata": {"managedFields": [ours, theirs]}}, "op")
    assert patch is not None
    assert patch["metadata"]["managedFields"] == [ours, entry("kopf", "Update", kept)]
    assert sole_ownership_patch(patch, "op") is None
