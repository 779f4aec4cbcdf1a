"""Applies and validates in-place pod resizes through the pods/resize subresource (KEP-1287).

The rules and messages follow pkg/registry/core/pod/strategy.go (`dropNonResizeUpdates`) and pkg/apis/core/validation
(`ValidatePodResize`) as of 1.35, where a memory limit can decrease regardless of the container's resize policy.
"""

from __future__ import annotations

from argosy.api_types.quantities import align_quantities
from argosy.objects import meta
from argosy.objects.errors import FieldError, duplicate, forbidden_field, invalid_value, not_supported, required
from argosy.objects.pod_qos import QOS_RESOURCES, qos_class
from argosy.objects.types import JsonObject

CONTAINER_FIELDS = ("containers", "initContainers")
REQUIREMENT_FIELDS = ("requests", "limits")
RESIZE_RESTART_POLICIES = ("NotRequired", "RestartContainer")
ONLY_CPU_MEMORY_MESSAGE = "only cpu and memory resources are mutable"
SIDECAR_CPU_MEMORY_MESSAGE = "only cpu and memory resources for sidecar containers are mutable"
INIT_IMMUTABLE_MESSAGE = "resources for non-sidecar init containers are immutable"


def validate_resize_policies(policies: list[JsonObject], pod_restart_policy: str, path: str) -> list[FieldError]:
    """Validate a container's `resizePolicy`. Resources that it does not list default to NotRequired."""
    errors: list[FieldError] = []
    seen: set[str] = set()
    for index, policy in enumerate(policies):
        name, restart = policy.get("resourceName", ""), policy.get("restartPolicy", "")
        if name in seen:
            errors.append(duplicate(f"{path}[{index}]", name))
        seen.add(name)
        if not name:
            errors.append(required(path))
        elif name not in QOS_RESOURCES:
            errors.append(not_supported(path, name, QOS_RESOURCES))
        if not restart:
            errors.append(required(path))
        elif restart not in RESIZE_RESTART_POLICIES:
            errors.append(not_supported(path, restart, RESIZE_RESTART_POLICIES))
        if pod_restart_policy == "Never" and restart != "NotRequired":
            detail = "must be 'NotRequired' when pod `restartPolicy` is 'Never'"
            errors.append(invalid_value(path, restart, detail))
    return errors


def apply_resize(sent: JsonObject, old: JsonObject) -> JsonObject:
    """Return a copy of the old pod with the container resources and resize policies of `sent`, ignoring the rest."""
    new = meta.copy_object(old)
    given, spec = meta.spec(sent), new["spec"]
    for group in CONTAINER_FIELDS:
        before, after = spec.get(group) or [], given.get(group) or []
        if [item.get("name") for item in before] != [item.get("name") for item in after]:
            spec[group] = meta.copy(after)  # Keep the mismatch so that validation rejects it.
            continue
        for container, requested in zip(before, after, strict=True):
            for field in ("resources", "resizePolicy"):
                if field in requested:
                    container[field] = meta.copy(requested[field])
                else:
                    container.pop(field, None)
    return new


def _check_order(new: JsonObject, old: JsonObject) -> list[FieldError]:
    errors: list[FieldError] = []
    for group in CONTAINER_FIELDS:
        after, before = new.get(group) or [], old.get(group) or []
        if len(after) != len(before):
            errors.append(forbidden_field(f"spec.{group}", f"{group} may not be added or removed on resize"))
            continue
        errors += [
            forbidden_field(f"spec.{group}[{index}].name", f"{group} may not be renamed or reordered on resize")
            for index, (now, then) in enumerate(zip(after, before, strict=True))
            if now.get("name") != then.get("name")
        ]
    return errors


