"""Images from archives into a cluster's nodes: those that come with Argosy, and what `argosy image load` is given."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from argosy.deploy.lifecycle.cluster_nodes import running_pids, runtime_socket
from argosy.deploy.lifecycle.launch import FRUGAL_POLL_S, LaunchError, tail
from argosy.deploy.linux import netns, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.spec.cluster import current
from argosy.deploy.spec.layout import Layout

RUNTIME_UP_S: Final = 60.0
IMPORT_TIMEOUT_S: Final = 600.0
_CTR: Final = {"GOMAXPROCS": "1", "GOGC": "400"}
"""It lives for a moment and mostly waits: idle threads and searches for garbage would be much of its work."""
_UNAVAILABLE: Final = re.compile(
    r"failed to dial|cannot access socket|deadline exceeded|unavailable|connection (refused|reset|error)"
    r"|error reading from server|transport is closing|not initialized",
    re.IGNORECASE,
)
"""What ctr prints when containerd is slow or restarting, as opposed to when the archive is bad."""


class RuntimeUnavailable(LaunchError):
    """containerd did not respond to ctr; another attempt may succeed."""


def builtin_archive(layout: Layout) -> str:
    """The images that come with Argosy."""
    return f"{layout.images}/builtin.tar"


def known_archives(layout: Layout) -> list[str]:
    """What a new node gets: those, and what was loaded by hand."""
    from argosy.deploy.images import archives

    return [builtin_archive(layout), *archives.kept(layout.loaded_images)]


def load_images(
    layout: Layout, archives: Sequence[str], nodes: Sequence[str] = (), give_up: Callable[[], bool] = lambda: False
) -> list[str]:
    """Load image archives into nodes, all at once; gives the nodes' names. Raises LaunchError, ConfigError.

    A node's containerd is waited for until `give_up` says so.
    """
    config = current(layout)
    wanted = [node.name for node in config.nodes if node.is_wanted and (not nodes or node.name in nodes)]
    for name in nodes:
        config.node(name)

    def load(name: str) -> None:
        found: dict[str, str] = {}

        def ready() -> bool:
            pid = running_pids(layout).get(name)
            if pid is None:
                return False
            found[name] = runtime_socket(pid)
            return netns.accepts_unix(found[name])

        waiting = list(archives)
        problems: list[str] = []

        def imported() -> bool:
            """Import what is left; the socket is looked up each time, as the node may have restarted."""
            if not ready():
                return False
            try:
                while waiting:
                    import_archive(found[name], waiting[0], name)
                    del waiting[0]
            except RuntimeUnavailable as error:
                problems[:] = [f" ({error})"]
            return not waiting

        limit_s = time_limits.step_s(RUNTIME_UP_S)
        if not wait_until(lambda: give_up() or imported(), limit_s, FRUGAL_POLL_S) or give_up():
            log = tail(layout.log(name + "/containerd"))
            raise LaunchError(f"{name}: containerd does not answer{''.join(problems)}: {log}")

    with ThreadPoolExecutor(max_workers=max(1, min(8, len(wanted)))) as pool:
        list(pool.map(load, wanted))
    return wanted


def import_archive(sock: str, archive: str, node: str) -> None:
    """One archive into one containerd. Raises LaunchError."""
    from argosy.deploy.images import archive_contents

    platform = archive_contents.platform(archive)
    wanted = ["--platform", platform] if platform else ["--all-platforms"]
    line = ["ctr", "--address", sock, "--namespace", "k8s.io", "images", "import", *wanted, archive]
    limit_s = time_limits.step_s(IMPORT_TIMEOUT_S)
    try:
        done = subprocess.run(
            line, capture_output=True, text=True, check=False, timeout=limit_s, env=_CTR | dict(os.environ)
        )
    except subprocess.TimeoutExpired:
        raise LaunchError(f"{node}: {archive}: the import did not finish within {limit_s:g} s") from None
    if done.returncode != 0:
        said = (done.stderr or done.stdout).strip()
        kind = RuntimeUnavailable if done.returncode < 0 or _UNAVAILABLE.search(said) else LaunchError
        raise kind(f"{node}: {archive}: {said}")
