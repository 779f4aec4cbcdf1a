"""Makes a cluster's running nodes converge on its images: the built-in ones and the catalog of loaded ones.

The supervisor does this whenever a node boots, and commands do it too in order to wait for the result. Two locks keep
them apart: the catalog's, which is shared except while the catalog changes, and one for each node.
"""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from argosy.base.places import which
from argosy.deploy.images import catalog, node_sync
from argosy.deploy.images.catalog import Catalog
from argosy.deploy.images.ctr import Ctr, CtrError, RuntimeUnavailable
from argosy.deploy.images.node_sync import ImportFailed
from argosy.deploy.images.node_sync import builtin_archive as builtin_archive
from argosy.deploy.lifecycle.cluster_nodes import running_pids, runtime_socket
from argosy.deploy.lifecycle.launch import FRUGAL_POLL_S, LaunchError, tail
from argosy.deploy.linux import directory_lock, netns, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.spec.cluster import current
from argosy.deploy.spec.layout import Layout

RUNTIME_UP_S: Final = 60.0
MAX_PARALLEL_NODES: Final = 8


class LoadedImagesFailed(LaunchError):
    """A node has the built-in images, but did not accept some of the loaded ones."""


@contextlib.contextmanager
def locked_catalog(
    layout: Layout, *, exclusive: bool = False, give_up: Callable[[], bool] = lambda: False
) -> Iterator[Catalog]:
    """Yield the catalog, which nobody else changes during the block. Raises CatalogError, LockTimeout, OSError."""
    with contextlib.suppress(FileExistsError):
        os.mkdir(layout.images)  # not its parents: a cluster that was just removed must stay removed
    exclusive = exclusive or catalog.needs_migration(layout.loaded_images)
    with directory_lock.hold(layout.images, shared=not exclusive, give_up=give_up):
        found = catalog.read(layout.loaded_images)
        if exclusive and catalog.needs_migration(layout.loaded_images):
            catalog.write(layout.loaded_images, found)
        yield found


def forget_node(layout: Layout, node: str) -> None:
    """Drop what was loaded into this node only, so that a later node of the same name does not get it."""
    if node in catalog.read(layout.loaded_images).nodes:
        with locked_catalog(layout, exclusive=True) as found:
            catalog.write(layout.loaded_images, found.without_node(node))


def ensure_builtin(layout: Layout) -> None:
    """Write the archive of the built-in images unless it exists. Raises OSError."""
    if os.path.exists(builtin_archive(layout)):
        return
    from argosy.deploy.images import builtin

    with locked_catalog(layout, exclusive=True):
        if not os.path.exists(builtin_archive(layout)):
            builtin.write_archive(builtin_archive(layout))


def converge(layout: Layout, nodes: Sequence[str], give_up: Callable[[], bool] = lambda: False) -> None:
    """Wait for each node's containerd and give it the cluster's images. Raises LaunchError, CatalogError, OSError."""

    def converge_node(node: str) -> list[ImportFailed]:
        # Wait before locking, so that a node that does not boot holds up no `image load`.
        with_runtime(layout, node, lambda _: None, give_up)
        if give_up():
            return []
        ensure_builtin(layout)
        with locked_catalog(layout, give_up=give_up) as found:
            return sync_node(layout, found, node, give_up)

    failures = on_nodes(nodes, converge_node)
    for failure in failures:
        if failure.archive == builtin_archive(layout):
            raise LaunchError(str(failure))
    if failures:
        remove = f"argosy image remove {' '.join(failures[0].names)}{which(layout.name)}"
        raise LoadedImagesFailed(f"{failures[0]}; load the image again, or remove it with `{remove}`")


def on_nodes(nodes: Sequence[str], work: Callable[[str], list[ImportFailed]]) -> list[ImportFailed]:
    """Run `work` for several nodes at once and return all their failures."""
    with ThreadPoolExecutor(max_workers=MAX_PARALLEL_NODES) as pool:
        return [failure for failures in pool.map(work, nodes) for failure in failures]


def sync_node(layout: Layout, wanted: Catalog, node: str, give_up: Callable[[], bool]) -> list[ImportFailed]:
    """Sync one node and return the imports that failed. The caller holds the catalog's lock.

    Nothing is done once `give_up` returns true. Raises LaunchError, OSError.
    """
    failures: list[ImportFailed] = []

    def sync(socket: str) -> None:
        with directory_lock.hold(layout.node(node), give_up=give_up) as lock:
            failures[:] = node_sync.sync(layout, wanted, node, Ctr(socket, [lock]))

    with_runtime(layout, node, sync, give_up)
    return failures


def with_runtime(layout: Layout, node: str, work: Callable[[str], object], give_up: Callable[[], bool]) -> None:
    """Call `work` with the socket of a node's containerd, and retry while containerd is unavailable.

    Returns without an error once `give_up` returns true. Raises LaunchError.
    """
    problem = ""

    def attempt() -> bool:
        nonlocal problem
        pid = running_pids(layout).get(node)  # looked up each time, as the node may have restarted
        if pid is None or not netns.accepts_unix(runtime_socket(pid)):
            return False
        try:
            work(runtime_socket(pid))
        except RuntimeUnavailable as error:
            problem = f" ({error})"
            return False
        except CtrError as error:
            raise LaunchError(f"{node}: {error}") from None
        return True

    if not wait_until(lambda: attempt() or give_up(), time_limits.step_s(RUNTIME_UP_S), FRUGAL_POLL_S):
        raise LaunchError(f"{node}: containerd does not respond{problem}: {tail(layout.log(node + '/containerd'))}")


def known_archives(layout: Layout) -> list[str]:
    """Return the built-in archive and the loaded ones, oldest first."""
    from argosy.deploy.images import archives

    return [builtin_archive(layout), *archives.kept(layout.loaded_images)]


def load_images(
    layout: Layout, archives: Sequence[str], nodes: Sequence[str] = (), give_up: Callable[[], bool] = lambda: False
) -> list[str]:
    """Import whole archives into nodes without recording them in the catalog, and return the nodes' names.

    Raises LaunchError, ConfigError.
    """
    config = current(layout)
    wanted = [node.name for node in (map(config.node, nodes) if nodes else config.nodes) if node.is_wanted]
    for node in wanted:
        for archive in archives:
            with_runtime(layout, node, functools.partial(_import_archive, archive), give_up)
    return wanted


def _import_archive(archive: str, socket: str) -> None:
    Ctr(socket).load(archive)