def _check_removed(container: JsonObject, before: JsonObject, path: str) -> list[FieldError]:
    errors: list[FieldError] = []
    for side in REQUIREMENT_FIELDS:
        kept = (container.get("resources") or {}).get(side) or {}
        if any(name not in kept for name in (before.get("resources") or {}).get(side) or {}):
            errors.append(forbidden_field(f"{path}.resources.{side}", f"resource {side} cannot be removed"))
    return errors


def _immutable_part(container: JsonObject) -> JsonObject:
    """Return the fields of a container that an in-place resize cannot change, for comparing its old and new versions.

    Empty values are dropped, so that they compare equal to unset ones.
    """
    resources = dict(container.get("resources") or {})
    for side in REQUIREMENT_FIELDS:
        resources[side] = {
            name: text for name, text in (resources.get(side) or {}).items() if name not in QOS_RESOURCES
        }
    whole = {**container, "resources": {key: value for key, value in resources.items() if value}}
    return {key: value for key, value in whole.items() if value not in (None, [], {}, "", False, 0)}


def _check_fixed(container: JsonObject, before: JsonObject, group: str) -> list[FieldError]:
    if _is_sidecar(before) or group == "containers":
        if _immutable_part(container) != _immutable_part(before):
            message = ONLY_CPU_MEMORY_MESSAGE if group == "containers" else SIDECAR_CPU_MEMORY_MESSAGE
            return [forbidden_field("spec", message)]
    elif container != before:
        return [forbidden_field("spec", INIT_IMMUTABLE_MESSAGE)]
    return []


def _is_sidecar(container: JsonObject) -> bool:
    return container.get("restartPolicy") == "Always"


def _has_pod_level_resources(spec: JsonObject) -> bool:
    own = spec.get("resources") or {}
    return any(own.get(side) for side in REQUIREMENT_FIELDS)


def _node_supports_resize(pod: JsonObject) -> bool:
    """Return whether the pod's node supports in-place resize.

    A kubelet that supports it reports `resources` in the status of running containers. If no container is running,
    return True.
    """
    for status in (pod.get("status") or {}).get("containerStatuses") or ():
        if "running" in (status.get("state") or {}):
            return status.get("resources") is not None
    return True


def validate_resize(new: JsonObject, old: JsonObject) -> list[FieldError]:
    """Validate an in-place pod resize, which may change only CPU and memory and must keep the pod's QoS class."""
    before = meta.spec(old)
    after = align_quantities(meta.spec(new), before, "core.PodSpec")
    if _has_pod_level_resources(before) or _has_pod_level_resources(after):
        return [forbidden_field("", "pods with pod-level resources cannot be resized")]
    if meta.is_mirror(old):
        return [forbidden_field("", "static pods cannot be resized")]
    if (before.get("os") or {}).get("name") == "windows":
        return [forbidden_field("", "windows pods cannot be resized")]
    errors: list[FieldError] = []
    qos = meta.status(old).get("qosClass") or qos_class(old)
    if qos_class(new) != qos:
        errors.append(invalid_value("spec", qos, "Pod QOS Class may not change as a result of resizing"))
    if not _node_supports_resize(old):
        errors.append(forbidden_field("spec", "Pod running on node without support for resize"))
    disorder = _check_order(after, before)
    if disorder:
        return errors + disorder
    for group in reversed(CONTAINER_FIELDS):
        for index, (now, then) in enumerate(zip(after.get(group) or (), before.get(group) or (), strict=True)):
            if group == "containers" or _is_sidecar(then):
                errors += _check_removed(now, then, f"spec.{group}[{index}]")
    for group in CONTAINER_FIELDS:
        for now, then in zip(after.get(group) or (), before.get(group) or (), strict=True):
            errors += _check_fixed(now, then, group)
    if not errors and _others(after) != _others(before):
        errors.append(forbidden_field("spec", ONLY_CPU_MEMORY_MESSAGE))
    return errors


def _others(spec: JsonObject) -> JsonObject:
    return {key: value for key, value in spec.items() if key not in CONTAINER_FIELDS}
