"""Why claims get no devices."""

from argosy.objects.types import JsonObject
from argosy.why import diagnosis
from argosy.why.snapshot import Snapshot
from tests.unit.argosy.scheduling.devices.makers import (
    DRIVER,
    claim,
    claiming,
    counters,
    device,
    device_class,
    has,
    option,
    resource_slice,
)

NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}}
KINDS = ("Node", "DeviceClass", "ResourceSlice", "ResourceClaim", "ResourceClaimTemplate", "Event")


def told(obj: JsonObject, *others: JsonObject) -> list[str]:
    snapshot = Snapshot(
        [obj, NODE, device_class(extendedResourceName="example.com/gpu"), *others], now=0, complete=KINDS
    )
    return [line for each in diagnosis.explain(snapshot, obj).findings for line in (each.cause, *each.evidence)]


def allocated(name: str, **result: object) -> JsonObject:
    results = [{"driver": DRIVER, "pool": "a", "device": name, **result}]
    return {**claim(name), "status": {"allocation": {"devices": {"results": results}}}}


def test_devices_are_counted_by_reason_for_rejection() -> None:
    devices = [
        device("whole", {"memory": 8}, kind="x"),
        device("half", {"memory": 4}, kind="x"),
        device("hot", offer={"taints": [{"key": "heat", "effect": "NoSchedule"}]}, kind="x"),
        device("spare", kind="x"),
        device("other", kind="y"),
    ]
    offered = (
        counters("c", {"memory": 8}, of=2),
        resource_slice("s", *devices, of=2),
        resource_slice("t", "d", pool="p", of=2),
    )
    assert told(claiming("p", "c"), claim("c", option(2, has("kind", "x"))), allocated("half"), *offered) == [
        "no node has the devices that it requests",
        f"the pool {DRIVER}/p is being updated: it has 1 of 2 slices",
        "request r0 needs 2 of class gpu; of 5 devices: 1 overlapped by partitions in use, 1 in use, "
        "1 tainted heat, 1 free, 1 not selected; at most 1 on one node",
    ]


def test_missing_claim_template_class_or_driver_is_named() -> None:
    assert told(claiming("p", "c"))[0] == "its ResourceClaim c does not exist"
    assert told(claiming("p", "t:one"))[0] == "its ResourceClaimTemplate one does not exist"
    assert told(claim("c", option(deviceClassName="gpus")))[0] == "its DeviceClass gpus does not exist"
    pod = claiming("p")
    pod["spec"]["containers"][0]["resources"]["requests"] = {"example.com/gpu": "1"}
    assert told(pod)[1] == "no ResourceSlice publishes a device for any node: is the driver running?"


def test_allocatable_claim_is_healthy_and_selector_errors_are_quoted() -> None:
    assert told(claim("c"), resource_slice("s", "d")) == told(allocated("d")) == []
    assert told(claim("c", option(1, has("kind", "x"))), resource_slice("s", "d"))[1].endswith("no such key: kind")
    assert told(allocated("d", bindingConditions=["Attached"]))[1] == f"{DRIVER} has not reported Attached"
