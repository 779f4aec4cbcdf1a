"""Builders for DeviceClasses, ResourceSlices and ResourceClaims in tests."""

from typing import Any

from argosy._kube.objects.types import JsonObject

DRIVER = "gpu.example.com"
GROUP = "resource.k8s.io"


def _object(kind: str, name: str, spec: JsonObject, **metadata: Any) -> JsonObject:
    return {"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}


def cel_selectors(*expressions: str) -> list[JsonObject]:
    return [{"cel": {"expression": text}} for text in expressions]


def device_class(name: str = "gpu", *expressions: str, **spec: Any) -> JsonObject:
    return _object("DeviceClass", name, {"selectors": cel_selectors(*expressions), **spec})


def device(
    name: str, uses: dict[str, int] | None = None, offer: JsonObject | None = None, **attributes: Any
) -> JsonObject:
    """Build a device. `uses` gives the amounts that it consumes from the counter set `card`."""
    sorts = {str: "string", int: "int", bool: "bool"}
    found = {"name": name, "attributes": {key: {sorts[type(value)]: value} for key, value in attributes.items()}}
    if uses:
        found["consumesCounters"] = [{"counterSet": "card", "counters": amounts(uses)}]
    return {**found, **(offer or {})}


def amounts(values: dict[str, Any]) -> JsonObject:
    return {name: {"value": str(value)} for name, value in values.items()}


def resource_slice(
    name: str,
    *devices: JsonObject | str,
    node: str = "a",
    pool: str = "",
    of: int = 1,
    generation: int = 1,
    **spec: Any,
) -> JsonObject:
    """Build a ResourceSlice in a pool of `of` slices. The pool is named after the node by default."""
    spec = {"driver": DRIVER, **({"nodeName": node} if node else {}), **spec}
    spec["pool"] = {"name": pool or node or name, "generation": generation, "resourceSliceCount": of}
    if devices:
        spec["devices"] = [device(each) if isinstance(each, str) else each for each in devices]
    return _object("ResourceSlice", name, spec)


def counter_slice(name: str, values: dict[str, int], **options: Any) -> JsonObject:
    return resource_slice(name, sharedCounters=[{"name": "card", "counters": amounts(values)}], **options)


def device_request(count: int | None = 1, *expressions: str, **fields: Any) -> JsonObject:
    """Build a request for `count` devices, or for all devices if `count` is None."""
    mode = {"allocationMode": "All"} if count is None else {"allocationMode": "ExactCount", "count": count}
    return {"deviceClassName": "gpu", **mode, "selectors": cel_selectors(*expressions), **fields}


def claim(name: str, *requests: JsonObject | list[JsonObject], **devices: Any) -> JsonObject:
    """Build a ResourceClaim with requests r0, r1…. A list becomes a request with the alternatives s0, s1…."""
    listed = [
        {"name": f"r{at}", "firstAvailable": [{"name": f"s{rank}", **item} for rank, item in enumerate(request)]}
        if isinstance(request, list)
        else {"name": f"r{at}", "exactly": request}
        for at, request in enumerate(requests or [device_request()])
    ]
    return _object("ResourceClaim", name, {"devices": {"requests": listed, **devices}}, namespace="default")


def template(name: str, *requests: JsonObject | list[JsonObject], **devices: Any) -> JsonObject:
    spec = {"spec": claim(name, *requests, **devices)["spec"]}
    return _object("ResourceClaimTemplate", name, spec, namespace="default")


def attribute_selector(name: str, value: object) -> str:
    """Build a CEL expression that compares a device attribute with `value`."""
    return f'device.attributes["{DRIVER}"].{name} == {value!r}'


def pod_with_claims(name: str, *claims: str, limits: JsonObject | None = None, **spec: Any) -> JsonObject:
    """Build a pod whose container uses all the claims. `t:NAME` refers to a ResourceClaimTemplate."""
    entries = [
        {"name": each[2:], "resourceClaimTemplateName": each[2:]}
        if each.startswith("t:")
        else {"name": each, "resourceClaimName": each}
        for each in claims
    ]
    resources = {"claims": [{"name": entry["name"]} for entry in entries], "limits": limits or {}}
    spec = {"containers": [{"name": "c", "image": "busybox:1", "resources": resources}], **spec}
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {**spec, "resourceClaims": entries}}
