"""Gives a test's clients what a pod has: the cluster's DNS and its ClusterIPs."""

from __future__ import annotations

import contextlib

from argosy._base.errors import describe_error
from argosy._base.host import real_host
from argosy._base.tasks import background
from argosy._faults.chaos_test.traffic.cluster_ips import ClusterIps
from argosy._faults.chaos_test.traffic.cluster_names import use_cluster_dns
from argosy._sdk.client import Client
from argosy._sdk.controllers.informer import InformerFactory
from argosy.deploy.linux import netns
from argosy.deploy.spec.cluster import ClusterConfig


async def open_cluster_access(
    stack: contextlib.AsyncExitStack, client: Client, config: ClusterConfig, namespace: str
) -> tuple[str, ...]:
    """Set up the clients' thread until `stack` closes. Return a warning if that fails, as few workloads need it."""
    stack.push_async_callback((informers := InformerFactory(client, real_host(), lean=True)).stop)
    cluster_ips = ClusterIps(informers)
    informers.start()
    await informers.wait_synced()
    try:
        await cluster_ips.sync()
        translating = background.spawn_restarting(cluster_ips.run, "ClusterIPs")
        stack.push_async_callback(background.cancel_and_wait, translating)
        use_cluster_dns(config.cluster_dns, config.cluster_domain, namespace)
    except (netns.CommandError, OSError) as error:
        return (f"clients cannot resolve the cluster's names ({' '.join(describe_error(error).split())[:200]})",)
    return ()
