"""Pure ResourceQuota rules: what an object uses, which quotas cover it, and whether they are exceeded.

The API server's admission and the quota controller share them. They follow k8s.io/kubernetes
`pkg/quota/v1/evaluator/core` and k8s.io/apiserver `pkg/quota/v1`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from argosy.objects import meta, quantity, storage
from argosy.objects.pod_peak import pod_peak, says_for_itself
from argosy.objects.pod_qos import BEST_EFFORT, qos_class
from argosy.objects.quantity import NANO, Quantity
from argosy.objects.times import parse_rfc3339
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import quota_usage
from argosy.scheduling.resources import is_infeasible

Usage = dict[str, Quantity]
"""Amounts keyed by quota resource name, such as `pods`, `requests.cpu` or `count/deployments.apps`."""

ZERO: Final = Quantity(0)
ONE: Final = Quantity(NANO)
COUNTED_BY_NAME: Final = ("configmaps", "replicationcontrollers", "resourcequotas", "secrets")
"""The core resources that are only counted, under their plain name as well as `count/…`."""
MUST_BE_SAID: Final = ("cpu", "limits.cpu", "limits.memory", "memory", "requests.cpu", "requests.memory")
"""The resources that every container must specify if a quota limits them."""
STORAGE_CLASS: Final = ".storageclass.storage.k8s.io/"
CLASS_ANNOTATION: Final = "volume.beta.kubernetes.io/storage-class"
DEVICE_CLAIMS: Final = ("resource.k8s.io", "resourceclaims")
_PLAIN: Final = ("cpu", "memory", "ephemeral-storage")
_HUGE_PAGES: Final = "hugepages-"


def count_name(group: str, plural: str) -> str:
    """Return the name of a resource's object count quota, `count/RESOURCE.GROUP`."""
    return f"count/{plural}.{group}" if group else f"count/{plural}"


def usage_of(
    group: str, plural: str, obj: JsonObject, now_s: float, lookups: quota_usage.Lookups = quota_usage.NOTHING_KNOWN
) -> Usage:
    """Return an object's full quota usage, regardless of which quotas exist."""
    usage: Usage = {count_name(group, plural): ONE}
    if (group, plural) == DEVICE_CLAIMS:
        return usage | {name: Quantity(count * NANO) for name, count in quota_usage.usage_of(obj, lookups).items()}
    if group:
        return usage
    if plural == "pods":
        return usage | (_pod(obj) if counts(obj, now_s) else {})
    if plural == "services":
        return usage | _service(obj)
    if plural == "persistentvolumeclaims":
        return usage | _claim(obj)
    if plural in COUNTED_BY_NAME:
        usage[plural] = ONE
    return usage


def counts(pod: JsonObject, now_s: float) -> bool:
    """Return whether a pod uses quota: it has not finished and is not past its deletion grace period."""
    if meta.status(pod).get("phase") in ("Succeeded", "Failed"):
        return False
    metadata = meta.metadata(pod)
    deleted, grace_s = metadata.get("deletionTimestamp"), metadata.get("deletionGracePeriodSeconds")
    if not deleted or grace_s is None:
        return True
    try:
        return parse_rfc3339(str(deleted)) >= now_s
    except ValueError:
        return True


def is_tracked(name: str, group: str, plural: str) -> bool:
    """Return whether objects of a resource contribute to the quota entry `name`."""
    if name == count_name(group, plural):
        return True
    if group:
        return (group, plural) == DEVICE_CLAIMS and quota_usage.is_tracked(name)
    if plural == "pods":
        return name == "pods" or name in _PLAIN or _is_request(name)
    if plural == "services":
        return name in ("services", "services.nodeports", "services.loadbalancers")
    if plural == "persistentvolumeclaims":
        return name in ("persistentvolumeclaims", "requests.storage") or STORAGE_CLASS in name
    return plural in COUNTED_BY_NAME and name == plural


def _is_request(name: str) -> bool:
    side, dot, rest = name.partition(".")
    if name.startswith(_HUGE_PAGES):
        return True
    if not dot or side not in ("requests", "limits") or STORAGE_CLASS in name:
        return False
    extended = side == "requests" and ("/" in rest or rest.startswith(_HUGE_PAGES))
    return rest in _PLAIN or extended


# Pods


def pod_total(pod: JsonObject, side: str) -> Usage:
    """Return a pod's peak `requests` or `limits`."""
    return pod_peak(pod, side, _amounts)


def _amounts(listed: Mapping[str, object]) -> Usage:
    return {name: _parse(text) for name, text in listed.items()}


def _parse(text: object) -> Quantity:
    try:
        return quantity.parse(text)
    except quantity.QuantityError:
        return ZERO


