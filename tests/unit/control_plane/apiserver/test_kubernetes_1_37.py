"""Tests for what the API server does differently on Kubernetes 1.37. Each test also runs on 1.36, which must not."""

import asyncio
import json
import zlib

import pytest

from argosy._kube.objects import meta

PODS = "/api/v1/namespaces/default/pods"
STORAGE = "/apis/storage.k8s.io/v1"
TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io", "Accept-Encoding": "identity"}
MERGE = {"Content-Type": "application/merge-patch+json"}
CONTAINER = {"name": "a", "image": "a"}


@pytest.fixture(params=["1.36", "1.37"])
def on_both(request, with_rest, emulate):
    """`on_both(body)` runs `await body(api, http, is_new)`."""
    emulate(request.param)
    return lambda body: with_rest(
        lambda api, http: body(api, http, request.param == "1.37"), local_path_storage=False
    )


def pod(name: str = "a", **spec) -> dict:
    return {"metadata": {"name": name}, "spec": {"containers": [CONTAINER], **spec}}


async def create(http, path: str, obj: dict) -> dict:
    response, made = await http.call("POST", path, json=obj)
    assert response.status == 201, made
    return made


async def patch(http, path: str, change: dict) -> dict:
    return (await http.call("PATCH", path, data=json.dumps(change), headers=MERGE))[1]


def test_schemas_and_alpha_fields(on_both) -> None:
    async def body(api, http, is_new) -> None:
        await api.account()
        volumes = [{"name": "e", "emptyDir": {"mode": 448}}]
        response, made = await http.call("POST", f"{PODS}?fieldValidation=Strict", json=pod(volumes=volumes))
        if is_new:
            assert made["spec"]["volumes"][0] == {"name": "e", "emptyDir": {}}
        else:
            assert response.status == 400 and "emptyDir.mode" in made["message"]
        schemas = (await http.call("GET", "/openapi/v2", headers={"Accept-Encoding": "identity"}))[1]["definitions"]
        assert ("nodeAllocatableResourceMappings" in schemas["io.k8s.api.resource.v1.Device"]["properties"]) != is_new
        assert schemas["io.k8s.api.apps.v1.Deployment"].get("required") == (["spec"] if is_new else None)
        assert (
            "storagemigration" in json.dumps(schemas["io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions"])
        ) == is_new

        token = {"spec": {"attestations": {"a": ["b"]}}}
        response, _ = await http.call("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", json=token)
        assert response.status == (422 if is_new else 201)

    on_both(body)


def test_pod_level_resources_are_defaulted_and_kept(on_both) -> None:
    async def body(api, http, is_new) -> None:
        await api.account()
        limited = [{**CONTAINER, "resources": {"limits": {"cpu": "1", "memory": "1Gi"}}}]
        made = await create(http, PODS, pod(containers=limited, resources={"requests": {"cpu": "2"}}))
        whole = {"cpu": "2", "memory": "1Gi"}
        expected = {"requests": whole, "limits": whole} if is_new else {"requests": {"cpu": "2"}}
        assert made["spec"]["resources"] == expected
        assert made["status"]["qosClass"] == ("Guaranteed" if is_new else "Burstable")
        for path in ("a", "a/resize"):
            updated = await patch(http, f"{PODS}/{path}", {"spec": {"resources": None}})
            assert updated["spec"]["resources"] == expected if is_new else updated["code"] == 422

        made = await create(
            http,
            PODS,
            pod("b", containers=[*limited, {"name": "b", "image": "b"}], resources={"requests": {"cpu": "2"}}),
        )
        assert "limits" not in made["spec"]["resources"]
        made = await create(http, PODS, pod("c", containers=limited, resources={"requests": {}}))
        assert made["status"]["qosClass"] == "Guaranteed"

    on_both(body)


def test_pod_statuses_bindings_and_templates(on_both) -> None:
    async def body(api, http, is_new) -> None:
        await api.account()
        await create(http, PODS, pod(resourceClaims=[{"name": "gpu", "resourceClaimTemplateName": "t"}]))
        await patch(
            http,
            f"{PODS}/a/status",
            {"status": {"resourceClaimStatuses": [{"name": "gpu", "resourceClaimName": "c"}]}},
        )
        updated = await patch(http, f"{PODS}/a/status", {"status": {"resourceClaimStatuses": None}})
        assert ("resourceClaimStatuses" in updated["status"]) == is_new
        statuses = [{"name": "a", "user": {"linux": {"uid": 2**32 - 1}}}]
        assert (await patch(http, f"{PODS}/a/status", {"status": {"containerStatuses": statuses}}))["kind"] == (
            "Pod" if is_new else "Status"
        )

        template = {
            "metadata": {"name": "a"},
            "template": {"spec": pod(volumes=[{"name": "i", "image": {}}])["spec"]},
        }
        binding = {"metadata": {"name": "a"}, "target": {"name": "Not_A_Node"}}
        for path, obj in (("/api/v1/namespaces/default/podtemplates", template), (f"{PODS}/a/binding", binding)):
            assert (await http.call("POST", path, json=obj))[0].status == (422 if is_new else 201)

    on_both(body)


def test_pod_security_allows_sysctls_by_version(on_both) -> None:
    async def body(api, http, is_new) -> None:
        await api.account()
        await patch(
            http,
            "/api/v1/namespaces/default",
            {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "baseline"}}},
        )
        for name, is_allowed in (("tcp_rmem", True), ("tcp_wmem", True), ("tcp_notsent_lowat", is_new)):
            context = {"sysctls": [{"name": f"net.ipv4.{name}", "value": "1"}]}
            response, _ = await http.call("POST", f"{PODS}?dryRun=All", json=pod(securityContext=context))
            assert response.status == (201 if is_allowed else 403)

    on_both(body)


