"""Computes the longest time that a node's graceful shutdown can take: the pods' grace period plus fixed allowances.

The supervisor, `argosy stop` and the systemd unit wait this long before killing it.
"""

from __future__ import annotations

import contextlib
import itertools
from typing import Final

from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.objects import durations

FLAG: Final = "--shutdown-grace-period"
GRACE: Final = "30s"
"""The kubelet's shutdown grace period, unless the user sets one."""
KILL_S: Final = 10.0
"""The time to kill and report pods that outlast the grace period."""
SERVICES_S: Final = 8.0
"""The time for the kubelet, proxy and containerd to exit."""


def pods_s(config: ClusterConfig, node: NodeConfig) -> float:
    """Return the seconds allowed for stopping a node's pods, or 0 if graceful shutdown is off."""
    words = config.agent_flags(node)
    given = [GRACE]
    for word, following in itertools.pairwise([*words, ""]):
        name, equals, value = word.partition("=")
        if name == FLAG:
            given.append(value if equals else following)
    with contextlib.suppress(ValueError):  # the kubelet reports an invalid value
        grace_s = durations.parse_go(given[-1])
        return grace_s + KILL_S if grace_s > 0 else 0.0
    return 0.0


def most_s(config: ClusterConfig) -> float:
    """Return the seconds allowed for stopping all of this machine's nodes, which stop in parallel."""
    return SERVICES_S + max((pods_s(config, node) for node in config.nodes), default=0.0)
