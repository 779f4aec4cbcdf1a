"""What CNI noted of a sandbox's network, where a runtime was killed in the middle of writing it.

The CNI library reads the note before it takes a network down, and fails for ever on half of one. Without a note it
does its work.
"""

from __future__ import annotations

import glob
import json
import os
from typing import Final

FOLDER: Final = "/var/lib/cni/results"
NETWORK_NAME: Final = "argosy"
"""Of pods' network, where that is Argosy's own."""
COMPLAINT: Final = "cached result"
"""In the runtime's message."""


def drop_broken(sandbox_id: str) -> bool:
    """Whether there was one. Raises OSError."""
    found = False
    for path in glob.glob(f"{glob.escape(FOLDER)}/*{glob.escape(sandbox_id)}*"):
        with open(path, "rb") as file:
            content = file.read()
        try:
            json.loads(content)
        except ValueError:
            os.unlink(path)
            found = True
    return found
