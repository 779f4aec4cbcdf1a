"""Makes a cluster's running nodes converge on its images: the built-in ones and the catalog of loaded ones.

The supervisor does this whenever a node boots, and commands do it too in order to wait for the result. Two locks keep
them apart: the catalog's, which is shared except while the catalog changes, and one for each node.
"""

import contextlib
import functools
import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from argosy._base.well_known import cluster_name_flag
from argosy.deploy.images import catalog, node_sync
from argosy.deploy.images.catalog import Catalog
from argosy.deploy.images.ctr import Ctr, CtrError, RuntimeUnavailable
from argosy.deploy.images.node_sync import ImportFailed, builtin_archive_path
from argosy.deploy.lifecycle.cluster_nodes import running_pids, runtime_socket
from argosy.deploy.lifecycle.launch import SLOW_POLL_S, LaunchError, format_log_tail
from argosy.deploy.linux import locks, netns, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.nodes import disks
from argosy.deploy.spec.cluster import ClusterConfig, require_config
from argosy.deploy.spec.layout import Layout

CONTAINERD_TIMEOUT_S: Final = 60.0
MAX_PARALLEL_NODES: Final = 8


class LoadedImagesFailed(LaunchError):
    """A node has the built-in images, but did not accept some of the loaded ones."""


@contextlib.contextmanager
def locked_catalog(
    layout: Layout, *, exclusive: bool = False, should_abort: Callable[[], bool] = lambda: False
) -> Iterator[Catalog]:
    """Lock and yield the catalog of the images loaded into the cluster, so that it cannot change during the block.

    Pass `exclusive` in order to change it. Waiting for the lock ends once `should_abort` returns true. Raises
    CatalogError, LockTimeout or OSError.
    """
    with contextlib.suppress(FileExistsError):
        os.mkdir(layout.images_dir)  # not its parents: a cluster that was just removed must stay removed
    exclusive = exclusive or catalog.needs_migration(layout.loaded_images_dir)
    with locks.lock_directory(layout.images_dir, shared=not exclusive, give_up=should_abort):
        found = catalog.read_catalog(layout.loaded_images_dir)
        if exclusive and catalog.needs_migration(layout.loaded_images_dir):
            catalog.write_catalog(layout.loaded_images_dir, found)
        yield found


def forget_node_images(layout: Layout, node: str) -> None:
    """Forget the images that were loaded into this node only, so that a later node of the same name does not get
    them.
    """
    if node in catalog.read_catalog(layout.loaded_images_dir).nodes:
        with locked_catalog(layout, exclusive=True) as found:
            catalog.write_catalog(layout.loaded_images_dir, found.without_node(node))


def ensure_builtin_archive(layout: Layout) -> None:
    """Write the archive of the built-in images unless it exists. Raises OSError."""
    if os.path.exists(builtin_archive_path(layout)):
        return
    from argosy.deploy.images import builtin

    with locked_catalog(layout, exclusive=True):
        if not os.path.exists(builtin_archive_path(layout)):
            builtin.write_archive(builtin_archive_path(layout))


def sync_node_images(layout: Layout, nodes: Sequence[str], should_abort: Callable[[], bool] = lambda: False) -> None:
    """Wait for each node's containerd and give it the cluster's images. Raises LaunchError, CatalogError, OSError."""

    def converge_node(node: str) -> list[ImportFailed]:
        # Wait before locking, so that a node that does not boot holds up no `image load`.
        call_with_containerd(layout, node, lambda _: None, should_abort)
        if should_abort():
            return []
        ensure_builtin_archive(layout)
        with locked_catalog(layout, should_abort=should_abort) as found:
            return sync_node(layout, found, node, should_abort)

    failures = run_on_nodes(nodes, converge_node)
    for failure in failures:
        if failure.archive == builtin_archive_path(layout):
            raise LaunchError(str(failure))
    if failures:
        remove = f"argosy image remove {' '.join(failures[0].names)}{cluster_name_flag(layout.name)}"
        raise LoadedImagesFailed(f"{failures[0]}; load the image again, or remove it with `{remove}`")


