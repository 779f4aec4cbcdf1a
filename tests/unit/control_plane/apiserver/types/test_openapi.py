"""Tests that the OpenAPI documents are self-contained and readable by the installed kubectl versions."""

import asyncio
import glob
import json
import shutil
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import orjson
import pytest

from argosy._kube.kinds import BUILTIN_KINDS
from argosy.control_plane.apiserver.types.openapi import V2_PROTOBUF_CONTENT_TYPE, BuiltinOpenApi, field_values
from argosy.control_plane.apiserver.types.openapi.formats import V2_JSON, V2_PROTOBUF, OpenApiFormat
from argosy.control_plane.apiserver.types.openapi.operations import (
    group_version_path,
    group_versions,
    served_group_versions,
)
from argosy.control_plane.apiserver.types.schema import DefinitionCatalog
from tests.unit.control_plane.apiserver.openapi_cases import content, documents_of

CATALOG = DefinitionCatalog.load(BUILTIN_KINDS)
OPENAPI = documents_of(BuiltinOpenApi(BUILTIN_KINDS, CATALOG))
PATHS = [group_version_path(group, version) for group, version in group_versions(BUILTIN_KINDS)]


def _v2(form: OpenApiFormat) -> bytes:
    return content(asyncio.run(OPENAPI.v2_document(form)))


def _v3(path: str) -> tuple[bytes, str]:
    found = asyncio.run(OPENAPI.v3_document(path))
    assert found is not None
    return content(found[0]), found[1]


def _references(node: Any) -> Iterator[str]:
    if isinstance(node, dict):
        if isinstance(node.get("$ref"), str):
            yield node["$ref"]
        for value in node.values():
            yield from _references(value)
    elif isinstance(node, list):
        for value in node:
            yield from _references(value)


def test_the_root_names_every_group_and_its_hash() -> None:
    root = orjson.loads(asyncio.run(OPENAPI.v3_root()))["paths"]
    assert {*PATHS, "api", "apis", "apis/apps", "version", "openid/v1/jwks"} <= set(root)
    for path in root:
        _, digest = _v3(path)
        assert root[path]["serverRelativeURL"] == f"/openapi/v3/{path}?hash={digest}"


def _empty_lists(node: Any, at: str = "") -> list[str]:
    children = node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ()
    return [at] if node == [] else [found for key, child in children for found in _empty_lists(child, f"{at}.{key}")]


@pytest.mark.parametrize("path", [*PATHS, "api", "apis", "apis/apps", "version"])
def test_v3_documents_have_no_dangling_references(path: str) -> None:
    body, _ = _v3(path)
    document = orjson.loads(body)
    schemas = document["components"]["schemas"]
    assert {name.rpartition("/")[2] for name in _references(document)} <= schemas.keys()
    ids = [item[m]["operationId"] for item in document["paths"].values() for m in item if m != "parameters"]
    assert len(ids) == len(set(ids))
    assert _empty_lists(document["paths"]) == [], "kube-openapi would not read what it writes of them"


def test_patch_operations_declare_the_parameters_kubectl_looks_for() -> None:
    for group, version in group_versions(BUILTIN_KINDS):
        document = orjson.loads(_v3(group_version_path(group, version))[0])
        patched = {
            tuple(item["patch"]["x-kubernetes-group-version-kind"].values()): item["patch"]
            for path, item in document["paths"].items()
            if "patch" in item and path.endswith("{name}")
        }
        for kind in BUILTIN_KINDS:
            if (group, version) not in served_group_versions(kind) or "patch" not in kind.verbs:
                continue
            operation = patched[group, kind.kind, version]
            assert {"fieldValidation", "dryRun", "fieldManager", "force"} <= {
                p["name"] for p in operation["parameters"]
            }
            assert "application/strategic-merge-patch+json" in operation["requestBody"]["content"]


DESCRIBED = {
    "listCoreV1NamespacedPod": "list or watch objects of kind Pod",
    "listCoreV1PodForAllNamespaces": "list or watch objects of kind Pod",
    "createCoreV1NamespacedEvent": "create an Event",
    "createCoreV1NamespacedEndpoints": "create Endpoints",
    "deleteCoreV1CollectionNamespacedPod": "delete collection of Pod",
    "readCoreV1Namespace": "read the specified Namespace",
    "replaceCoreV1NamespacedPodStatus": "replace status of the specified Pod",
    "patchAppsV1NamespacedDeploymentScale": "partially update scale of the specified Deployment",
    "deleteStorageV1StorageClass": "delete a StorageClass",
    "createCoreV1NamespacedPodEviction": "create eviction of a Pod",
    "connectCoreV1GetNamespacedPodExec": "connect GET requests to exec of Pod",
    "readCoreV1NamespacedPodLog": "read log of the specified Pod",
}
"""Operation IDs and descriptions as kube-apiserver publishes them."""


