"""Explains why a ResourceClaim gets no devices, and which claims keep a pod from being scheduled.

The scheduler reports only how many nodes had no devices, so this module reruns its allocator, request by request.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling import resources
from argosy.scheduling.devices import allocation, allocator, claims, extended, requests
from argosy.scheduling.devices.pools import DeviceId, Pool, Pools, device_id
from argosy.scheduling.devices.usage import Usage
from argosy.why.explanation import Finding, Reason
from argosy.why.rules.phrases import Verdict, about, anew, count, hint, last_message, listed, subject
from argosy.why.snapshot import Snapshot

KIND: Final = "ResourceClaim"
MAX_STEPS: Final = 20_000
OVERLAPPED: Final = "overlapped by partitions in use"
FREE: Final = "free"


def _evaluate(text: str, driver: str, offer: JsonObject) -> bool | str:
    """Evaluate a CEL device selector. Raises ImportError if only the client is installed."""
    from argosy.cel import devices

    return devices.selects(text, driver, offer)


def of_pod(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    """Return the ResourceClaim problems of an unscheduled pod."""
    space, found = meta.namespace(pod), list[Finding]()
    for entry in claims.entries(pod):
        claim = snapshot.get(KIND, space, entry.claim or "")
        if entry.claim is None:
            found += _not_made(snapshot, pod, entry)
        elif claim is not None and meta.is_deleting(claim):
            next_step = "recreate the ResourceClaim once its other pods are gone", about(snapshot, "describe", claim)
            cause = f"its ResourceClaim {entry.claim} is being deleted"
            found.append(Finding(Reason.MISSING, subject(pod), cause, (), *next_step))
        elif claim is not None:
            found += judge(snapshot, claim).findings
        elif snapshot.lacks(KIND, space, entry.claim):
            found.append(_absent(snapshot, pod, KIND, entry.claim))
    asked = [name for name in resources.pod_requests(pod) if "/" in name and not snapshot.most_allocatable.get(name)]
    classes = extended.resources_of(snapshot.all("DeviceClass")) if asked else {}
    if own := {name: classes[name] for name in asked if name in classes}:
        found += _unallocated(snapshot, extended.claim_for(pod, own)[0], pod)
    return found


def _absent(snapshot: Snapshot, obj: JsonObject, kind: str, name: str) -> Finding:
    space = "" if kind == "DeviceClass" else meta.namespace(obj)
    evidence = (hint(name, snapshot.names(kind, space)),)
    next_step = "create it, or fix the name", snapshot.kubectl(space, "get", kind.lower())
    return Finding(Reason.MISSING, subject(obj), f"its {kind} {name} does not exist", evidence, *next_step)


def _not_made(snapshot: Snapshot, pod: JsonObject, entry: claims.Entry) -> Iterator[Finding]:
    if snapshot.lacks("ResourceClaimTemplate", meta.namespace(pod), entry.template):
        yield _absent(snapshot, pod, "ResourceClaimTemplate", entry.template)
    elif said := last_message(snapshot, pod, "FailedResourceClaimCreation"):
        reason = Reason.QUOTA if "quota" in said else Reason.REFUSED
        next_step = "fix the error above", about(snapshot, "describe", pod)
        yield Finding(reason, subject(pod), f"its ResourceClaim {entry.name} cannot be created", (said,), *next_step)


def judge(snapshot: Snapshot, claim: JsonObject) -> Verdict:
    if claims.allocation(claim) is None:
        found = _unallocated(snapshot, claim, claim)
        return Verdict("pending", found) if found else Verdict("pending until a pod that uses it is scheduled")
    results = claims.results(claims.allocation(claim))
    summary = f"it has {listed('/'.join(device_id(result)) for result in results) or 'no devices'}"
    if awaited := allocation.awaited_conditions(claim):
        drivers = listed(dict.fromkeys(result["driver"] for result in results if result.get("bindingConditions")))
        evidence = (allocation.binding_failure(claim), f"{drivers} has not reported {listed(awaited)}")
        next_step = "if this persists, check that driver", about(snapshot, "describe", claim)
        cause = "its devices are not attached yet"
        return Verdict(summary, [Finding(Reason.UNSCHEDULABLE, subject(claim), cause, evidence, *next_step)])
    return Verdict(summary)


def _inventory(snapshot: Snapshot) -> tuple[list[Sequence[Pool]], requests.Cluster]:
    """Return the device pools that each node can use, and what is allocated already."""
    pools, usage = Pools(), Usage()
    for each in snapshot.all("ResourceSlice"):
        pools.put(each)
    for each in snapshot.all(KIND):
        usage.put(meta.key(each), claims.results(claims.allocation(each)))
    cluster = requests.Cluster(lambda name: snapshot.get("DeviceClass", "", name), usage, _evaluate)
    return [pools.of_node(meta.name(node), meta.labels(node)) for node in snapshot.all("Node")], cluster


def _unallocated(snapshot: Snapshot, claim: JsonObject, owner: JsonObject) -> list[Finding]:
    """Explain why no node has devices for the claim, if that is so. `owner` is the finding's subject."""
    options = [option for request in requests.requests_of(claim) for option in request]
    for name in dict.fromkeys(option.class_name for option in options):
        if snapshot.lacks("DeviceClass", "", name):
            return [_absent(snapshot, owner, "DeviceClass", name)]
    known = [snapshot.knows(kind) for kind in ("DeviceClass", "ResourceSlice", KIND, "Node")]
    if not all(known):
        return []
    views, cluster = snapshot.cached(("devices",), lambda: _inventory(snapshot))
    try:
        # Try every node, because an error on any node makes scheduling fail.
        fits = snapshot.cached(
            ("devices fit", repr(meta.spec(claim))),
            lambda: sum(allocator.allocate([claim], view, cluster, MAX_STEPS) is not None for view in views),
        )
        if not views or fits:
            return []
    except requests.AllocationError as error:
        next_step = anew(snapshot, owner, "fix the error above")
        return [Finding(Reason.UNSCHEDULABLE, subject(owner), "it cannot be allocated", (str(error),), *next_step)]
    except (allocator.TooManySteps, ImportError):
        return []
    advice = "request fewer devices, or free some; list the devices and the claims that hold them"
    command = snapshot.kubectl("", "get", "resourceslices,resourceclaims", "-A")
    evidence = snapshot.cached(
        ("device evidence", repr(meta.spec(claim))), lambda: tuple(_evidence(claim, options, views, cluster))
    )
    cause = "no node has the devices that it requests"
    return [Finding(Reason.UNSCHEDULABLE, subject(owner), cause, evidence, advice, command)]


