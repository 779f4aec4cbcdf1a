"""Removes all from a kept cluster that it did not have when it started, and proves that the rest is unchanged.

`--reuse` installs the application again instead of upgrading it. An upgrade would keep the data, the migrations and
the Secrets of the earlier version, and would not run the hooks of an installation, so its verdict could differ.
"""

import asyncio
import contextlib
import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from argosy._faults.check.temporary.stand_ins.inventory import BUILTIN_GROUPS
from argosy._faults.engine.interrupt import Interrupted
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.storage import SHARED_VOLUMES_DIR
from argosy._kube.objects.types import JsonObject
from argosy._sdk import discovery
from argosy._sdk.client import Client

TIMEOUT_S: Final = 60.0
SETTLING_S: Final = 3.0
"""How long the controllers get to take back what the application's objects have added to the cluster's own."""
POLL_S: Final = 0.3
MAX_REQUESTS: Final = 8
MAX_NAMED: Final = 3
_GATES: Final = ("admissionregistration.k8s.io", "apiregistration.k8s.io")
"""The groups whose objects could refuse the deletion of others once their pods are gone."""
_DERIVED: Final = ("Event", "IPAddress")
_RESTLESS: Final = ("Lease", "Endpoints", "EndpointSlice", "Pod")
"""The kinds of which the cluster's own objects change by themselves."""
_PROVISIONED: Final = "pv.kubernetes.io/provisioned-by"


class Unfit(Exception):
    """A kept cluster could give another verdict than a new one. The message says why."""


class _Found(NamedTuple):
    resource: discovery.ApiResource
    obj: JsonObject

    @property
    def key(self) -> str:
        kind = ".".join(filter(None, [self.resource.kind.lower(), self.resource.group]))
        namespace = meta.namespace(self.obj)
        return f"{kind}/{meta.name(self.obj)}" + (f" in {namespace}" if namespace else "")


async def take_stock(client: Client) -> dict[str, str]:
    """Return the digest of each object of a cluster that has just started. Raises ApiError."""
    found = await _list_objects(client, await _list_resources(client))
    return {each.key: _digest(each) for each in found if not _is_managed(each)}


async def clear(client: Client, stock: Mapping[str, str], is_stopped: Callable[[], bool]) -> None:
    """Take a cluster back to what `take_stock` has found. Raises Unfit, Interrupted or ApiError."""
    now, resources = asyncio.get_running_loop().time, await _list_resources(client)
    deadline_s, is_empty, busy = now() + TIMEOUT_S, False, resources
    while True:
        found = [each for each in await _list_objects(client, busy) if not _is_managed(each)]
        if added := [each for each in found if each.key not in stock]:
            if using := [each.key for each in added if writes_to_nodes(each.obj)]:
                raise Unfit(f"{using[0]} may have left files or settings on the nodes")
            await _delete(client, [each for each in added if each.resource.group in _GATES] or added)
            problem, busy = f"{_name(added)} could not be removed", list(dict.fromkeys(one.resource for one in added))
        elif busy is not resources:  # Only a look at all kinds shows that nothing has come meanwhile.
            busy = resources
            continue
        elif (change := _find_change(found, stock)) is None:
            break
        else:
            problem, deadline_s, is_empty = change, deadline_s if is_empty else now() + SETTLING_S, True
        if is_stopped():
            raise Interrupted
        if now() > deadline_s:
            raise Unfit(problem)
        await asyncio.sleep(POLL_S)
    for namespace in (meta.name(each.obj) for each in found if each.resource.kind == "Namespace"):
        await client.resource("", "v1", "events").delete_collection(namespace=namespace)


def writes_to_nodes(value: Any) -> bool:
    """Return whether an object, however deep it nests a pod, can leave something on a node that outlasts it."""
    if isinstance(value, list):
        return any(map(writes_to_nodes, value))
    if not isinstance(value, dict) or "openAPIV3Schema" in value:
        return False
    paths = (each.get("path") for key in ("hostPath", "local") if isinstance(each := value.get(key), dict))
    if any(each and not str(each).startswith(f"{SHARED_VOLUMES_DIR}/") for each in paths):
        return True
    return value.get("privileged") is True or writes_to_nodes(list(value.values()))


