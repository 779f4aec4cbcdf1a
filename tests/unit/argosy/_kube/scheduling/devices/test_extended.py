"""Test converting a pod's extended resources to a ResourceClaim."""

from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.devices import extended
from tests.unit.argosy._kube.scheduling.devices.builders import device_class

GPU = "example.com/gpu"


def container(name: str, count: int, **fields: str) -> JsonObject:
    return {"name": name, "resources": {"requests": {"cpu": "1", GPU: str(count)}}, **fields}


def test_init_containers_reuse_devices_of_later_containers() -> None:
    inits = [container("first", 5), container("side", 1, restartPolicy="Always"), container("last", 3)]
    spec = {"initContainers": inits, "containers": [container("main", 2), container("none", 0)]}
    claim, mappings = extended.build_extended_claim({"metadata": {"name": "p"}, "spec": spec}, {GPU: "gpu"})
    counts = {request["name"]: request["exactly"]["count"] for request in claim["spec"]["devices"]["requests"]}
    assert counts == {"container-0-request-1": 2, "container-1-request-1": 1, "container-3-request-1": 2}
    assert [(item["containerName"], item["requestName"][10]) for item in mappings] == [
        *(("side", "1"), ("main", "3")),
        *(("first", "1"), ("first", "3"), ("first", "0")),
        *(("last", "3"), ("last", "0")),
    ]
    assert "blockOwnerDeletion" not in claim["metadata"]["ownerReferences"][0]


def test_extended_resource_maps_to_the_newest_device_class() -> None:
    classes = [device_class(name, extendedResourceName=GPU) for name in "abc"]
    for each, year in zip(classes, (2020, 2021, 2021), strict=True):
        each["metadata"]["creationTimestamp"] = f"{year}-01-01T00:00:00Z"
    assert extended.device_classes_by_resource(classes) == {
        GPU: "b",
        **{extended.IMPLICIT_RESOURCE_PREFIX + name: name for name in "abc"},
    }