def test_operations_and_their_parameters_are_described() -> None:
    documents = [orjson.loads(_v2(V2_JSON)), *(orjson.loads(_v3(path)[0]) for path in PATHS)]
    for document in documents:
        for item in document["paths"].values():
            parameters = item.pop("parameters", [])
            parameters += [each for one in item.values() for each in one.get("parameters", ())]
            assert all(each.get("description") for each in parameters if each["in"] != "body")
            assert all(one["description"] for one in item.values())
    for some in (documents[:1], documents[1:]):
        operations = [one for document in some for item in document["paths"].values() for one in item.values()]
        found = {one["operationId"]: one["description"] for one in operations}
        assert {name: found.get(name) for name in DESCRIBED} == DESCRIBED


PODS = "/api/v1/namespaces/{namespace}/pods"


@pytest.fixture(scope="module")
def swagger() -> dict[str, Any]:
    return orjson.loads(_v2(V2_JSON))


@pytest.mark.parametrize(
    ("path", "method", "tag", "identity", "codes", "result"),
    [
        (PODS, "post", "core_v1", "createCoreV1NamespacedPod", "200 201 202", "v1.Pod"),
        (PODS + "/{name}", "patch", "core_v1", "patchCoreV1NamespacedPod", "200 201", "v1.Pod"),
        (PODS + "/{name}", "delete", "core_v1", "deleteCoreV1NamespacedPod", "200 202", "v1.Pod"),
        (PODS, "delete", "core_v1", "deleteCoreV1CollectionNamespacedPod", "200", "v1.Status"),
        (PODS + "/{name}/proxy/{path}", "head", "core_v1", "connectCoreV1HeadNamespacedPodProxyWithPath", "200", ""),
        ("/api/v1/watch/pods", "get", "core_v1", "watchCoreV1PodListForAllNamespaces", "200", "v1.WatchEvent"),
        ("/api/v1/watch/nodes/{name}", "get", "core_v1", "watchCoreV1Node", "200", "v1.WatchEvent"),
        ("/apis/", "get", "apis", "getAPIVersions", "200", "v1.APIGroupList"),
        ("/apis/node.k8s.io/", "get", "node", "getNodeAPIGroup", "200", "v1.APIGroup"),
        ("/apis/apps/v1/", "get", "apps_v1", "getAppsV1APIResources", "200", "v1.APIResourceList"),
        ("/version/", "get", "version", "getCodeVersion", "200", "version.Info"),
        (
            *("/apis/autoscaling/v1/namespaces/{namespace}/horizontalpodautoscalers/{name}/status", "get"),
            *("autoscaling_v1", "readAutoscalingV1NamespacedHorizontalPodAutoscalerStatus", "200"),
            "v1.HorizontalPodAutoscaler",
        ),
    ],
)
def test_operation_ids_tags_and_responses_match_upstream(swagger, path, method, tag, identity, codes, result) -> None:
    operation = swagger["paths"][path][method]
    assert (operation["tags"], operation["operationId"]) == ([tag], identity)
    assert list(operation["responses"]) == [*codes.split(), "401"]
    for code in codes.split():
        assert ".".join(operation["responses"][code]["schema"].get("$ref", "").split(".")[-2:]) == result


def test_operation_parameters_are_in_upstream_order(swagger) -> None:
    item = swagger["paths"][PODS + "/{name}"]
    names = [each["name"] for each in (*item["parameters"], *item["patch"]["parameters"])]
    assert names == ["name", "namespace", "pretty", "body", "dryRun", "fieldManager", "fieldValidation", "force"]
    assert "watch" not in [each["name"] for each in swagger["paths"][PODS]["delete"]["parameters"]]


def _fields(definitions: dict[str, Any], keyword: str) -> dict[str, Any]:
    return {
        f"{name.split('.')[-3]}.{name.split('.')[-1]}.{field}".removeprefix("core."): inner[keyword]
        for name, definition in definitions.items()
        for field, schema in definition.get("properties", {}).items()
        if keyword in (inner := schema.get("items") or schema.get("additionalProperties") or schema)
    }


def test_enums_and_defaults_are_published(swagger) -> None:
    assert _fields(swagger["definitions"], "enum") == field_values.FIELD_ENUMS
    assert _fields(swagger["definitions"], "default") == {}
    schemas = {}
    for path in PATHS:
        schemas |= orjson.loads(_v3(path)[0])["components"]["schemas"]
    assert _fields(schemas, "enum") == field_values.FIELD_ENUMS
    assert _fields(schemas, "default") == field_values.FIELD_DEFAULTS
    assert _fields(schemas, "enum")["PodSpec.restartPolicy"] == ["Always", "Never", "OnFailure"]


def test_pod_schema_has_references_descriptions_and_gvk() -> None:
    schemas = orjson.loads(_v3("api/v1")[0])["components"]["schemas"]
    containers = schemas["io.k8s.api.core.v1.PodSpec"]["properties"]["containers"]
    assert containers["x-kubernetes-patch-merge-key"] == "name"
    assert containers["items"]["$ref"] == "#/components/schemas/io.k8s.api.core.v1.Container"
    assert "containers belonging to the pod" in containers["description"]
    pod = schemas["io.k8s.api.core.v1.Pod"]
    assert pod["properties"]["spec"]["allOf"] == [{"$ref": "#/components/schemas/io.k8s.api.core.v1.PodSpec"}]
    assert pod["x-kubernetes-group-version-kind"] == [{"group": "", "kind": "Pod", "version": "v1"}]


