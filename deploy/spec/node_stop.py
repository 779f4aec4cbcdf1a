"""How long an orderly stop of a node takes at most: the agent's flag says what its pods get, the rest is the node's.

The supervisor, `argosy stop` and systemd's unit wait for so long before they use force.
"""

from __future__ import annotations

import contextlib
import itertools
from typing import Final

from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.objects import durations

FLAG: Final = "--shutdown-grace-period"
GRACE: Final = "30s"
"""Unless the flag says otherwise."""
KILL_S: Final = 10.0
"""For what outlasts that: pods are killed, and told of."""
SERVICES_S: Final = 8.0
"""For agent, proxy and containerd."""


def pods_s(config: ClusterConfig, node: NodeConfig) -> float:
    """0: pods have no time at all."""
    words = config.agent_flags(node)
    given = [GRACE]
    for word, following in itertools.pairwise([*words, ""]):
        name, equals, value = word.partition("=")
        if name == FLAG:
            given.append(value if equals else following)
    with contextlib.suppress(ValueError):  # which the agent tells of
        grace_s = durations.parse_go(given[-1])
        return grace_s + KILL_S if grace_s > 0 else 0.0
    return 0.0


def most_s(config: ClusterConfig) -> float:
    """For all nodes of this machine, which stop at the same time."""
    return SERVICES_S + max((pods_s(config, node) for node in config.nodes), default=0.0)
