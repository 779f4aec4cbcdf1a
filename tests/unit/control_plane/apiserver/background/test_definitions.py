"""Tests that CRDs stored in etcd become served resources."""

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
async def test_crd_is_established_and_its_resources_are_served_at_once(api) -> None:
    crd = await established(api, definition(shortNames=["ct"], categories=["all"]))
    assert crd["spec"]["names"] == {
        "plural": "crontabs",
        "singular": "crontab",
        "kind": "CronTab",
        "listKind": "CronTabList",
        "shortNames": ["ct"],
        "categories": ["all"],
    }
    assert crd["status"]["acceptedNames"] == crd["spec"]["names"]
    assert crd["status"]["storedVersions"] == ["v1"]
    assert condition(crd, "NamesAccepted")["reason"] == "NoConflicts"
    assert condition(crd, "Established")["reason"] == "InitialNamesAccepted"
    made = await cron_tabs(api).create(cron_tab(ports=[{"name": "web"}], unknown=1))
    assert made["spec"] == {
        "cronSpec": "* * * * *",
        "image": "busybox",
        "replicas": 1,
        "ports": [{"name": "web", "number": 80}],
    }
    assert made["metadata"]["generation"] == 1
    assert await cron_tabs(api).get("a", namespace="default") == made
    listed = await cron_tabs(api).list(namespace="default")
    assert listed.items == [made]


@scene("with_api")
async def test_conflicting_crd_names_are_accepted_only_once_freed(api) -> None:
    await established(api, definition(shortNames=["ct"]))
    await definitions(api).create(definition("cranetabs", "CronTab", singular="cranetab", shortNames=["ct"]))

    async def judged():
        found = await definitions(api).get("cranetabs.stable.example.com")
        return found if condition(found, "NamesAccepted") else None

    crd = await until(judged)
    accepted = condition(crd, "NamesAccepted")
    assert (accepted["status"], accepted["reason"]) == ("False", "ListKindConflict")
    assert accepted["message"] == '"CronTabList" is already in use'
    assert condition(crd, "Established")["reason"] == "NotAccepted"
    await refused(api.client().resource("stable.example.com", "v1", "cranetabs").list(), 404)
    await definitions(api).delete("crontabs.stable.example.com")

    async def served():
        found = await definitions(api).get("cranetabs.stable.example.com")
        return condition(found, "Established")["status"] == "True"

    await until(served)
    assert (await api.client().resource("stable.example.com", "v1", "cranetabs").list()).items == []