async def _list_resources(client: Client) -> list[discovery.ApiResource]:
    client.reports_warnings = False  # Some kinds are deprecated, which is nothing that the user has asked for.
    found = (await discovery.discover(client)).resources
    return [each for each in found if {"list", "delete"} <= each.verbs and each.kind not in _DERIVED]


async def _list_objects(client: Client, resources: Sequence[discovery.ApiResource]) -> list[_Found]:
    seats = asyncio.Semaphore(MAX_REQUESTS)

    async def list_one(resource: discovery.ApiResource) -> list[_Found]:
        try:
            async with seats:
                listed = await client.resource(resource.group, resource.version, resource.plural).list(namespace="")
        except ApiError as error:
            # The kind has gone with its CRD or APIService. One that is only unavailable still has that object.
            if error.code != 404 and resource.group in BUILTIN_GROUPS:
                raise
            return []
        return [_Found(resource, each) for each in listed.items]

    return [each for own in await asyncio.gather(*map(list_one, resources)) for each in own]


def _is_managed(found: _Found) -> bool:
    """Return whether the cluster's own components make and remove an object as they need it."""
    kind, obj = found.resource.kind, found.obj
    if kind == "PersistentVolume":  # The provisioner deletes its data too, and no new claim gets it.
        return (
            _PROVISIONED in meta.annotations(obj) and meta.spec(obj).get("persistentVolumeReclaimPolicy") == "Delete"
        )
    is_mirror = kind == "Pod" and "kubernetes.io/config.mirror" in meta.annotations(obj)
    return is_mirror or (kind == "Lease" and meta.namespace(obj) in ("kube-system", "kube-node-lease"))


async def _delete(client: Client, doomed: Sequence[_Found]) -> None:
    seats = asyncio.Semaphore(MAX_REQUESTS)

    async def delete(found: _Found) -> None:
        own, obj = found.resource, found.obj
        resource = client.resource(own.group, own.version, own.plural)
        name, namespace = meta.name(obj), meta.namespace(obj)
        # What has failed is still there in the next round.
        with contextlib.suppress(ApiError):
            async with seats:
                if own.kind == "Pod" and obj["metadata"].get("deletionGracePeriodSeconds", 2) > 1:
                    # With no grace period at all, the pod would vanish while its containers still run.
                    await resource.delete(name, namespace=namespace, grace_period_s=1)
                elif not meta.is_deleting(obj):
                    await resource.delete(name, namespace=namespace, propagation="Background")
                elif own.group not in BUILTIN_GROUPS and obj["metadata"].get("finalizers"):
                    # Its operator is being removed too.
                    await resource.patch(name, {"metadata": {"finalizers": None}}, namespace=namespace)

    # A controller that is still there would replace the pods.
    await asyncio.gather(*(delete(each) for each in doomed if each.resource.kind != "Pod"))
    await asyncio.gather(*(delete(each) for each in doomed if each.resource.kind == "Pod"))


def _find_change(found: Sequence[_Found], stock: Mapping[str, str]) -> str | None:
    nodes = (each for each in found if each.resource.kind == "Node")
    if unready := [each for each in nodes if not conditions.is_true(each.obj, "Ready")]:
        return f"{_name(unready)} is not ready"
    if changed := [each for each in found if _digest(each) != stock[each.key]]:
        return f"its own {_name(changed)} has changed"
    missing = sorted(stock.keys() - {each.key for each in found})
    return f"its own {missing[0]} is gone" if missing else None


def _digest(found: _Found) -> str:
    obj, kind = found.obj, found.resource.kind
    content = {key: each for key, each in obj.items() if key not in ("metadata", "status", "apiVersion", "kind")}
    content |= {"labels": meta.labels(obj), "annotations": meta.annotations(obj)}
    if kind == "Node":  # The controllers' taints follow its conditions.
        taints = [each for each in meta.spec(obj).get("taints") or () if "node.kubernetes.io/" not in each["key"]]
        content = {"labels": meta.labels(obj), "taints": taints, "is_cordoned": meta.spec(obj).get("unschedulable")}
    text = json.dumps(None if kind in _RESTLESS else content, sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()


def _name(found: Sequence[_Found]) -> str:
    more = f" and {len(found) - MAX_NAMED} more" if len(found) > MAX_NAMED else ""
    return ", ".join(each.key for each in found[:MAX_NAMED]) + more
