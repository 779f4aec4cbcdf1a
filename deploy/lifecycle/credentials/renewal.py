"""Renews a cluster's certificates while it runs, and the copies of them in kubeconfigs.

Whoever keeps the cluster's processes runs `keep`, which starts this module as a program every few weeks: a supervisor
is to stay small, and the kubeconfigs of others are changed by forks. Processes take renewed files by themselves
(`argosy.wire.renewed_tls`). On a machine that joined, the agent sees to the certificates.
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import Mapping
from typing import Final

from argosy import logs
from argosy.deploy.linux import locks
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.host import Clock, real_host

LOOKS: Final = 20
"""In a certificate's life; of a year, every 18 days."""
POLL_S: Final = 60.0
"""A timer does not run while a machine sleeps, but the calendar does."""
MOST_S: Final = 30.0

log = logs.get("deploy.renewal")


async def keep(layout: Layout, config: ClusterConfig, clock: Clock, environment: Mapping[str, str]) -> None:
    """Until cancelled. What is due when a cluster starts was seen to by whoever starts it."""
    pause_s = config.certificate_life_s / LOOKS
    looked_s = clock.now()
    while config.has_control_plane:
        await asyncio.sleep(min(pause_s, POLL_S))
        if clock.now() >= looked_s + pause_s and await asyncio.to_thread(_renew_apart, layout, environment):
            looked_s = clock.now()


def _renew_apart(layout: Layout, environment: Mapping[str, str]) -> bool:
    """Whether it was done; otherwise it is tried again soon."""
    line = [sys.executable, "-m", "argosy.deploy.lifecycle.credentials.renewal", layout.name]
    try:
        done = subprocess.run(
            line, capture_output=True, text=True, env=environment, cwd="/", timeout=MOST_S, check=False
        )
    except (subprocess.TimeoutExpired, OSError) as error:
        log.error("certificates are not renewed", reason=error)
        return False
    if said := (done.stdout + done.stderr).strip():
        what = "certificates are not renewed" if done.returncode else "not every kubeconfig was renewed"
        log.warning(what, reason=said[-1000:])
    return done.returncode == 0


def renew(layout: Layout) -> None:
    """Raises BlockingIOError while a command changes the cluster, ConfigError, OSError."""
    from argosy.deploy.lifecycle.credentials import certificates, user_kubeconfigs
    from argosy.deploy.network.network import topology_of

    with locks.hold(layout.renewal_lock_file), locks.hold(layout.lock_file, wait=False):
        config = cluster.load(layout)
        if config is not None:
            certificates.ensure(layout, config, topology_of(layout, config), real_host())
            user_kubeconfigs.renew(layout)


def main() -> int:
    try:
        renew(Layout(sys.argv[1]))
    except BlockingIOError:
        print("an argosy command is changing the cluster")
    except (OSError, ValueError, cluster.ConfigError) as error:
        print(error)
    else:
        return 0
    return 1


if __name__ == "__main__":
    sys.exit(main())
