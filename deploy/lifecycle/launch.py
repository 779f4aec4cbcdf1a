"""A cluster starts, is changed and ends: what the commands ask of its supervisor, which does the keeping.

The command line and `argosy.testing` call it.
"""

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
"""For what takes seconds, and needs the processor itself."""
STEADY_S: Final = 2.0
"""One that was started again is taken as well only then: most that cannot run end at once."""


class LaunchError(UserError):
    """Something did not come up or go down; the message says what and where to look."""


@contextlib.contextmanager
def changing(layout: Layout) -> Iterator[None]:
    """One command at a time changes a cluster. Raises LaunchError when another is at it."""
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
    """Give a new cluster its port and write it down, so that no other cluster gets it. Raises NotReady.

    Ports of clusters that are stopped, or about to start, are theirs though nothing listens yet.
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
    """Whether a supervisor listens. One that is too busy to answer runs: no second one may be started beside it."""
    try:
        control_socket.call(layout, "ping", timeout_s=PING_S)
    except control_socket.Silent:
        return True
    except control_socket.ControlError:
        return False
    return True


def prepare(config: ClusterConfig, layout: Layout) -> None:
    """Everything that is on disk before the first process starts: configuration, certificates."""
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
    """Start it, detached, or let one go on that has `begun`, and wait until it answers.

    Raises LaunchError with the end of its log."""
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
    """Raises LaunchError, with the end of its log, when the supervisor is gone or a process ends time and again."""
    try:
        failing = control_socket.call(layout, "failing", timeout_s=5.0)
    except control_socket.NotRunning:
        output = tail(layout.error_log("supervisor"))
        raise LaunchError(f"the supervisor ended: {output}") from None
    except control_socket.ControlError:
        return
    for name, ended in failing.items():
        errors = layout.error_log(name)
        path = errors if os.path.exists(errors) and os.path.getsize(errors) else layout.log(name)
        raise LaunchError(f"{name} does not run ({ended}): {tail(path)}")


def _is_well(layout: Layout) -> bool:
    """Whether every process that the supervisor keeps is well (what nodes keep inside is not looked at).

    Raises LaunchError as `check_supervised` does.
    """
    check_supervised(layout)
    try:
        found = control_socket.call(layout, "status", timeout_s=time_limits.attempt_s(5.0), brief=True)
    except control_socket.ControlError:
        return False
    down = {item["name"] for item in found["nodes"] if item["crashed"] or item["leaving"]}
    own = [item for item in found["processes"] if "/" not in item["name"] and item["name"] not in down]
    return all(item["healthy"] and (not item["restarts"] or item["up_s"] >= STEADY_S) for item in own)


def await_well(layout: Layout) -> None:
    """Until every process is well, but for what faults keep from it. Raises LaunchError."""
    limit_s = time_limits.step_s(WELL_S)
    if not os.path.isdir(layout.chaos) and not wait_until(lambda: _is_well(layout), limit_s, FRUGAL_POLL_S):
        raise LaunchError(f"not every process is well; `argosy status{which(layout.name)}` tells which")


def tail(path: str, lines: int = 5) -> str:
    """The end of a log, for an error message."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return f"{path} ends with:\n" + "".join(file.readlines()[-lines:])
    except OSError:
        return f"{path} is not there"


def stop(layout: Layout) -> None:
    """End the cluster in order where a supervisor answers; then remove whatever is left. Raises CleanupError."""
    from argosy.deploy.lifecycle import cleanup

    if os.path.isdir(layout.chaos):
        from argosy.deploy.chaos import inject

        inject.heal_leftovers(layout)
    cleanup.disown(layout)
    with contextlib.suppress(control_socket.ControlError):
        _end_supervisor(layout, remove=True)
    cleanup.remove(layout)


def halt(layout: Layout) -> None:
    """End what runs, in order, and keep everything: pods have their grace period.

    Raises ControlError, ConfigError, and LaunchError when it takes too long.
    """
    if not _end_supervisor(
        layout, remove=False, within_s=time_limits.step_s(STOP_S) + node_stop.most_s(current(layout))
    ):
        raise LaunchError(f"the supervisor does not end: {tail(layout.log('supervisor'))}")


def _end_supervisor(layout: Layout, *, remove: bool, within_s: float = STOP_S) -> bool:
    """Whether it ended in time, and all that it runs with it. Raises ControlError where none answers."""
    pid = int(control_socket.call(layout, "stop", timeout_s=time_limits.step_s(5.0), remove=remove)["pid"])
    return wait_until(lambda: children.start_ticks(pid) == 0, within_s, FRUGAL_POLL_S)


def reload(config: ClusterConfig, layout: Layout) -> None:
    """Make a changed configuration true. Raises ControlError."""
    from argosy.deploy.nodes import node

    prepare(config, layout)
    node.compile_packages()
    control_socket.call(layout, "reload", timeout_s=time_limits.step_s(control_socket.CALL_TIMEOUT_S))


def status(layout: Layout, memory: bool = True) -> dict[str, Any]:
    """Every process and node; with what memory they use, which takes longer. Raises NotRunning, ControlError."""
    return control_socket.call(layout, "status", memory=memory)
