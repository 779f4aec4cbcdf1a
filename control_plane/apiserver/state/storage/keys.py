"""The prefix of all objects in etcd, and the marker keys that the API server writes for its own purposes."""

from typing import Final

REGISTRY_PREFIX: Final = "/registry/"
PROGRESS_KEY: Final = b"/registry/argosy.progress"
"""Written to cause an event on watches of the registry. When it arrives, all earlier changes have arrived too."""
REFUSALS_PREFIX: Final = "/registry/argosy/refusals/"
"""Under this prefix, each API server lists the requests of pods that it has denied."""
FENCE_KEY: Final = b"/argosy/fence"
"""Written to make the transactions that are still in flight fail (see `at_most_once`)."""
