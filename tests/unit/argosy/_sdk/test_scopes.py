"""Tests what the SDK learns from discovery, and what it assumes without it."""

from unittest.mock import AsyncMock, Mock

import pytest

from argosy import ApiError
from argosy._kube.objects import errors
from argosy._sdk import discovery
from argosy._sdk.scopes import ResourceScopes
from tests.support.scene import scene, virtual_time


@pytest.mark.parametrize("code", [403, 404])
@scene(virtual_time)
async def test_a_resource_counts_as_namespaced_until_it_can_be_discovered(*, code: int) -> None:
    responses = [errors.status_error(code, "", ""), {"resources": [{"name": "zones", "namespaced": False}]}]
    scopes = ResourceScopes(AsyncMock(side_effect=responses))
    assert [await scopes.is_namespaced("a.io", "v1", "zones") for _ in range(3)] == [True, False, False]


@scene(virtual_time)
async def test_discovery_keeps_each_resources_names_and_reports_stale_versions() -> None:
    zones = {
        "resource": "zones",
        "responseKind": {"kind": "Zone"},
        "scope": "Cluster",
        "verbs": ["get"],
        "singularResource": "area",
        "shortNames": ["z"],
    }
    versions = [
        {"version": "v2", "freshness": "Stale"},
        {"version": "v1", "freshness": "Current", "resources": [{}, zones]},
    ]
    documents = {"/api": {}, "/apis": {"items": [{"metadata": {"name": "a.io"}, "versions": versions}]}}
    client = Mock(get_raw=AsyncMock(side_effect=documents.get))
    expected = discovery.ApiResource("a.io", "v1", "zones", "Zone", False, frozenset({"get"}), "area", ("z",))
    assert {await discovery.discover(client)} == {discovery.Discovery((expected,), ("a.io/v2",))}
    assert (await discovery.lookup(client, "Area.v1.a.io")).api_version == "a.io/v1"
    unknown = [("a.io/v1", "App"), ("z.io/v1", "Zone"), ("v2", "Pod")]
    for finding in (
        discovery.find(client, "zones.z.io"),
        *(discovery.resource_of(client, {"apiVersion": version, "kind": kind}) for version, kind in unknown),
    ):
        with pytest.raises(ApiError) as caught:
            await finding
        assert caught.value.code == 404


@scene(virtual_time)
async def test_a_server_without_aggregated_discovery_has_the_same_names_and_goes_on_after_a_failure() -> None:
    zones = {"name": "zones", "kind": "Zone", "namespaced": False, "singularName": "area"}
    groups = [{"name": "a.io", "versions": [{"version": name} for name in ("v3", "v2", "v1")]}]
    responses = [{"versions": []}, {"groups": groups}, errors.unavailable("away"), *[{"resources": [zones]}] * 2]
    found = await discovery.discover(Mock(get_raw=AsyncMock(side_effect=responses)))
    assert found.resources == (discovery.ApiResource("a.io", "v2", "zones", "Zone", False, frozenset(), "area"),)
