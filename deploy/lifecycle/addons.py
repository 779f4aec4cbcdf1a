"""Implements `argosy addons`: adds and removes the add-ons of `argosy.deploy.spec.addon_list` in a running cluster.

Objects are created before the processes that need them. On removal, the processes stop first, or they would recreate
their objects. Anything that users created or changed is kept and reported, including a CRD that still has objects.
"""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Final

from argosy.base.errors import UserError
from argosy.base.places import which
from argosy.client import Client
from argosy.control_plane.ingress import nginx_modules, nginx_versions
from argosy.deploy.images import local_registry
from argosy.deploy.lifecycle import bring_up, control_socket, gateway_api, launch, registry_hosting
from argosy.deploy.lifecycle.crash_safety import unfinished
from argosy.deploy.lifecycle.host_access import published_ports
from argosy.deploy.linux import netns, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.network.network import topology_of
from argosy.deploy.spec.addon_list import ALL, GATEWAY, INGRESS, LOAD_BALANCER, METRICS, REGISTRY, Addon, Reference
from argosy.deploy.spec.addon_objects import is_own
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.objects import conditions, load_balancer, meta
from argosy.objects.errors import ApiError

READY_S: Final = 60.0
KINDS: Final = ("apiextensions.k8s.io", "v1", "customresourcedefinitions")


class AddonError(UserError):
    """An add-on is unsupported here or failed to start. The message says why."""


def check(addon: Addon, config: ClusterConfig) -> None:
    """Raise AddonError if this cluster cannot run the add-on."""
    there = f"add-on {addon.name}: cluster {config.name!r}"
    if config.api_only:
        raise AddonError(f"{there} is API-only (`up --api-only`), so it cannot run add-ons")
    if not config.has_control_plane:
        raise AddonError(f"{there} has its control plane on another machine; run the command there")
    if addon.needs_lan and not config.is_on_lan:
        raise AddonError(f"{there} spans several machines, where you must run your own instead")
    if addon.program and shutil.which(addon.program) is None:
        raise AddonError(f"add-on {addon.name}: {addon.program} is not installed; run `argosy setup` to install it")
    if addon.program == "nginx" and (why := nginx_versions.too_old(nginx_modules.version())):
        raise AddonError(f"add-on {addon.name}: {why}; install a newer nginx")


def add(layout: Layout, wanted: Sequence[Addon], change: unfinished.Change) -> ClusterConfig:
    """Add or repair add-ons, and return the configuration once they work.

    Raises AddonError, ConfigError, ControlError, NotUp or LaunchError.
    """
    config = before = _running(layout)
    for item in wanted:
        check(item, before)
        if not item.switch.is_on(config):
            config = item.switch.turned(config, on=True)
    config = published_ports.with_ingress_port(config)
    if config != before:
        published_ports.check_change(before, config)
    for item in wanted:
        change.begin("addons add", item.name)
    asyncio.run(_make_objects(layout, config))
    launch.reload(config, layout)
    asyncio.run(_await_kinds(layout, config, [kind for item in wanted for kind in item.kinds]))
    launch.await_well(layout)
    if REGISTRY in wanted:
        local_registry.await_answer(layout, config)
    if METRICS in wanted:
        asyncio.run(_await_metrics(layout, config))
    if GATEWAY in wanted:
        asyncio.run(_await_gateways(layout, config))
    topology = topology_of(layout, config)
    for item in wanted:
        for group in topology.control if item.port else ():
            answers = partial(netns.accepts, group.namespace, group.ip, item.port)
            if not wait_until(answers, time_limits.step_s(READY_S), launch.FRUGAL_POLL_S):
                logs = f"`argosy logs {item.name}-1{which(layout.name)}`"
                raise AddonError(f"add-on {item.name} does not respond; see {logs} for the reason")
    return config


def remove(layout: Layout, unwanted: Sequence[Addon], change: unfinished.Change) -> list[str]:
    """Remove add-ons, and describe the user data that is kept. Raises ConfigError, ControlError or NotUp."""
    config = before = _running(layout)
    # An add-on that was half added or half removed is off in the configuration, but may still have objects.
    begun = {record.subject for record in unfinished.left(layout, unfinished.ADDONS)}
    gone = [item for item in unwanted if item.is_added(before) or item.name in begun]
    for item in gone:
        change.begin("addons remove", item.name)
        before = before if item.switch.is_on(before) else item.switch.turned(before, on=True)
        config = item.switch.turned(config, on=False)
    if not gone:
        return []
    launch.reload(published_ports.with_ingress_port(config), layout)
    return asyncio.run(_clear(layout, before, gone))


def _running(layout: Layout) -> ClusterConfig:
    """Return the configuration of a running cluster. Raises ConfigError or NotRunning."""
    config = launch.current(layout)
    control_socket.call(layout, "ping", timeout_s=time_limits.step_s(5.0))
    return config


async def _make_objects(layout: Layout, config: ClusterConfig) -> None:
    """Create the add-ons' objects before their processes start. Raises NotUp."""
    async with bring_up.client(layout, config) as api:
        await bring_up.ensure_objects(api, layout, config)


async def _await_kinds(layout: Layout, config: ClusterConfig, kinds: Sequence[str]) -> None:
    """Wait until these CRDs are established. Raises NotUp."""
    async with bring_up.client(layout, config) as api:
        for kind in kinds:
            await bring_up.until(partial(_is_served, api, kind), f"{kind} are not served", READY_S)


