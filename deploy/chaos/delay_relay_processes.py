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
from argosy.deploy.network.lan import BRIDGE, cable
from argosy.deploy.spec.layout import Layout

START_S: Final = 15.0
END_S: Final = 5.0


def port(member: str) -> str:
    """Return the name of the relay's bridge port, which replaces the member's veth."""
    return f"d-{member}" if len(member) <= 13 else "d-" + hashlib.sha256(member.encode()).hexdigest()[:12]


def ensure(layout: Layout, member: str, flags: Mapping[str, float]) -> None:
    """Ensure that a relay with these flags carries the member's frames.

    Raises FaultError, CommandError or OSError.
    """
    lan = layout.namespace("lan")
    wanted = {"flags": dict(flags), "index": _index(lan, cable(member))}
    note = _note(layout, member)
    if note and {key: note[key] for key in wanted} == wanted and _lives(note) and _index(lan, port(member)):
        return
    end(layout, member)
    line = [sys.executable, "-m", "argosy.deploy.chaos.delay_relay", "--cable", cable(member), "--port", port(member)]
    for name, value in flags.items():
        line += ["--" + name.replace("_", "-"), f"{value:g}"]
    process = f"chaos-delay-{member}"
    running = children.spawn(
        [*line, "--bridge", BRIDGE, "--log-file", layout.log(process)],
        namespace=layout.namespace_path("lan"),
        log=layout.error_log(process),
        sockets={},
        environment={**children.inherit_environment(("PATH", "PYTHONPATH")), **children.FRUGAL},
    )
    with open(_file(layout, member), "w", encoding="utf-8") as file:
        json.dump({**wanted, "pid": running.pid, "ticks": running.ticks}, file)
    ready = f'"ifname":"{port(member)}"'

    def plugged() -> bool:
        shown = netns.tool(["ip", "-n", lan, "-j", "link", "show", "master", BRIDGE])
        return ready in shown or children.start_ticks(running.pid) == 0

    up = wait_until(plugged, START_S) and children.start_ticks(running.pid)
    os.close(running.pidfd)
    if not up:
        end(layout, member)
        raise FaultError(f"the delay relay for {member} did not start; see {layout.log(process)}")


def end(layout: Layout, member: str) -> None:
    """Stop the member's relay and reattach its veth to the bridge. Raises CommandError."""
    note = _note(layout, member)
    if note is not None and _lives(note):
        with contextlib.suppress(ProcessLookupError):
            os.kill(note["pid"], signal.SIGTERM)
        if not wait_until(lambda: not _lives(note), END_S):
            with contextlib.suppress(ProcessLookupError):
                os.kill(note["pid"], signal.SIGKILL)
    lan = layout.namespace("lan")
    # This also stops an unrecorded relay, which exits when its port is deleted.
    netns.batch([f"link del {port(member)}", f"link set {cable(member)} master {BRIDGE} up"], lan, force=True)
    with contextlib.suppress(FileNotFoundError):
        os.unlink(_file(layout, member))


def _file(layout: Layout, member: str) -> str:
    return f"{layout.chaos}/{member}.relay"


def _note(layout: Layout, member: str) -> dict[str, Any] | None:
    """Return the record that `ensure` wrote for the relay, or None."""
    try:
        with open(_file(layout, member), encoding="utf-8") as file:
            read: dict[str, Any] = json.load(file)
        return read if {"pid", "ticks", "flags", "index"} <= read.keys() else None
    except (OSError, ValueError):
        return None


def _lives(note: Mapping[str, Any]) -> bool:
    return bool(children.start_ticks(note["pid"]) == note["ticks"])


def _index(namespace: str, device: str) -> int:
    """Return a device's ifindex, which changes when it is recreated, or 0 if it does not exist."""
    try:
        return int(json.loads(netns.tool(["ip", "-n", namespace, "-j", "link", "show", device]))[0]["ifindex"])
    except netns.CommandError:
        return 0
