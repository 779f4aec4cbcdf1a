"""Test the HTTP request that each call and option of the client turns into."""

import json

import pytest
from aiohttp import web

from argosy import ApiError, PatchType
from tests.support.scene import scene
from tests.unit.argosy._sdk.transport.scripted_server import ScriptedServer, line, pod_list

PODS = "/api/v1/namespaces/n/pods"
POD = {"metadata": {"name": "a"}}
USUAL = "fieldManager=argosy&fieldValidation=Warn"
OPTIONS = {"dry_run": True, "field_manager": "m", "field_validation": "Strict"}
GIVEN = "fieldManager=m&fieldValidation=Strict&dryRun=All"
DELETE = {"apiVersion": "v1", "kind": "DeleteOptions"}
SELECTED = {"labels": {"a": "b"}, "fields": {"c": "d"}, "limit": 2, "continue_": "x"}
SELECTION = "labelSelector=a%3Db&fieldSelector=c%3Dd&limit=2&continue=x"


@scene("server.run")
async def test_methods_paths_and_bodies(server: ScriptedServer) -> None:
    client = server.connect(namespace="n")
    pods = client.pods
    elsewhere = {"metadata": {"name": "a", "namespace": "o"}}
    preconditions = {"preconditions": {"uid": "u", "resourceVersion": "1"}}
    orphaning = {"gracePeriodSeconds": 0, "propagationPolicy": "Orphan", "dryRun": ["All"]}
    log = {"container": "c", "previous": True, "timestamps": True, "since_s": 1, "tail_lines": 0, "limit_bytes": 2}
    log_query = "previous=true&timestamps=true&container=c&sinceSeconds=1&tailLines=0&limitBytes=2"
    for call, request, body in (
        (pods.get("a b", subresource="status"), f"GET {PODS}/a%20b/status", None),
        (pods.list(**SELECTED), f"GET /api/v1/pods?{SELECTION}", None),
        (pods.create(elsewhere), f"POST /api/v1/namespaces/o/pods?{USUAL}", elsewhere),
        (pods.create(POD, name="a", subresource="eviction", **OPTIONS), f"POST {PODS}/a/eviction?{GIVEN}", POD),
        (pods.update(POD, **OPTIONS), f"PUT {PODS}/a?{GIVEN}", POD),
        (pods.update_status(POD), f"PUT {PODS}/a/status?{USUAL}", POD),
        (pods.apply({"metadata": {"name": "a", "managedFields": []}}), f"PATCH {PODS}/a?{USUAL}", POD),
        (pods.apply(POD, force=True, **OPTIONS), f"PATCH {PODS}/a?{GIVEN}&force=true", POD),
        (pods.patch("a", [], type=PatchType.JSON), f"PATCH {PODS}/a?{USUAL}", []),
        (pods.scale("a", 2), f"PATCH {PODS}/a/scale?{USUAL}", {"spec": {"replicas": 2}}),
        (pods.delete("a", uid="u", resource_version="1"), f"DELETE {PODS}/a", DELETE | preconditions),
        (
            pods.delete("a", grace_period_s=0, propagation="Orphan", dry_run=True),
            f"DELETE {PODS}/a",
            DELETE | orphaning,
        ),
        (pods.delete_collection(), f"DELETE {PODS}", DELETE),
        (pods.delete_collection(**SELECTED), f"DELETE {PODS}?{SELECTION}", DELETE),
        (anext(pods.logs("a")), f"GET {PODS}/a/log", None),
        (anext(pods.log_chunks("a")), f"GET {PODS}/a/log", None),
        (anext(pods.logs("a", **log)), f"GET {PODS}/a/log?{log_query}", None),
        (pods.proxy("a", "/b?c=d", port=1, params={"e": ["f", "g"]}), f"GET {PODS}/a:1/proxy/b?c=d&e=f&e=g", None),
        (client.nodes.proxy("a", scheme="https", method="put", json=0), "PUT /api/v1/nodes/https:a:/proxy/", 0),
        (client.request("POST", "/é", body="[1]", params={"a": 1}), "POST /%C3%A9?a=1", [1]),
    ):
        await call
        seen = server.seen[-1]
        assert (f"{seen.method} {seen.path}", json.loads(seen.body or "null")) == (request, body)
        assert seen.method == "PATCH" or seen.headers.get("Content-Type") == (
            "application/json" if seen.body else None
        )
    types = [
        each.headers["Content-Type"].removeprefix("application/") for each in server.seen if each.method == "PATCH"
    ]
    assert types == ["apply-patch+yaml", "apply-patch+yaml", "json-patch+json", "merge-patch+json"]


@pytest.mark.parametrize("annotations", [False, True])
@scene("server.run")
async def test_only_metadata_is_requested_and_keeps_its_kind(server: ScriptedServer, *, annotations: bool) -> None:
    partial = {"kind": "PartialObjectMetadata", "metadata": {"annotations": {}, "managedFields": []}}
    discovery = web.json_response({"resources": [{"name": "pods", "kind": "Pod"}]})
    server.queued += [pod_list(1, partial), discovery, web.Response(body=line("MODIFIED", partial))]
    seen = [
        event.object async for event in server.connect().pods.metadata_only(annotations=annotations).lean().watch()
    ]
    assert seen == [{"apiVersion": "v1", "kind": "Pod", "metadata": {"annotations": {}} if annotations else {}}] * 2
    forms = [each.headers["Accept"].split(";")[1] for each in server.seen[::2]]
    assert forms == ["as=PartialObjectMetadataList", "as=PartialObjectMetadata"]


@scene("server.run")
async def test_a_raw_response_is_returned_whatever_its_status(server: ScriptedServer) -> None:
    client = server.connect()
    server.queued.append(web.Response(status=400, text="[1]", headers=[("X-A", "1"), ("X-A", "2")]))
    response = await client.request("GET", "/", headers={"User-Agent": "me"})
    assert (response.status, response.headers["x-a"], response.text, response.json()) == (400, "1, 2", "[1]", [1])
    assert server.seen[0].headers.getall("User-Agent") == ["me"]
    with pytest.raises(ApiError) as caught:
        response.raise_for_status()
    assert (caught.value.reason, caught.value.message) == ("BadRequest", "[1]")
    with pytest.raises(ValueError, match="not both"):
        await client.request("POST", "/", body="1", json=1)
    with pytest.raises(ApiError, match="must start with /"):
        await client.get_raw("version")
