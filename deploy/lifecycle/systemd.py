"""A cluster's part of this machine as a systemd service, so that it comes back after a reboot.

systemd runs `argosy up`, which starts again whatever is missing, and then watches the supervisor that this leaves.
`argosy service` is the command line's side.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
from typing import Final

from argosy.deploy.lifecycle import control_socket
from argosy.deploy.machine.installation import BOOTED
from argosy.deploy.spec import cluster, node_stop
from argosy.deploy.spec.layout import Layout
from argosy.errors import UserError
from argosy.places import which

FOLDER: Final = "/etc/systemd/system"
TIMEOUT_S: Final = 900.0
"""systemd's own limits, below, are shorter."""
STOP_S: Final = 90.0
"""For all but the nodes, whose pods have a grace period."""

TEXT: Final = """\
[Unit]
Description=Argosy: what of cluster {name} is on this machine
Wants=network-online.target
After=network-online.target
ConditionPathExists={config_file}
StartLimitIntervalSec=0

[Service]
Type=forking
PIDFile={pid_file}
Environment={kubeconfig}
ExecStart={python} -P -m argosy.cli up --name {name}
# A supervisor's children live on when it is killed, and the next one takes them over.
KillMode=process
OOMPolicy=continue
Restart=on-failure
RestartSec=5s
TimeoutStartSec=10min
TimeoutStopSec={stop_s:.0f}
LimitNOFILE=1048576
TasksMax=infinity

[Install]
WantedBy=multi-user.target
"""


class SystemdError(UserError):
    """systemd is not there or refuses; the message says why."""


def unit_name(layout: Layout) -> str:
    return f"argosy-{layout.name}.service"


def unit_text(layout: Layout, kubeconfig: str, python: str = sys.executable) -> str:
    """The unit's file. `kubeconfig` is where the cluster's context is written. Raises ConfigError."""
    config = cluster.load(layout)
    return TEXT.format(
        name=layout.name,
        config_file=layout.config_file,
        pid_file=layout.pid_file,
        kubeconfig=_quote(f"KUBECONFIG={kubeconfig}"),
        python=_quote(python),
        stop_s=STOP_S + (node_stop.most_s(config) if config is not None else 0.0),
    )


def _quote(word: str) -> str:
    """One word of a unit file (systemd.syntax(7)); `%` begins a specifier there."""
    escaped = word.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
    return f'"{escaped}"'


def install(layout: Layout, kubeconfig: str) -> str:
    """Have systemd keep the cluster's part from now on, and start it at every boot. Gives the unit's file.

    What runs goes on. Raises SystemdError, ControlError, ConfigError, OSError.
    """
    if not os.path.isdir(BOOTED):
        raise SystemdError(
            f"this machine's init is not systemd: have yours run `argosy up{which(layout.name)}` at boot"
        )
    path = f"{FOLDER}/{unit_name(layout)}"
    with open(path, "w", encoding="utf-8") as file:
        file.write(unit_text(layout, kubeconfig))
    _systemctl("daemon-reload")
    _systemctl("enable", unit_name(layout))
    if _systemctl("show", "--property=ActiveState", "--value", unit_name(layout)) != "active":
        # systemd only notices the end of its own children: the next supervisor is one, and adopts what runs.
        with contextlib.suppress(control_socket.NotRunning, ProcessLookupError):
            os.kill(int(control_socket.call(layout, "ping")["pid"]), signal.SIGKILL)
        _systemctl("start", unit_name(layout))
    return path


def remove(layout: Layout) -> bool:
    """Take the unit away and leave running what runs; whether there was one. Raises SystemdError, OSError."""
    path = f"{FOLDER}/{unit_name(layout)}"
    if not os.path.exists(path):
        return False
    if os.path.isdir(BOOTED):
        _systemctl("disable", unit_name(layout))
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
    if os.path.isdir(BOOTED):
        _systemctl("daemon-reload")
    return True


def _systemctl(*arguments: str) -> str:
    """What it prints. Raises SystemdError."""
    try:
        done = subprocess.run(
            ["systemctl", *arguments], capture_output=True, text=True, check=False, timeout=TIMEOUT_S
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise SystemdError(f"systemctl {' '.join(arguments)}: {error}") from None
    if done.returncode != 0:
        raise SystemdError(f"systemctl {' '.join(arguments)}: {done.stderr.strip()}")
    return done.stdout.strip()