def sync_outdated_nodes(layout: Layout, config: ClusterConfig) -> None:
    """Do as `sync_node_images` does for the running nodes whose checkpoint differs from the catalog, if any."""
    wanted = catalog.read_catalog(layout.loaded_images_dir)
    names = [node.name for node in config.nodes if node.should_run and not node.group]
    sync_node_images(layout, [name for name in names if node_sync.is_out_of_date(layout, wanted, name)])


def run_on_nodes(nodes: Sequence[str], work: Callable[[str], list[ImportFailed]]) -> list[ImportFailed]:
    """Call `work` with each node's name in parallel, and return all the failed image imports that the calls
    report.
    """
    with ThreadPoolExecutor(max_workers=MAX_PARALLEL_NODES) as pool:
        return [failure for failures in pool.map(work, nodes) for failure in failures]


def sync_node(layout: Layout, wanted: Catalog, node: str, should_abort: Callable[[], bool]) -> list[ImportFailed]:
    """Import and remove images on one node until it matches the image catalog `wanted`, and return the imports that
    failed.

    The caller must be inside `locked_catalog`. Nothing is done once `should_abort` returns true. Raises LaunchError
    or OSError.
    """
    failures: list[ImportFailed] = []

    def sync(socket: str) -> None:
        with locks.lock_directory(layout.node_dir(node), give_up=should_abort) as lock:
            ctr = Ctr(socket, [lock], disks.node_data_dir(layout, node))
            failures[:] = node_sync.sync_node_images(layout, wanted, node, ctr)

    call_with_containerd(layout, node, sync, should_abort)
    return failures


def call_with_containerd(
    layout: Layout, node: str, work: Callable[[str], object], should_abort: Callable[[], bool]
) -> None:
    """Call `work` with the socket of a node's containerd, and retry while containerd is unavailable.

    Returns without an error once `should_abort` returns true. Raises LaunchError.
    """
    problem = ""

    def attempt() -> bool:
        nonlocal problem
        pid = running_pids(layout).get(node)  # looked up each time, as the node may have restarted
        if pid is None or not netns.is_unix_socket_open(runtime_socket(pid)):
            return False
        try:
            work(runtime_socket(pid))
        except RuntimeUnavailable as error:
            problem = f" ({error})"
            return False
        except CtrError as error:
            raise LaunchError(f"{node}: {error}") from None
        return True

    if not wait_until(
        lambda: attempt() or should_abort(), time_limits.step_timeout_s(CONTAINERD_TIMEOUT_S), SLOW_POLL_S
    ):
        if os.path.exists(layout.hold_file(node)):
            heal = f"argosy chaos heal {node}{cluster_name_flag(layout.name)}"
            raise LaunchError(f"{node} is kept down by a fault; run `{heal}` first")
        log = layout.log_file(f"{node}/containerd")
        said = format_log_tail(log) if os.path.exists(log) else "It has not been started yet"
        raise LaunchError(
            f"{node}: containerd does not respond{problem}. This machine's load is {os.getloadavg()[0]:.1f} on "
            f"{os.process_cpu_count()} CPUs; if that is high, allow more time with --wait. "
            f"{said}"
        )


def load_images(
    layout: Layout,
    archives: Sequence[str],
    nodes: Sequence[str] = (),
    should_abort: Callable[[], bool] = lambda: False,
) -> list[str]:
    """Import whole archives into nodes without recording them in the catalog, and return the nodes' names.

    Raises LaunchError, ConfigError.
    """
    config = require_config(layout)
    wanted = [node.name for node in (map(config.get_node, nodes) if nodes else config.nodes) if node.should_run]
    for node in wanted:
        for archive in archives:
            work = functools.partial(_import_archive, archive, disks.node_data_dir(layout, node))
            call_with_containerd(layout, node, work, should_abort)
    return wanted


def _import_archive(archive: str, var_dir: str, socket: str) -> None:
    Ctr(socket, var_dir=var_dir).import_images(archive)