def _evidence(
    claim: JsonObject, options: Sequence[requests.Option], views: Sequence[Sequence[Pool]], cluster: requests.Cluster
) -> Iterator[str]:
    if not any(views):
        yield "no ResourceSlice publishes a device for any node: is the driver running?"
        return
    for pool in {pool.id: pool for view in views for pool in view if pool.state}.values():
        yield f"the pool {'/'.join(pool.id)} is {pool.state}: {pool.detail}"
    for option in options:
        states, most = dict[DeviceId, str](), 0
        for view in views:
            own = {
                each.device.id: _state(each, option, cluster.usage)
                for each in requests.candidates(claim, option, view, cluster)
            }
            states |= own
            most = max(most, sum(state == FREE for state in own.values()))
        counted = ", ".join(f"{number} {state}" for state, number in Counter(states.values()).most_common())
        wanted = "all" if option.wants_all else option.spec.get("count") or 1
        line = f"request {option.name} needs {wanted} of class {option.class_name}; "
        line += f"of {count(len(states), 'device')}: {counted}" if states else "there are no devices"
        yield line + (f"; at most {most} on one node" if most else "")
    for constraint in requests.wishes(claim).get("constraints") or ():
        same, distinct = constraint.get("matchAttribute"), constraint.get("distinctAttribute")
        yield f"its devices must have {'the same' if same else 'distinct values of'} {same or distinct}"


def _state(candidate: requests.Candidate, option: requests.Option, usage: Usage) -> str:
    device = candidate.device
    if candidate.obstacle == requests.TAINTED:
        return f"tainted {(requests.untolerated(device, option) or {}).get('key')}"
    if candidate.obstacle or not device.consumes or usage.is_used(device.id):
        return candidate.obstacle or FREE
    left = usage.counters_left(candidate.pool)
    return FREE if all(amount <= left[key] for key, amount in device.consumes.items()) else OVERLAPPED