async def _await_metrics(layout: Layout, config: ClusterConfig) -> None:
    """Wait until the metrics API responds. Values need two more samples. Raises NotUp."""
    async with bring_up.client(layout, config) as api:
        await bring_up.until(
            api.resource("metrics.k8s.io", "v1beta1", "nodes").list, "metrics are not served", READY_S
        )


async def _await_gateways(layout: Layout, config: ClusterConfig) -> None:
    """Connect to the API and wait until Gateways are served. Raises NotUp."""
    async with bring_up.client(layout, config) as api:
        await await_gateway_class(api, layout)


async def await_gateway_class(api: Client, layout: Layout) -> None:
    """Wait until the controller has processed the GatewayClass. Raises NotUp."""
    logs = f"`argosy logs ingress-1{which(layout.name)}`"
    await bring_up.until(partial(gateway_api.is_served, api), f"Gateways are not served: see {logs}", READY_S)


async def _is_served(api: Client, kind: str) -> bool | None:
    return conditions.is_true(await api.customresourcedefinitions.get(kind), "Established") or None


# ---- what is left when one goes


async def _clear(layout: Layout, before: ClusterConfig, gone: Sequence[Addon]) -> list[str]:
    """Clean up after removed add-ons, which `before` still has, and describe what is kept. Raises NotUp."""
    stays: list[str] = []
    kept = [item for item in ALL if item.is_added(before) and item not in gone]
    shared = {reference for item in kept for reference in item.objects}
    async with bring_up.client(layout, before) as api:
        for item in gone:
            if item == GATEWAY:
                await bring_up.until(
                    partial(gateway_api.withdraw, api), "Gateways still have their addresses", READY_S
                )
            for reference in (each for each in item.objects if each not in shared):
                await bring_up.until(partial(_delete, api, reference), f"{reference[3]} is not deleted", READY_S)
            for kind in item.kinds:
                attempt = partial(_delete_kind, api, kind, item.finalizers)
                stays.append(await bring_up.until(attempt, f"{kind} are not deleted", READY_S))
            if item.program == "nginx" and all(other.program != "nginx" for other in kept):
                for number in range(1, before.apiservers + 1):
                    shutil.rmtree(layout.ingress(number), ignore_errors=True)
            if item == INGRESS:
                own = [ip for group in topology_of(layout, before).control for ip in group.ips]
                attempt = partial(_forget_addresses, api, own)
                stays.append(await bring_up.until(attempt, "Ingresses still have their addresses", READY_S))
            if item == LOAD_BALANCER:
                await bring_up.until(partial(_has_no_balancers, api), "Services still have their addresses", READY_S)
            if item == REGISTRY:
                other = registry_hosting.host(layout, REGISTRY.switch.turned(before, on=False))
                await bring_up.until(
                    partial(registry_hosting.announce, api, other), "the registry's ConfigMap is not updated", READY_S
                )
                stays.append(_pushed(layout))
    return [item for item in stays if item]


async def _has_no_balancers(api: Client) -> bool | None:
    """Return True once the controller has released all Services for a cloud's to take over. Raises ApiError."""
    services = (await api.services.list()).items
    held = (load_balancer.FINALIZER in meta.finalizers(item) and load_balancer.is_ours(item) for item in services)
    return None if any(held) else True


def _pushed(layout: Layout) -> str:
    """Describe the pushed images, which are kept and served again if the registry is added back."""
    return f"pushed images ({layout.registry})" if os.path.isdir(layout.registry) else ""


async def _delete(api: Client, reference: Reference) -> bool:
    """Delete an object unless a user has taken it over. Raises ApiError."""
    *resource, name, namespace = reference
    async with _there():
        objects = api.resource(*resource)
        if is_own(await objects.get(name, namespace=namespace)):
            await objects.delete(name, namespace=namespace)
    return True


async def _delete_kind(api: Client, name: str, finalizers: Sequence[str]) -> str:
    """Delete an unused CRD, or remove our finalizers from its objects and describe them. Raises ApiError."""
    async with _there():
        definition = await api.customresourcedefinitions.get(name)
        versions = [item["name"] for item in meta.spec(definition)["versions"] if item["storage"]]
        objects = api.resource(meta.spec(definition)["group"], versions[0], name.partition(".")[0])
        found = (await objects.list()).items
        for item in found:
            others = [one for one in meta.finalizers(item) if one not in finalizers]
            if others != meta.finalizers(item):
                patch = {"metadata": {"uid": meta.uid(item), "finalizers": others or None}}
                await objects.patch(meta.name(item), patch, namespace=meta.namespace(item))
        if found:
            return f"{name} ({len(found)})"
        if is_own(definition):
            await api.customresourcedefinitions.delete(name)
    return ""


@asynccontextmanager
async def _there() -> AsyncIterator[None]:
    """Suppress a 404 from the API, and raise any other ApiError."""
    try:
        yield
    except ApiError as error:
        if error.code != 404:
            raise


async def _forget_addresses(api: Client, own: Sequence[str]) -> str:
    """Clear the removed ingress's addresses from Ingresses, and describe those that remain. Raises ApiError."""
    count = 0
    for item in (await api.ingresses.list()).items:
        shown = (meta.status(item).get("loadBalancer") or {}).get("ingress") or ()
        if any(one.get("ip") in own for one in shown):
            patch = {"status": {"loadBalancer": {"ingress": None}}}
            await api.ingresses.patch(meta.name(item), patch, namespace=meta.namespace(item), subresource="status")
            count += 1
    return f"Ingresses ({count})" if count else ""
