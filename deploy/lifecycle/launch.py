"""Starts, reconfigures and stops a cluster through its supervisor, for the CLI and `argosy.testing`."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final

from argosy.base.errors import UserError
from argosy.base.places import which
from argosy.deploy.lifecycle import control_socket, systemd
from argosy.deploy.lifecycle.head_start import HeadStart
from argosy.deploy.linux import children, locks, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.spec import cluster, node_stop
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError
from argosy.deploy.spec.cluster import current as current
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import SUPERVISOR
from argosy.host import real_host

SUPERVISOR_UP_S: Final = 20.0
PING_S: Final = 5.0
STOP_S: Final = 40.0
WELL_S: Final = 60.0
FRUGAL_POLL_S: Final = 0.05
"""The poll interval for operations that take seconds and need the CPU themselves."""
STEADY_S: Final = 2.0
"""The uptime after which a restarted process counts as healthy. Most broken ones exit at once."""


class LaunchError(UserError):
    """Something failed to start or stop. The message says what, and where to look."""


@contextlib.contextmanager
def changing(layout: Layout) -> Iterator[None]:
    """Hold the lock for changing a cluster. Raises LaunchError if another command holds it."""
    folder = os.path.dirname(layout.run)
    os.makedirs(folder, mode=0o755, exist_ok=True)
    try:
        with contextlib.ExitStack() as held:
            with locks.hold(layout.renewal_lock_file):
                held.enter_context(locks.hold(layout.lock_file, wait=False))
            # Even a command that fails may have started a supervisor, which must not stay in the login session.
            held.callback(systemd.hand_over, layout)
            yield
    except BlockingIOError:
        raise LaunchError(f"another argosy command is changing cluster {layout.name!r}") from None
    finally:
        with contextlib.suppress(OSError):
            os.rmdir(folder)


def reserve_port(config: ClusterConfig, layout: Layout, asked: int, default: int) -> ClusterConfig:
    """Choose a new cluster's API port and reserve it by saving the configuration. Raises NotReady.

    The ports of stopped or starting clusters count as taken, even though nothing listens on them.
    """
    from argosy.deploy.lifecycle.host_access import published_ports
    from argosy.deploy.machine import preflight

    with locks.hold(f"{os.path.dirname(layout.run)}/.port.lock"):
        ports = set()
        for name in cluster.clusters():
            with contextlib.suppress(ConfigError, ValueError):
                found = cluster.load(Layout(name))
                if found is not None and found.has_control_plane and name != layout.name:
                    ports.add(found.port)
        config = published_ports.settle(replace(config, port=preflight.choose_port(asked, default, ports)))
        preflight.check_file_system(config)
        cluster.save(config, layout)
    return config


def is_running(layout: Layout) -> bool:
    """Return whether a supervisor is listening, even one that is too busy to respond."""
    try:
        control_socket.call(layout, "ping", timeout_s=PING_S)
    except control_socket.Silent:
        return True
    except control_socket.ControlError:
        return False
    return True


def prepare(config: ClusterConfig, layout: Layout) -> None:
    """Write what must be on disk before the first process starts, such as the configuration and certificates."""
    from argosy.deploy.images import local_registry
    from argosy.deploy.lifecycle import cleanup
    from argosy.deploy.lifecycle.credentials import certificates
    from argosy.deploy.network.network import topology_of

    cleanup.forget_logs(layout)
    for folder, mode in ((layout.state, 0o700), (layout.run, 0o700), (layout.logs, 0o755)):
        os.makedirs(folder, mode=mode, exist_ok=True)
    cluster.save(config, layout)
    certificates.ensure(layout, config, topology_of(layout, config), real_host())
    local_registry.prepare(layout, config)


def start_supervisor(layout: Layout, begun: HeadStart | None = None) -> None:
    """Start a detached supervisor, reusing `begun` if given, and wait until it responds.

    Raises LaunchError with the tail of its log.
    """
    os.makedirs(layout.logs, exist_ok=True)
    line = [sys.executable, "-m", SUPERVISOR, "--name", layout.name, "--log-file", layout.log("supervisor")]
    line += ["--wait-s", str(time_limits.wait_s())] if time_limits.wait_s() else []
    with begun or HeadStart() as head_start, open(layout.error_log("supervisor"), "ab") as output:
        head_start.go_on(line, output.fileno())
        process = head_start.process
        up = wait_until(lambda: process.poll() is not None or is_running(layout), time_limits.step_s(SUPERVISOR_UP_S))
        if process.poll() is not None or not up:
            said = head_start.errors() or tail(layout.log("supervisor"))
            raise LaunchError(f"the supervisor did not come up: {said}")


def check_supervised(layout: Layout) -> None:
    """Raise LaunchError, with the tail of the log, if the supervisor has exited or a process is crash-looping."""
    try:
        failing = control_socket.call(layout, "failing", timeout_s=5.0)
    except control_socket.NotRunning:
        output = tail(layout.error_log("supervisor"))
        raise LaunchError(f"the supervisor exited: {output}") from None
    except control_socket.ControlError:
        return
    for name, ended in failing.items():
        errors = layout.error_log(name)
        path = errors if os.path.exists(errors) and os.path.getsize(errors) else layout.log(name)
        raise LaunchError(f"{name} is not running ({ended}): {tail(path)}")


def _is_well(layout: Layout) -> bool:
    """Return whether all supervised processes are healthy, ignoring those inside nodes. Raises LaunchError."""
    check_supervised(layout)
    try:
        found = control_socket.call(layout, "status", timeout_s=time_limits.attempt_s(5.0), brief=True)
    except control_socket.ControlError:
        return False
    down = {item["name"] for item in found["nodes"] if item["crashed"] or item["leaving"]}
    own = [item for item in found["processes"] if "/" not in item["name"] and item["name"] not in down]
    return all(item["healthy"] and (not item["restarts"] or item["up_s"] >= STEADY_S) for item in own)


def await_well(layout: Layout) -> None:
    """Wait until every process is healthy, unless faults have been injected. Raises LaunchError on timeout."""
    limit_s = time_limits.step_s(WELL_S)
    if not os.path.isdir(layout.chaos) and not wait_until(lambda: _is_well(layout), limit_s, FRUGAL_POLL_S):
        raise LaunchError(f"not every process is healthy; run `argosy status{which(layout.name)}` to see which")


def tail(path: str, lines: int = 5) -> str:
    """Return the last lines of a log, for an error message."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return f"{path} ends with:\n" + "".join(file.readlines()[-lines:])
    except OSError:
        return f"{path} does not exist"