def _pod(pod: JsonObject) -> Usage:
    counted = _with_granted(pod)
    return {"pods": ONE, **_quota_names(pod_total(counted, "requests"), pod_total(counted, "limits"))}


def _with_granted(pod: JsonObject) -> JsonObject:
    """Return the pod with the maximum of its desired, allocated and actual resources, for resizes (KEP-1287)."""
    spec, status, infeasible = meta.spec(pod), meta.status(pod), is_infeasible(pod)
    changed: JsonObject = {}
    for group, field in (("containers", "containerStatuses"), ("initContainers", "initContainerStatuses")):
        statuses = {item["name"]: item for item in status.get(field) or () if item.get("resources") is not None}
        containers = spec.get(group) or []
        if statuses and containers:
            changed[group] = [_most(item, statuses.get(item["name"]), infeasible) for item in containers]
    return {**pod, "spec": {**spec, **changed}} if changed else pod


def _most(container: JsonObject, status: JsonObject | None, infeasible: bool) -> JsonObject:
    if status is None:
        return container
    asked: JsonObject = container.get("resources") or {}
    result: JsonObject = {}
    for side, further in (("requests", status.get("allocatedResources")), ("limits", None)):
        total: dict[str, object] = {} if infeasible else dict(asked.get(side) or {})
        for listed in ((status["resources"] or {}).get(side), further):
            for name, text in (listed or {}).items():
                if name not in total or _parse(total[name]) < _parse(text):
                    total[name] = text
        result[side] = total
    return {**container, "resources": {**asked, **result}}


def _quota_names(requests: Usage, limits: Usage) -> Usage:
    """Convert requests and limits into usage keyed by quota resource names."""
    usage: Usage = {}
    for name, value in requests.items():
        if name in _PLAIN or name.startswith(_HUGE_PAGES):
            usage[name] = value
        if name in _PLAIN or name.startswith(_HUGE_PAGES) or "/" in name:
            usage[f"requests.{name}"] = value
    usage.update({f"limits.{name}": value for name, value in limits.items() if name in _PLAIN})
    return usage


def unsaid(pod: JsonObject, names: Iterable[str]) -> str:
    """Return a `must specify …` message if containers omit resources that a quota limits, or an empty string.

    A pod with pod-level resources is exempt.
    """
    if says_for_itself(pod, "requests", "limits"):
        return ""
    wanted = sorted(set(names) & set(MUST_BE_SAID))
    spec = meta.spec(pod)
    missing: dict[str, list[str]] = {}
    for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
        sides = container.get("resources") or {}
        amounts = _quota_names(_amounts(sides.get("requests") or {}), _amounts(sides.get("limits") or {}))
        for name in wanted:
            if name not in amounts:
                missing.setdefault(name, []).append(str(container.get("name")))
    if not missing:
        return ""
    return "must specify " + "; ".join(
        f"{name} for: {','.join(sorted(set(found)))}" for name, found in missing.items()
    )


# Services and PVCs


def _service(service: JsonObject) -> Usage:
    spec = meta.spec(service)
    usage: Usage = {"services": ONE, "services.nodeports": ZERO, "services.loadbalancers": ZERO}
    ports = spec.get("ports") or []
    number = 0
    if spec.get("type") == "NodePort":
        number = len(ports)
    elif spec.get("type") == "LoadBalancer":
        usage["services.loadbalancers"] = ONE
        without = spec.get("allocateLoadBalancerNodePorts") is False
        number = sum(1 for port in ports if port.get("nodePort")) if without else len(ports)
    usage["services.nodeports"] = Quantity(number * NANO)
    return usage


def _claim(claim: JsonObject) -> Usage:
    spec = meta.spec(claim)
    asked = ((spec.get("resources") or {}).get("requests") or {}).get("storage")
    size = ZERO if asked is None else max(_parse(asked), _allocated(claim))
    usage: Usage = {"persistentvolumeclaims": ONE, "requests.storage": size}
    storage_class = meta.annotations(claim).get(CLASS_ANNOTATION) or spec.get("storageClassName")
    if storage_class:
        usage[f"{storage_class}{STORAGE_CLASS}persistentvolumeclaims"] = ONE
        usage[f"{storage_class}{STORAGE_CLASS}requests.storage"] = size
    return usage


def _allocated(claim: JsonObject) -> Quantity:
    """Return the size allocated for a PVC's expansion, which can exceed its current request."""
    return _parse(storage.allocated_size(claim) or "0")


# Quotas


def moves(kind: str, old: JsonObject, new: JsonObject) -> bool:
    """Return whether an update changes the quota scopes of a pod or PVC, or a PVC's allocated size."""
    if kind == "Pod":
        return _has_deadline(old) != _has_deadline(new)
    if kind == "PersistentVolumeClaim":
        return storage.attributes_classes(old) != storage.attributes_classes(new) or _allocated(old) != _allocated(
            new
        )
    return False


