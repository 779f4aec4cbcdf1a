"""Tests for deleting CRDs and their custom resources."""

from __future__ import annotations

from tests.scene import scene
from tests.unit.control_plane.apiserver.api_cases import refused
from tests.unit.control_plane.apiserver.crd_cases import (
    condition,
    cron_tab,
    cron_tabs,
    definition,
    definitions,
    established,
    until,
)


@scene("with_api")
async def test_deleting_a_crd_deletes_its_custom_resources_first(api) -> None:
    await established(api, definition())
    await cron_tabs(api).create(cron_tab("a"))
    held = cron_tab("held")
    held["metadata"]["finalizers"] = ["example.com/held"]
    await cron_tabs(api).create(held)
    gone = await definitions(api).delete("crontabs.stable.example.com")
    assert condition(gone, "Terminating")["status"] == "True"
    assert gone["metadata"]["finalizers"] == ["customresourcecleanup.apiextensions.k8s.io"]

    async def one_left():
        left = (await cron_tabs(api).list(namespace="default")).items
        return left if len(left) == 1 else None

    (left,) = await until(one_left)
    assert left["metadata"]["name"] == "held" and left["metadata"]["deletionTimestamp"]
    error = await refused(cron_tabs(api).create(cron_tab("late")), 403)
    assert (
        error.message
        == 'crontabs.stable.example.com "late" is forbidden: '
        + "create not allowed while custom resource definition is terminating"
    )
    crd = await definitions(api).get("crontabs.stable.example.com")
    assert condition(crd, "Terminating")["reason"] == "InstanceDeletionInProgress"
    await cron_tabs(api).patch("held", {"metadata": {"finalizers": None}}, namespace="default")

    async def no_definition():
        return not (await definitions(api).list()).items

    await until(no_definition)
    await refused(cron_tabs(api).list(), 404)
    await established(api, definition())
    assert (await cron_tabs(api).list()).items == []


@scene("with_api")
async def test_crd_is_deleted_regardless_of_status_stored_versions(api) -> None:
    """An empty list defaults to the storage version; an unknown version would fail validation on update."""
    name = "crontabs.stable.example.com"
    await established(api, definition())
    for given, kept in (([], ["v1"]), (["v0"], ["v0"])):
        changed = await definitions(api).patch(name, {"status": {"storedVersions": given}}, subresource="status")
        assert changed["status"]["storedVersions"] == kept
    await definitions(api).delete(name)

    async def no_definition():
        return not (await definitions(api).list()).items

    await until(no_definition)
