"""The servers' dependencies, which `argosy[cluster]` brings and the SDK does without: who lacks them is told."""

from __future__ import annotations

import importlib.util
import shlex
import sys
from typing import Final

MODULES: Final = (
    *("pysyncobj", "hpack", "aiohttp", "isal", "lightkube", "jsonpatch", "jwt", "numpy"),
    *("prometheus_client", "dnslib", "cel_expr_python", "re2", "redis", "lark", "pymysql", "aiormq"),
)
CLOUDS: Final = {
    "aws": ("boto3",),
    "gcp": ("google.cloud.compute_v1",),
    "azure": ("azure.identity", "azure.mgmt.compute"),
}
"""The modules of each cloud's extra."""


def advice() -> str:
    """Which are not there, and the command that installs them; empty where all are."""
    lacking = [name for name in MODULES if importlib.util.find_spec(name) is None]
    if not lacking:
        return ""
    return (
        f"this Argosy has the SDK only, without what clusters need ({', '.join(lacking)}): "
        f"{install_command('cluster')}"
    )


def install_command(name: str) -> str:
    """What installs this extra into the Python that runs."""
    python = shlex.quote(sys.executable)
    install = f"{python} -m pip install" if importlib.util.find_spec("pip") else f"uv pip install --python {python}"
    return f"{install} 'argosy[{name}]'"


def check() -> None:
    """Raises ValueError with that advice."""
    if said := advice():
        raise ValueError(said)


def check_cloud(name: str) -> None:
    """Raises ValueError with the command that installs that extra, where it is not there. Loads no library."""
    for module in CLOUDS[name]:
        try:
            is_there = importlib.util.find_spec(module) is not None
        except ModuleNotFoundError:
            is_there = False
        if not is_there:
            raise ValueError(f"this Argosy lacks that cloud's library ({module}): {install_command(name)}")