def covers(quota: JsonObject, group: str, plural: str, obj: JsonObject) -> bool:
    """Return whether an object matches a quota's scopes. Only pods and PVCs can match a scope."""
    spec = meta.spec(quota)
    wanted = [{"scopeName": scope, "operator": "Exists"} for scope in spec.get("scopes") or ()]
    wanted += (spec.get("scopeSelector") or {}).get("matchExpressions") or ()
    if not wanted:
        return True
    if group or plural not in ("pods", "persistentvolumeclaims"):
        return False
    in_scope = _in_scope if plural == "pods" else _claim_in_scope
    return all(in_scope(each, obj) for each in wanted)


def _claim_in_scope(wanted: JsonObject, claim: JsonObject) -> bool:
    if wanted.get("scopeName") != "VolumeAttributesClass":
        return False
    return any(_selects(wanted, name) for name in storage.attributes_classes(claim) or ("",))


def _has_deadline(pod: JsonObject) -> bool:
    return meta.spec(pod).get("activeDeadlineSeconds") is not None


def _in_scope(wanted: JsonObject, pod: JsonObject) -> bool:
    scope, spec = wanted.get("scopeName"), meta.spec(pod)
    if scope == "Terminating":
        return _has_deadline(pod)
    if scope == "NotTerminating":
        return not _has_deadline(pod)
    if scope == "BestEffort":
        return qos_class(pod) == BEST_EFFORT
    if scope == "NotBestEffort":
        return qos_class(pod) != BEST_EFFORT
    if scope == "CrossNamespacePodAffinity":
        return _reaches_other_namespaces(spec)
    if scope != "PriorityClass":
        return False
    return _selects(wanted, spec.get("priorityClassName") or "")


def _selects(wanted: JsonObject, name: str) -> bool:
    """Return whether a scope selector matches a class name. An empty name means no class."""
    operator, values = wanted.get("operator"), wanted.get("values") or ()
    if operator == "Exists":
        return bool(name)
    if operator == "DoesNotExist":
        return not name
    if operator == "In":
        return bool(name) and name in values
    return name not in values


def _reaches_other_namespaces(spec: JsonObject) -> bool:
    affinity = spec.get("affinity") or {}
    for kind in ("podAffinity", "podAntiAffinity"):
        rules = affinity.get(kind) or {}
        terms = list(rules.get("requiredDuringSchedulingIgnoredDuringExecution") or ())
        weighted = rules.get("preferredDuringSchedulingIgnoredDuringExecution") or ()
        terms += [each.get("podAffinityTerm") or {} for each in weighted]
        if any(term.get("namespaces") or term.get("namespaceSelector") is not None for term in terms):
            return True
    return False


def hard_of(quota: JsonObject) -> Usage:
    """Return the limits in a quota's status. A new quota has none until the controller has synced it."""
    return _amounts(meta.status(quota).get("hard") or {})


def used_of(quota: JsonObject) -> Usage:
    return _amounts(meta.status(quota).get("used") or {})


def lowers(quota: JsonObject, used: Mapping[str, str]) -> bool:
    """Return whether any amount in `used` is lower than in the quota's status."""
    before = used_of(quota)
    return any(name in before and _parse(text) < before[name] for name, text in used.items())


def charge(quota: JsonObject, delta: Usage) -> tuple[Usage, dict[str, tuple[Quantity, Quantity, Quantity]]]:
    """Add `delta` to a quota's usage. Return the new usage, and (requested, used, limit) for each exceeded name."""
    hard, used = hard_of(quota), used_of(quota)
    exceeded: dict[str, tuple[Quantity, Quantity, Quantity]] = {}
    new = dict(used)
    for name, amount in delta.items():
        if name not in hard or amount.nano <= 0:
            continue
        before = used.get(name, ZERO)
        new[name] = before + amount
        if hard[name] < new[name]:
            exceeded[name] = (amount, before, hard[name])
    return new, exceeded


def format_amounts(amounts: Mapping[str, Quantity]) -> str:
    """Format amounts for a message, as in `cpu=1,memory=2Gi`."""
    return ",".join(f"{name}={amounts[name]}" for name in sorted(amounts))


def total(usages: Iterable[Usage], names: Iterable[str]) -> dict[str, str]:
    """Sum the objects' usage into `status.used` for the given resource names."""
    result = dict.fromkeys(names, ZERO)
    for usage in usages:
        for name in result:
            if name in usage:
                result[name] = result[name] + usage[name]
    return {name: str(value) for name, value in result.items()}
