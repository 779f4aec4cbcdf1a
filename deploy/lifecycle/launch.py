"""Starts, reconfigures and stops a cluster through its supervisor, for the CLI and `argosy.testing`."""

import contextlib
import functools
import os
import sys
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final, Literal

from argosy._base.errors import UserError
from argosy._base.host import real_host
from argosy._base.processes import read_start_ticks
from argosy._base.well_known import cluster_name_flag
from argosy._kube import versions
from argosy.deploy.lifecycle import control_socket, systemd
from argosy.deploy.lifecycle.head_start import PrestartedSupervisor
from argosy.deploy.linux import locks, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.spec import cluster, log_directory, node_stop, run_directory
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError, require_config
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import SUPERVISOR_MODULE
from argosy.deploy.spec.shared_directory import create_in, create_state_dir

SUPERVISOR_START_TIMEOUT_S: Final = 20.0
PING_TIMEOUT_S: Final = 5.0
STOP_TIMEOUT_S: Final = 40.0
HEALTHY_TIMEOUT_S: Final = 60.0
BACKGROUND_CHANGE_TIMEOUT_S: Final = 60.0
SLOW_POLL_S: Final = 0.05
"""The poll interval for operations that take seconds and need the CPU themselves."""
MIN_HEALTHY_UPTIME_S: Final = 2.0
"""The uptime after which a restarted process counts as healthy. Most broken ones exit at once."""


class LaunchError(UserError):
    """Something failed to start or stop. The message says what, and where to look."""


@contextlib.contextmanager
def lock_cluster(layout: Layout) -> Iterator[None]:
    """Hold the lock for changing a cluster, after any change that the cluster is making in the background.

    Raises LaunchError if another command holds the lock, or if that change does not end.
    """
    try:
        with contextlib.ExitStack() as held:
            _take_command_lock(layout, held)
            run_directory.clear_earlier_boot(layout)
            # Even a command that fails may have started a supervisor, which must not stay in the login session.
            held.callback(systemd.move_supervisor_to_unit, layout)
            yield
    finally:
        with contextlib.suppress(OSError):
            os.rmdir(os.path.dirname(layout.run_dir))


def _take_command_lock(layout: Layout, held: contextlib.ExitStack) -> None:
    """Wait for any background change, and then add the cluster's lock to `held`. Raises LaunchError."""
    hold = functools.partial(locks.hold_file_lock, layout.renewal_lock_file, timeout_s=BACKGROUND_CHANGE_TIMEOUT_S)
    try:
        with contextlib.ExitStack() as background:
            create_in(os.path.dirname(layout.run_dir), lambda: background.enter_context(hold()))
            held.enter_context(locks.hold_file_lock(layout.lock_file, wait=False))
    except BlockingIOError:
        raise LaunchError(f"another argosy command is changing cluster {layout.name!r}") from None
    except locks.LockTimeout as error:
        raise LaunchError(f"cluster {layout.name!r} is busy with a change of its own: {error}") from None


@contextlib.contextmanager
def lock_cluster_in_background(layout: Layout, *, wait: bool) -> Iterator[None]:
    """Hold the cluster's lock for a change that commands should wait for. Raises BlockingIOError if a command has it.

    Without `wait`, it also raises BlockingIOError during another background change.
    """
    with (
        locks.hold_file_lock(layout.renewal_lock_file, wait=wait),
        locks.hold_file_lock(layout.lock_file, wait=False),
    ):
        yield


def reserve_port(config: ClusterConfig, layout: Layout, requested: int, default: int) -> ClusterConfig:
    """Choose a new cluster's API port and reserve it by saving the configuration. Raises PreflightError.

    The ports of stopped or starting clusters count as taken, even though nothing listens on them.
    """
    from argosy.deploy.lifecycle.host_access import published_ports
    from argosy.deploy.machine import preflight

    with locks.hold_file_lock(layout.allocation_lock_file):
        ports = _list_other_api_ports(layout)
        config = published_ports.allocate_lan_and_ports(
            replace(config, port=preflight.choose_port(requested, default, ports))
        )
        preflight.check_file_system(config)
        cluster.save_config(config, layout)
    return config


def move_port(config: ClusterConfig, layout: Layout) -> ClusterConfig:
    """Give a cluster that does not run the next free API port, and save it. Raises PreflightError."""
    from argosy.deploy.lifecycle.host_access import published_ports
    from argosy.deploy.machine import preflight

    with locks.hold_file_lock(layout.allocation_lock_file):
        ports = _list_other_api_ports(layout) | {each.port for each in published_ports.list_published(config)}
        config = replace(config, port=preflight.choose_port(0, config.port + 1, ports))
        cluster.save_config(config, layout)
    return config


