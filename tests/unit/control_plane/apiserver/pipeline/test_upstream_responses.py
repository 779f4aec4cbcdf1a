"""Test that the whole pipeline responds as kube-apiserver does, in cases that `tests.peers.writes` has found."""

from tests.support.scene import scene

CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
CAPACITIES = "/apis/storage.k8s.io/v1/namespaces/default/csistoragecapacities"
EVENTS = "/apis/events.k8s.io/v1/namespaces/default/events"
PODS = "/api/v1/namespaces/default/pods"
SCHEMA = "spec.validation.openAPIV3Schema"


def crd(schema, status=None, **spec):
    version = {"name": "v1", "served": True, "storage": True, "subresources": {"status": status}}
    version["schema"] = {"openAPIV3Schema": {"type": "object", **schema}}
    spec |= {"group": "a.b", "scope": "Cluster", "names": {"plural": "cs", "kind": "C"}, "versions": [version]}
    return {"metadata": {"name": "cs.a.b"}, "spec": spec}


def pod(**spec):
    return {"metadata": {"name": "a"}, "spec": {"containers": [{"name": "c", "image": "i"}], **spec}}


def owned_pod(api_version):
    owner = {"apiVersion": api_version, "kind": "A", "name": "a", "uid": "a"}
    return pod() | {"metadata": {"name": "a", "ownerReferences": [owner]}}


def event(**metadata):
    fields = dict.fromkeys(("reportingController", "reportingInstance", "action", "reason"), "a")
    return {
        "metadata": {"name": "a", **metadata},
        "eventTime": "2026-01-02T03:04:05.000006Z",
        "type": "Normal",
        **fields,
    }


def api_service(**metadata):
    spec = {"group": "a.b", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
    return {"metadata": {"name": "v1.a.b", **metadata}, "spec": spec}


CAPACITY = {"metadata": {"name": "a"}, "storageClassName": "a"}
CONSTRAINT = {"anyOf": [{"properties": {"a": {"minLength": 1}}}]}
SELECTOR = {"requirements": [{"key": "A b", "operator": "Exists"}]}
CASES = [
    (CAPACITIES, CAPACITY | {"maximumVolumeSize": "-1"}, 201, set()),
    (CAPACITIES, CAPACITY | {"capacity": "-1"}, 422, {"capacity"}),
    (EVENTS, event(finalizers=["a/b", "orphan"]), 201, set()),
    (EVENTS, event(finalizers=["a"]), 422, {"metadata.finalizers[0]"}),
    ("/api/v1/namespaces/default/events", {"metadata": {"name": "system:a.1"}}, 201, set()),
    (EVENTS, event(name="a:b"), 422, {"metadata.name"}),
    ("/api/v1/namespaces", {"metadata": {"name": "a"}, "spec": {"finalizers": ["orphan"]}}, 201, set()),
    ("/apis/apiregistration.k8s.io/v1/apiservices", api_service(generateName="a"), 422, {"metadata.generateName"}),
    (CRDS, crd({"uniqueItems": True}, conversion={}), 422, {"spec.conversion.strategy", f"{SCHEMA}.uniqueItems"}),
    (CRDS, crd(CONSTRAINT), 422, {f"{SCHEMA}.properties[a]"}),
    (CRDS, crd(CONSTRAINT | {"properties": {"a": {"type": "string"}}}), 201, set()),
    (CRDS, crd({"oneOf": [{"externalDocs": {"url": "https://example.com"}}]}), 201, set()),
    (CRDS, crd({"additionalProperties": []}), 400, set()),
    (CRDS, crd({}, status=True), 400, set()),
    (PODS, owned_pod("a/v1"), 201, set()),
    (PODS, owned_pod("a/"), 422, {"metadata.ownerReferences.apiVersion"}),
    (PODS, owned_pod("a/b/v1"), 422, {"metadata.ownerReferences.apiVersion"}),
    (PODS, pod(overhead={"cpu": "1"}), 403, set()),
    (PODS, pod(overhead={"cpu": "-1"}), 422, {"spec.overhead.limits[cpu]"}),
    (
        "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
        {"metadata": {"name": "a"}},
        422,
        {"roleRef.kind", "roleRef.name"},
    ),
    (
        "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
        {"spec": {"resourceAttributes": {"labelSelector": SELECTOR}}},
        422,
        {"spec.resourceAttributes.labelSelector.requirements[0].key"},
    ),
]


@scene("with_rest")
async def test_status_codes_rejected_fields_and_canonical_quantities(_api, http) -> None:
    await http.call("POST", "/api/v1/namespaces/default/serviceaccounts", json={"metadata": {"name": "default"}})
    for path, obj, status, fields in CASES:
        response, body = await http.call("POST", f"{path}?dryRun=All", json=obj)
        causes = body.get("details", {}).get("causes", ())
        assert (response.status, {cause["field"] for cause in causes}) == (status, fields), body
    _, body = await http.call("POST", PODS, json=pod(volumes=[{"name": "v", "emptyDir": {"sizeLimit": "1.5Gi"}}]))
    assert body["spec"]["volumes"][0]["emptyDir"] == {"sizeLimit": "1536Mi"}
    _, unchanged = await http.call("PUT", f"{PODS}/a/ephemeralcontainers", json=body)
    assert unchanged == body
