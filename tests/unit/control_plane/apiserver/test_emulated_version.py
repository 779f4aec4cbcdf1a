"""Tests that the whole API server follows an emulated version."""

PODS = "/api/v1/namespaces/default/pods"


def test_kubernetes_1_33(with_rest, emulate) -> None:
    def pod(**spec):
        return {"metadata": {"generateName": "a"}, "spec": {"containers": [{"name": "a", "image": "a"}], **spec}}

    async def body(api, http) -> None:
        async def get(path):
            return (await http.call("GET", path, headers={"Accept-Encoding": "identity"}))[1]

        assert (await get("/version"))["gitVersion"] == "v1.33.0"
        assert "resource.k8s.io" not in [group["name"] for group in (await get("/apis"))["groups"]]
        assert (await http.call("GET", "/apis/storage.k8s.io/v1/volumeattributesclasses"))[0].status == 404
        assert "pods/resize" not in [resource["name"] for resource in (await get("/api/v1"))["resources"]]
        assert "apis/resource.k8s.io/v1" not in (await get("/openapi/v3"))["paths"]
        schemas = (await get("/openapi/v3/apis/batch/v1"))["components"]["schemas"]
        assert "hostnameOverride" not in schemas["io.k8s.api.core.v1.PodSpec"]["properties"]

        await api.account()
        _, status = await http.call("POST", f"{PODS}?fieldValidation=Strict", json=pod(hostnameOverride="a"))
        assert 'unknown field "spec.hostnameOverride"' in status["message"]
        _, made = await http.call("POST", PODS, json=pod(resources={"limits": {"cpu": "1", "memory": "1Gi"}}))
        assert "resources" not in made["spec"] and made["status"]["qosClass"] == "BestEffort"
        made["status"]["observedGeneration"] = 1
        assert "observedGeneration" not in (await api.pods.update_status(made))["status"]
        status = await get(f"{PODS}?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan")
        assert "unless the WatchList feature gate is enabled" in status["message"]

    emulate("1.33", "InPlacePodVerticalScaling=false")
    with_rest(body, local_path_storage=False)  # This option keeps it off the etcd data that other tests share.