def _list_other_api_ports(layout: Layout) -> set[int]:
    ports = set()
    for name in cluster.list_clusters():
        with contextlib.suppress(ConfigError, ValueError):
            found = cluster.load_config(Layout(name))
            if found is not None and found.has_control_plane and name != layout.name:
                ports.add(found.port)
    return ports


def is_running(layout: Layout) -> bool:
    """Return whether a supervisor is listening, even one that is too busy to respond or cannot be reached."""
    return read_state(layout) != "stopped"


def read_state(layout: Layout) -> Literal["running", "stopping", "stopped"]:
    """Return the supervisor's state from a single request, because it may exit between two."""
    try:
        response = control_socket.call(layout, "ping", timeout_s=PING_TIMEOUT_S)
    except control_socket.SupervisorTimeoutError, control_socket.DamagedRunDirError:
        return "running"
    except control_socket.ControlError:
        return "stopped"
    return "stopping" if response.get("stopping") else "running"


def write_cluster_files(config: ClusterConfig, layout: Layout) -> None:
    """Write what must be on disk before the first process starts, such as the configuration and certificates."""
    from argosy.deploy.images import local_registry
    from argosy.deploy.lifecycle.crash_safety import losses
    from argosy.deploy.lifecycle.credentials import certificates
    from argosy.deploy.network.network import build_topology
    from argosy.deploy.spec.log_directory import delete_stale_logs

    create_state_dir(layout)
    delete_stale_logs(layout)
    run_directory.create_run_dir(layout)
    log_directory.create_log_dir(layout)
    cluster.save_config(config, layout)
    certificates.ensure_certificates(layout, config, build_topology(layout, config), real_host())
    local_registry.write_registry_config(layout, config)
    losses.record_files(layout, config)


def start_supervisor(layout: Layout, prestarted: PrestartedSupervisor | None = None) -> None:
    """Start a detached supervisor, reusing `prestarted` if given, and wait until it responds.

    Raises LaunchError with the tail of its log.
    """
    log_directory.create_log_dir(layout)
    line = [
        sys.executable,
        "-m",
        SUPERVISOR_MODULE,
        "--name",
        layout.name,
        "--log-file",
        layout.log_file("supervisor"),
    ]
    line += ["--wait-s", str(time_limits.current_wait_s())] if time_limits.current_wait_s() else []
    with (
        prestarted or PrestartedSupervisor() as head_start,
        open(layout.error_log_file("supervisor"), "ab") as output,
    ):
        head_start.activate(line, output.fileno())
        process = head_start.process
        up = wait_until(
            lambda: process.poll() is not None or is_running(layout),
            time_limits.step_timeout_s(SUPERVISOR_START_TIMEOUT_S),
        )
        if process.poll() is not None or not up:
            said = head_start.early_stderr() or format_log_tail(layout.log_file("supervisor"))
            raise LaunchError(f"the supervisor did not come up: {said}")


def check_for_crashes(layout: Layout, waited_s: float = 0.0) -> None:
    """Raise LaunchError, with the tail of the log, if the supervisor has exited or a process is crash-looping.

    A process that is up again counts if it has exited during the `waited_s` for which the caller has been waiting.
    Raises DamagedMemberError instead if the cause is an etcd member's data.
    """
    try:
        failing = control_socket.call(layout, "failing", timeout_s=5.0, within_s=waited_s)
    except control_socket.NotRunningError:
        output = format_log_tail(layout.error_log_file("supervisor"))
        raise LaunchError(f"the supervisor exited: {output}") from None
    except control_socket.ControlError:
        return
    if any(name.startswith("etcd-") for name in failing):
        from argosy.deploy.lifecycle.store import damaged_members

        damaged_members.check_not_damaged(layout, require_config(layout))
    for name, ended in failing.items():
        errors = layout.error_log_file(name)
        path = errors if os.path.exists(errors) and os.path.getsize(errors) else layout.log_file(name)
        raise LaunchError(f"{name} is not running ({ended}): {format_log_tail(path)}")


def _is_healthy(layout: Layout) -> bool:
    """Return whether all supervised processes are healthy, ignoring those inside nodes. Raises LaunchError."""
    check_for_crashes(layout)
    try:
        found = control_socket.call(layout, "status", timeout_s=time_limits.attempt_timeout_s(5.0), brief=True)
    except control_socket.ControlError:
        return False
    down = {item["name"] for item in found["nodes"] if item["crashed"] or item["leaving"]}
    own = [item for item in found["processes"] if "/" not in item["name"] and item["name"] not in down]
    return all(item["healthy"] and (not item["restarts"] or item["up_s"] >= MIN_HEALTHY_UPTIME_S) for item in own)


