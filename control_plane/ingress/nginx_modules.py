"""Which modules the machine's nginx has. Distributions build some in, and put others into packages of their own."""

from __future__ import annotations

import os
import re
import subprocess
from typing import Final

ASK_S: Final = 30.0


def stream() -> str | None:
    """The file to load for TLS, TCP and UDP; empty: it is built in. None: there is no such module, or no nginx."""
    try:
        built = subprocess.run(["nginx", "-V"], capture_output=True, text=True, timeout=ASK_S, check=False).stderr
    except (OSError, subprocess.TimeoutExpired):
        return None
    if "--with-stream" in built.split():
        return ""
    folder = re.search(r"--modules-path=(\S+)", built)
    path = f"{folder[1]}/ngx_stream_module.so" if folder else ""
    return path if os.path.exists(path) else None