def test_v2_document_has_no_dangling_references() -> None:
    document = orjson.loads(_v2(V2_JSON))
    assert {name.rpartition("/")[2] for name in _references(document)} <= document["definitions"].keys()
    assert "patch" in document["paths"]["/api/v1/namespaces/{namespace}/pods/{name}"]


def test_document_hashes_change_with_the_served_kinds() -> None:
    hashes = BuiltinOpenApi(BUILTIN_KINDS, CATALOG).v3_hashes
    assert BuiltinOpenApi(BUILTIN_KINDS[1:], CATALOG).v3_hashes["api/v1"] != hashes["api/v1"] == _v3("api/v1")[1]
    assert asyncio.run(OPENAPI.v3_document("apis/none/v1")) is None


def _discovery(group: str, version: str) -> dict[str, Any]:
    resources = [
        {
            "name": kind.plural,
            "singularName": kind.singular,
            "namespaced": kind.namespaced,
            "kind": kind.kind,
            "verbs": list(kind.verbs),
            "shortNames": list(kind.short_names),
        }
        for kind in BUILTIN_KINDS
        if (group, version) in served_group_versions(kind)
    ]
    name = f"{group}/{version}" if group else version
    return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": name, "resources": resources}


def _groups() -> dict[str, Any]:
    groups = [
        {
            "name": group,
            "versions": [{"groupVersion": f"{group}/{version}", "version": version}],
            "preferredVersion": {"groupVersion": f"{group}/{version}", "version": version},
        }
        for group, version in group_versions(BUILTIN_KINDS)
        if group
    ]
    return {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}


class _Handler(BaseHTTPRequestHandler):
    """Just enough of an API server for `explain` and client-side validation."""

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        path = self.path.partition("?")[0].strip("/")
        plain = {"api": {"kind": "APIVersions", "versions": ["v1"]}, "apis": _groups()}
        media, body, headers = "application/json", b"", {}
        if path in PATHS:
            group, _, version = path.removeprefix("apis/").removeprefix("api/").rpartition("/")
            body = orjson.dumps(_discovery(group, version))
        elif path in plain:
            body = orjson.dumps(plain[path])
        elif path == "openapi/v3":
            body = asyncio.run(OPENAPI.v3_root())
        elif path.removeprefix("openapi/v3/") in PATHS:
            body, digest = _v3(path.removeprefix("openapi/v3/"))
            headers = {"Etag": f'"{digest}"', "Cache-Control": "public, immutable"}
        elif path == "openapi/v2" and "proto-openapi" in self.headers.get("Accept", ""):
            media, body = V2_PROTOBUF_CONTENT_TYPE, _v2(V2_PROTOBUF)
        elif path == "openapi/v2":
            body = _v2(V2_JSON)
        self.send_response(200 if body else 404)
        for name, value in {"Content-Type": media, "Content-Length": str(len(body)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


@contextmanager
def _server() -> Iterator[str]:
    server = ThreadingHTTPServer(("127.0.0.1", 0), _Handler)
    thread = threading.Thread(target=server.serve_forever, daemon=True)
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
        server.server_close()
        thread.join()


def _kubectls() -> list[str]:
    """Return the oldest and newest kubectl of the Google Cloud SDK, plus the one on PATH."""
    google = sorted(glob.glob("/usr/lib/google-cloud-sdk/bin/kubectl.1.*"))
    own = shutil.which("kubectl")
    found = [*google[:1], *google[-1:]]
    if own and "google-cloud-sdk" not in str(Path(own).resolve()):
        found.append(own)
    return found


@pytest.mark.parametrize("program", _kubectls() or [""], ids=lambda path: Path(path).name or "none")
def test_kubectl_explain_and_dry_run_work_with_the_documents(program: str, tmp_path: Path) -> None:
    if not program:
        pytest.skip("kubectl is not installed")
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "d"},
        "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {"labels": {"a": "b"}}}},
    }
    file = tmp_path / "deployment.json"
    file.write_text(json.dumps(deployment))
    with _server() as address:

        def run(*arguments: str) -> str:
            done = subprocess.run(
                [program, "--server", address, "--cache-dir", str(tmp_path / "cache"), *arguments],
                capture_output=True, text=True, check=False, env={"HOME": str(tmp_path), "PATH": "/usr/bin:/bin"},
            )  # fmt: skip
            assert done.returncode == 0, done.stderr
            return done.stdout

        ports = run("explain", "pod.spec.containers.ports")
        assert "List of ports to expose from the container" in ports
        assert "containerPort\t<integer>" in ports and "required" in ports
        assert "maxSurge" in run("explain", "deployment.spec.strategy.rollingUpdate")
        assert "tolerationSeconds" in run("explain", "pod", "--recursive")
        assert "created (dry run)" in run("create", "--dry-run=client", "-f", str(file))