def wait_until_healthy(layout: Layout) -> None:
    """Wait until all of the cluster's supervised processes are healthy, and their pods in kube-system say so.

    Return at once if `argosy chaos` has injected faults, because processes may then be down on purpose. Raises
    LaunchError on timeout, and ControlError if the supervisor exits.
    """
    if os.path.isdir(layout.chaos_dir):
        return
    limit_s = time_limits.step_timeout_s(HEALTHY_TIMEOUT_S)
    if not wait_until(lambda: _is_healthy(layout), limit_s, SLOW_POLL_S):
        raise LaunchError(
            f"not every process is healthy; run `argosy status{cluster_name_flag(layout.name)}` to see which"
        )
    control_socket.call(layout, "publish", timeout_s=limit_s)


def format_log_tail(path: str, lines: int = 5) -> str:
    """Return the last lines of a log, for an error message. It is redacted, because CI jobs publish those."""
    from argosy._diagnosis.recording.text_redaction import redact_text

    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return f"{path} ends with:\n" + redact_text("".join(file.readlines()[-lines:]))
    except OSError:
        return f"{path} does not exist"


def delete_cluster(layout: Layout) -> None:
    """Stop the cluster, gracefully if a supervisor responds, and delete it. Raises CleanupError."""
    from argosy.deploy.lifecycle import cleanup
    from argosy.deploy.lifecycle.crash_safety import run_files

    with contextlib.suppress(ConfigError):
        if config := cluster.load_config(layout):
            run_files.restore_host_markers(layout, config)
    if os.path.isdir(layout.chaos_dir):
        from argosy.deploy.faults import inject

        inject.heal_leftovers(layout)
    cleanup.begin_removal(layout)
    with contextlib.suppress(control_socket.ControlError):
        _end_supervisor(layout, remove=True)
    cleanup.remove_cluster(layout)


def stop_cluster(layout: Layout) -> None:
    """Stop the cluster gracefully and keep its state. Pods get their grace period.

    Raises ControlError, ConfigError, CleanupError, or LaunchError on timeout.
    """
    from argosy.deploy.lifecycle.crash_safety import run_files

    config = require_config(layout)
    within_s = time_limits.step_timeout_s(STOP_TIMEOUT_S) + node_stop.node_shutdown_timeout_s(config)
    if run_files.find_damage(layout):
        run_files.stop_and_clear(layout, config)
    elif not _end_supervisor(layout, remove=False, within_s=within_s):
        raise LaunchError(f"the supervisor did not exit: {format_log_tail(layout.log_file('supervisor'))}")


def _end_supervisor(layout: Layout, *, remove: bool, within_s: float = STOP_TIMEOUT_S) -> bool:
    """Ask the supervisor process to stop the cluster, and return whether it exited within `within_s` seconds.

    `remove` tells the supervisor that the cluster is being deleted. Raises ControlError.
    """
    pid = int(control_socket.call(layout, "stop", timeout_s=time_limits.step_timeout_s(5.0), remove=remove)["pid"])
    return wait_until(lambda: read_start_ticks(pid) == 0, within_s, SLOW_POLL_S)


def apply_config(config: ClusterConfig, layout: Layout) -> None:
    """Save a changed configuration and make the supervisor apply it. Raises ControlError."""
    from argosy.deploy.nodes import node

    write_cluster_files(config, layout)
    node.compile_packages()
    control_socket.call(layout, "reload", timeout_s=time_limits.step_timeout_s(control_socket.CALL_TIMEOUT_S))


def describe_other_release(layout: Layout) -> str:
    """Return that another release of Argosy has started the running cluster, with the way on, or ""."""
    try:
        release = control_socket.call(layout, "ping", timeout_s=PING_TIMEOUT_S).get("release")
    except control_socket.ControlError:
        return ""
    if release in (None, versions.RELEASE):
        return ""
    which = cluster_name_flag(layout.name)
    # Its processes import modules on first use, and those now come from this release.
    return (
        f"Argosy {release} started this cluster and {versions.RELEASE} is installed, so `kubectl exec`, backups and "
        f"other work may fail; run `argosy stop{which}` and `argosy start{which}`"
    )


def get_status(layout: Layout, memory: bool = True) -> dict[str, Any]:
    """Return the status of every process and node. Raises NotRunningError or ControlError.
    With `memory`, also measure each process's memory use, which is slower.
    """
    return control_socket.call(layout, "status", memory=memory)