def test_an_eviction_that_a_broken_pdb_forbids_has_a_cause(on_both) -> None:
    async def body(api, http, is_new) -> None:
        await api.account()
        await create(http, PODS, pod())
        await patch(
            http,
            f"{PODS}/a/status",
            {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}},
        )
        budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
        await create(http, budgets, {"metadata": {"name": "b"}, "spec": {"selector": {}, "minAvailable": 1}})
        disrupted = {f"p{number}": "2026-01-01T00:00:00Z" for number in range(2001)}
        await patch(http, f"{budgets}/b/status", {"status": {"observedGeneration": 1, "disruptedPods": disrupted}})
        response, status = await http.call("POST", f"{PODS}/a/eviction", json={"metadata": {"name": "a"}})
        assert response.status == 403
        assert [cause["reason"] for cause in status["details"].get("causes", ())] == ["DisruptionBudget"] * is_new

    on_both(body)


def test_an_hpa_has_a_generation_and_may_go_to_zero(on_both) -> None:
    async def body(_api, http, is_new) -> None:
        path = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"
        reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}
        made = await create(
            http, path, {"metadata": {"name": "a"}, "spec": {"scaleTargetRef": reference, "maxReplicas": 2}}
        )
        assert meta.generation(made) == is_new
        assert (
            "Object or External metric" in (await patch(http, f"{path}/a", {"spec": {"minReplicas": 0}}))["message"]
        )
        queue = {"type": "External", "external": {"metric": {"name": "q"}, "target": {"type": "Value", "value": "1"}}}
        updated = await patch(http, f"{path}/a", {"spec": {"minReplicas": 0, "metrics": [queue]}})
        assert meta.generation(updated) == 2 if is_new else "greater than or equal to 1" in updated["message"]

    on_both(body)


def test_storage_kinds(on_both) -> None:
    async def body(_api, http, is_new) -> None:
        for name in "ab":
            annotations = {"storageclass.kubernetes.io/is-default-class": "true"}
            await create(
                http,
                f"{STORAGE}/storageclasses",
                {"metadata": {"name": name, "annotations": annotations}, "provisioner": "p"},
            )
        rows = (await http.call("GET", f"{STORAGE}/storageclasses", headers=TABLE))[1]["rows"]
        assert sum("(default)" in row["cells"][0] for row in rows) == (1 if is_new else 2)
        assert all(meta.annotations(row["object"]) for row in rows)

        driver = await create(http, f"{STORAGE}/csidrivers", {"metadata": {"name": "d"}, "spec": {}})
        assert driver["spec"].get("preventPodSchedulingIfMissing") is (False if is_new else None)
        node = await create(http, f"{STORAGE}/csinodes", {"metadata": {"name": "n"}, "spec": {}})
        assert node.get("status") == ({} if is_new else None)
        updated = await patch(http, f"{STORAGE}/csinodes/n/status", {"status": {"storageHealth": [{"name": "d"}]}})
        assert updated["status"] == {} if is_new else updated["code"] == 404

    on_both(body)


def test_crd_columns_and_the_pool_selector(on_both) -> None:
    async def body(_api, http, is_new) -> None:
        path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        schema = {"openAPIV3Schema": {"type": "object"}}
        served = [{"name": f"v{n}", "served": n < 3, "storage": n == 2, "schema": schema} for n in (2, 1, 3)]
        spec = {"group": "a.test", "scope": "Cluster", "names": {"plural": "as", "kind": "A"}, "versions": served}
        await create(http, path, {"metadata": {"name": "as.a.test"}, "spec": spec})
        table = (await http.call("GET", f"{path}/as.a.test", headers=TABLE))[1]
        cells = zip(table["columnDefinitions"], table["rows"][0]["cells"], strict=True)
        shown = [cell for column, cell in cells if not column["priority"]]
        assert shown[1:-1] == (["Cluster", "v1,v2(storage)"] if is_new else [])

        slices = "/apis/resource.k8s.io/v1/resourceslices"
        for name in "ab":
            spec = {"driver": "d.test", "allNodes": True, "pool": {"name": name, "resourceSliceCount": 1}}
            await create(http, slices, {"metadata": {"name": name}, "spec": spec})
        response, found = await http.call("GET", f"{slices}?fieldSelector=spec.pool.name%3Db")
        assert list(map(meta.name, found["items"])) == ["b"] if is_new else response.status == 400

    on_both(body)


def read_like_go(sent: bytes) -> bytes:
    """Decompress gzip members up to the last sync flush. Go withholds a member's last block until the next one."""
    data, text = b"".join(sent.rpartition(b"\0\0\xff\xff")[:2]), b""
    while data:
        member = zlib.decompressobj(31)
        text, data = text + member.decompress(data), member.unused_data
    return text


def test_only_a_watch_list_is_compressed(on_both) -> None:
    async def body(_api, http, is_new) -> None:
        watch, headers = "/api/v1/namespaces?watch=1", {"Accept-Encoding": "gzip"}
        async with http.open("GET", watch, headers=headers) as response:
            assert "Content-Encoding" not in response.headers
        initial = "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
        async with http.open("GET", watch + initial, headers=headers) as response:
            assert ("Content-Encoding" in response.headers) == is_new
            await create(http, "/api/v1/namespaces", {"metadata": {"name": "later"}})
            text = sent = b""
            while b'"later"' not in text:
                data = await asyncio.wait_for(response.content.readany(), 30)
                assert data
                sent += data
                text = read_like_go(sent) if is_new else sent
            assert {json.loads(line)["type"] for line in text.splitlines()} == {"ADDED", "BOOKMARK"}

    on_both(body)