def stop(layout: Layout) -> None:
    """Stop the cluster, gracefully if a supervisor responds, and delete it. Raises CleanupError."""
    from argosy.deploy.lifecycle import cleanup

    if os.path.isdir(layout.chaos):
        from argosy.deploy.chaos import inject

        inject.heal_leftovers(layout)
    cleanup.disown(layout)
    with contextlib.suppress(control_socket.ControlError):
        _end_supervisor(layout, remove=True)
    cleanup.remove(layout)


def halt(layout: Layout) -> None:
    """Stop the cluster gracefully and keep its state. Pods get their grace period.

    Raises ControlError, ConfigError, or LaunchError on timeout.
    """
    if not _end_supervisor(
        layout, remove=False, within_s=time_limits.step_s(STOP_S) + node_stop.most_s(current(layout))
    ):
        raise LaunchError(f"the supervisor did not exit: {tail(layout.log('supervisor'))}")


def _end_supervisor(layout: Layout, *, remove: bool, within_s: float = STOP_S) -> bool:
    """Stop the supervisor and its children, and return whether it exited in time. Raises ControlError."""
    pid = int(control_socket.call(layout, "stop", timeout_s=time_limits.step_s(5.0), remove=remove)["pid"])
    return wait_until(lambda: children.start_ticks(pid) == 0, within_s, FRUGAL_POLL_S)


def reload(config: ClusterConfig, layout: Layout) -> None:
    """Save a changed configuration and make the supervisor apply it. Raises ControlError."""
    from argosy.deploy.nodes import node

    prepare(config, layout)
    node.compile_packages()
    control_socket.call(layout, "reload", timeout_s=time_limits.step_s(control_socket.CALL_TIMEOUT_S))


def status(layout: Layout, memory: bool = True) -> dict[str, Any]:
    """Return the status of every process and node. Raises NotRunning or ControlError.
    With `memory`, also measure each process's memory use, which is slower.
    """
    return control_socket.call(layout, "status", memory=memory)
