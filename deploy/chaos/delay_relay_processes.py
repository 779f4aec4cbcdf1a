"""Starts and stops the `delay_relay` processes, which delay links on kernels without netem."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import signal
import sys
from collections.abc import Mapping
from typing import Any, Final

from argosy.deploy.chaos.fault import FaultError
from argosy.deploy.linux import children, netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.network.lan import BRIDGE_NAME, veth_name
from argosy.deploy.rootless import limits
from argosy.deploy.spec.layout import Layout

START_TIMEOUT_S: Final = 15.0
STOP_TIMEOUT_S: Final = 5.0


def relay_port_name(member: str) -> str:
    """Return the name of the TAP device that replaces a LAN host's veth on the bridge while its link is being
    delayed.
    """
    return f"d-{member}" if len(member) <= 13 else "d-" + hashlib.sha256(member.encode()).hexdigest()[:12]


def ensure_relay(layout: Layout, member: str, flags: Mapping[str, float]) -> None:
    """Start a `delay_relay` process that adds latency to the link of the LAN host `member`, unless one runs with
    these flags.

    Raises FaultError, CommandError or OSError.
    """
    if not limits.can_open_tun():
        raise FaultError(f"without netem, a delay needs {limits.TUN_DEVICE}, which you cannot open: {limits.TUN_FIX}")
    lan = layout.netns_name("lan")
    wanted = {"flags": dict(flags), "index": _ifindex(lan, veth_name(member))}
    record = _read_record(layout, member)
    if (
        record
        and {key: record[key] for key in wanted} == wanted
        and _is_running(record)
        and _ifindex(lan, relay_port_name(member))
    ):
        return
    stop_relay(layout, member)
    line = [
        sys.executable,
        "-m",
        "argosy.deploy.chaos.delay_relay",
        "--cable",
        veth_name(member),
        "--port",
        relay_port_name(member),
    ]
    for name, value in flags.items():
        line += ["--" + name.replace("_", "-"), f"{value:g}"]
    process = f"chaos-delay-{member}"
    running = children.spawn(
        [*line, "--bridge", BRIDGE_NAME, "--log-file", layout.log_file(process)],
        namespace=layout.netns_path("lan"),
        log=layout.error_log_file(process),
        sockets={},
        environment={**children.inherit_environment(("PATH", "PYTHONPATH")), **children.LOW_OVERHEAD_ENV},
    )
    with open(_record_path(layout, member), "w", encoding="utf-8") as file:
        json.dump({**wanted, "pid": running.pid, "ticks": running.start_ticks}, file)
    ready = f'"ifname":"{relay_port_name(member)}"'

    def plugged() -> bool:
        shown = netns.run_command(["ip", "-n", lan, "-j", "link", "show", "master", BRIDGE_NAME])
        return ready in shown or children.read_start_ticks(running.pid) == 0

    up = wait_until(plugged, START_TIMEOUT_S) and children.read_start_ticks(running.pid)
    os.close(running.pidfd)
    if not up:
        stop_relay(layout, member)
        raise FaultError(f"the delay relay for {member} did not start; see {layout.log_file(process)}")


def stop_relay(layout: Layout, member: str) -> None:
    """Stop the process that delays the link of the LAN host `member`, and reattach its veth to the bridge. Raises
    CommandError.
    """
    record = _read_record(layout, member)
    if record is not None and _is_running(record):
        with contextlib.suppress(ProcessLookupError):
            os.kill(record["pid"], signal.SIGTERM)
        if not wait_until(lambda: not _is_running(record), STOP_TIMEOUT_S):
            with contextlib.suppress(ProcessLookupError):
                os.kill(record["pid"], signal.SIGKILL)
    lan = layout.netns_name("lan")
    # This also stops an unrecorded relay, which exits when its port is deleted.
    netns.run_ip_batch(
        [f"link del {relay_port_name(member)}", f"link set {veth_name(member)} master {BRIDGE_NAME} up"],
        lan,
        force=True,
    )
    with contextlib.suppress(FileNotFoundError):
        os.unlink(_record_path(layout, member))


def _record_path(layout: Layout, member: str) -> str:
    return f"{layout.chaos_dir}/{member}.relay"


def _read_record(layout: Layout, member: str) -> dict[str, Any] | None:
    """Return the saved PID, start time, flags and veth index of the process that delays a LAN host's link, or
    None.
    """
    try:
        with open(_record_path(layout, member), encoding="utf-8") as file:
            read: dict[str, Any] = json.load(file)
        return read if {"pid", "ticks", "flags", "index"} <= read.keys() else None
    except (OSError, ValueError):
        return None


def _is_running(record: Mapping[str, Any]) -> bool:
    return bool(children.read_start_ticks(record["pid"]) == record["ticks"])


def _ifindex(namespace: str, device: str) -> int:
    """Return a device's ifindex, which changes when it is recreated, or 0 if it does not exist."""
    try:
        return int(json.loads(netns.run_command(["ip", "-n", namespace, "-j", "link", "show", device]))[0]["ifindex"])
    except netns.CommandError:
        return 0
