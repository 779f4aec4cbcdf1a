"""Gives a test's clients what a pod has: the cluster's DNS and its ClusterIPs, and a way to the API server."""

import asyncio
import contextlib
import os
import re
import tempfile
from pathlib import Path
from typing import Final

from argosy._base.errors import describe_error
from argosy._base.files import mounts
from argosy._base.syscalls import libc
from argosy._base.tasks import background
from argosy._base.well_known import STATE_ROOT
from argosy._faults.engine.traffic.network.cluster_ips import ClusterIps
from argosy._sdk.controllers.informer import InformerFactory
from argosy.deploy.linux import mounting, netns
from argosy.deploy.linux.netns import NETNS_DIR
from argosy.deploy.network import relay
from argosy.deploy.network.network import build_topology
from argosy.deploy.network.relay_targets import RelayTarget
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.topology import LOOPBACK

_NSCD_DIR: Final = "/var/run/nscd"


async def open_cluster_access(
    stack: contextlib.AsyncExitStack, informers: InformerFactory, config: ClusterConfig, namespace: str
) -> tuple[str, ...]:
    """Start the informers, and set up the clients' thread until `stack` closes.

    Return a warning if that fails, as few workloads need it.
    """
    stack.callback((await _relay_api(config)).close)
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


async def _relay_api(config: ClusterConfig) -> asyncio.Server:
    """Serve the kubeconfig's loopback address in the clients' network too, so that a workload can run kubectl."""
    planes = build_topology(Layout(config.name), config).control_planes
    return await relay.start_relay(LOOPBACK, config.port, RelayTarget(planes[0].ip, planes[0].port))


def use_cluster_dns(nameserver: str, domain: str, namespace: str) -> None:
    """Make this thread, and the threads and processes that it starts, resolve names as a pod does. Raises OSError.

    Drivers such as MongoDB's are given names by their servers, and native ones such as libpq ask the C library, which
    reads /etc/resolv.conf. So the thread gets its own mount namespace with a pod's version of that file.
    """
    inherited = [point for top in (STATE_ROOT, NETNS_DIR) for point in mounts.mounts_below(top)]
    os.unshare(os.CLONE_NEWNS)
    mounting.mount("none", "/", flags=mounting.MS_REC | mounting.MS_SLAVE)
    # A copy of a node's disk would keep its file system alive after a power cut. Without root, copies are locked.
    for point in inherited:
        libc.umount2(os.fsencode(point), mounting.MNT_DETACH)
    search = f"{namespace}.svc.{domain} svc.{domain} {domain}"
    cover_file("/etc/resolv.conf", f"nameserver {nameserver}\nsearch {search}\noptions ndots:5\n")
    # Desktops send `.local` to multicast DNS, and systemd-resolved and nscd would ask this machine's servers.
    with contextlib.suppress(FileNotFoundError):
        sources = Path("/etc/nsswitch.conf").read_text(encoding="utf-8", errors="replace")
        cover_file("/etc/nsswitch.conf", re.sub(r"(?m)^\s*hosts:.*", "hosts: files dns", sources))
    if os.path.isdir(_NSCD_DIR):
        mounting.mount("tmpfs", _NSCD_DIR, "tmpfs")


def cover_file(path: str, text: str) -> None:
    """Replace a file's text in this thread's mount namespace, which must be its own. Raises OSError."""
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", prefix="argosy-") as file:
        file.write(text)
        file.flush()
        os.fchmod(file.fileno(), 0o644)  # A program may drop its privileges.
        mounting.mount(file.name, path, flags=mounting.MS_BIND)
