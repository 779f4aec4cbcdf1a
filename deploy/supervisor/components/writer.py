"""Writes one machine's component pods and the `coredns` Deployment to the API.

Each machine writes only its own pods. All of them write the Deployment, and agree, because they derive it from the
same stored pods.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Sequence
from typing import TYPE_CHECKING

from argosy.base import component_pods
from argosy.base.component_pods import DNS_NAME, NAMESPACE
from argosy.deploy.supervisor.components import objects
from argosy.deploy.supervisor.components.objects import ProcessHealth
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy.client import Client


async def write_components(
    client: Client, machine: str, wanted: Sequence[tuple[JsonObject, ProcessHealth]], now: str
) -> None:
    """Make the stored pods of `machine` match `wanted`, and then the DNS Deployment match all DNS pods.

    Pods without a machine are from when the cluster had one control plane, so they belong to any machine. Raises the
    first ApiError after all writes have been tried.
    """
    listed = (await client.pods.list(namespace=NAMESPACE, fields=component_pods.FIELD_SELECTOR)).items
    own = {
        meta.name(pod): pod for pod in listed if not machine or component_pods.machine_address(pod) in ("", machine)
    }
    others = [pod for pod in listed if meta.name(pod) not in own]
    writes: list[Awaitable[JsonObject | None]] = [
        _write_pod(client, own.pop(meta.name(pod), None), pod, health, now) for pod, health in wanted
    ]
    results = await asyncio.gather(
        *writes, *(_delete_pod(client, pod) for pod in own.values()), return_exceptions=True
    )
    written = [result for result in results if isinstance(result, dict)]
    failures = [result for result in results if isinstance(result, BaseException)]
    servers = [pod for pod in (*written, *others) if component_pods.is_dns_pod(pod)]
    if any(map(component_pods.is_dns_pod, written)):
        await _write_deployment(client, servers, now)
    if failures:
        raise failures[0]


async def _delete_pod(client: Client, pod: JsonObject) -> None:
    """Delete a component pod at once, unless it has been replaced. Raises ApiError."""
    await client.pods.delete(meta.name(pod), namespace=NAMESPACE, grace_period_s=0, uid=meta.uid(pod))


async def _write_pod(
    client: Client, found: JsonObject | None, wanted: JsonObject, health: ProcessHealth, now: str
) -> JsonObject:
    """Create or replace a pod if necessary, update its status, and return it. Raises ApiError."""
    if found is not None and not meta.finalizers(found) and (meta.is_deleting(found) or _is_other(found, wanted)):
        await _delete_pod(client, found)
        found = None
    pod = found or await client.pods.create(wanted)
    status = objects.build_pod_status(pod, health, now)
    return pod if status == meta.status(pod) else await client.pods.update_status({**pod, "status": status})


def _is_other(found: JsonObject, wanted: JsonObject) -> bool:
    """Return whether a stored pod stands for another process than `wanted`, or has ended and cannot be updated."""
    identity = (component_pods.process_name, component_pods.machine_address)
    return any(of(found) != of(wanted) for of in identity) or meta.status(found).get("phase") in (
        "Succeeded",
        "Failed",
    )


async def _write_deployment(client: Client, servers: Sequence[JsonObject], now: str) -> None:
    """Make the DNS Deployment count these pods, unless a user has replaced it with their own. Raises ApiError."""
    try:
        found = await client.deployments.get(DNS_NAME, namespace=NAMESPACE)
    except ApiError as error:
        if error.code != 404:
            raise
        found = await client.deployments.create(objects.build_dns_deployment())
    if not component_pods.is_dns_deployment(found):
        return
    if meta.spec(found)["replicas"] != len(servers):
        found = await client.deployments.update({**found, "spec": {**found["spec"], "replicas": len(servers)}})
    status = objects.build_deployment_status(found, servers, now)
    if status != meta.status(found):
        await client.deployments.update_status({**found, "status": status})
