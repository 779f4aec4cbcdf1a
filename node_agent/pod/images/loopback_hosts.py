"""Configures containerd for a loopback registry that is known only from an image name, such as `localhost:5001/app`.

containerd needs a hosts directory per registry and supports no patterns, so each port gets a symlink to a shared one.
"""

from __future__ import annotations

import contextlib
import os
import re
from typing import Final

_ON_LOOPBACK: Final = re.compile(r"((?:localhost|127\.0\.0\.1):[1-9][0-9]{0,4})/")


def link_registry_config(hosts_dir: str, reference: str) -> None:
    """Symlink the containerd config of the image's loopback registry to the shared directory, unless it has its own.
    Without this config, containerd would dial the node's own loopback address.
    """
    found = _ON_LOOPBACK.match(reference)
    if hosts_dir and found:
        with contextlib.suppress(OSError):
            os.symlink(hosts_dir, f"{os.path.dirname(hosts_dir)}/{found[1]}")
