"""Tells containerd how to reach a registry on loopback that only an image names, such as `localhost:5001/app`.

containerd has a folder for each registry and no patterns, so each port gets a link to one folder for them all.
"""

from __future__ import annotations

import contextlib
import os
import re
from typing import Final

_ON_LOOPBACK: Final = re.compile(r"((?:localhost|127\.0\.0\.1):[1-9][0-9]{0,4})/")


def link(folder: str, reference: str) -> None:
    """Beside `folder`, unless the registry has its own. Without a link containerd asks the node itself."""
    found = _ON_LOOPBACK.match(reference)
    if folder and found:
        with contextlib.suppress(OSError):
            os.symlink(folder, f"{os.path.dirname(folder)}/{found[1]}")
