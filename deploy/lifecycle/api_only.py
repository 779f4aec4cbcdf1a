"""Starts the one process of a cluster that is its API only (`argosy.api_only`).

It loads its modules while configuration and certificates are written, which takes it longer. Then it gets its
listening socket, which is taken as soon as the port is chosen: nobody else can have it meanwhile.
"""

from __future__ import annotations

import contextlib
import os
import select
import socket
import subprocess
import sys
from typing import Final

from argosy.base.places import SAFE
from argosy.deploy.lifecycle import cleanup, launch
from argosy.deploy.lifecycle.crash_safety import transitions
from argosy.deploy.lifecycle.credentials import certificates
from argosy.deploy.linux import netns, time_limits
from argosy.deploy.machine import preflight
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.topology import LOOPBACK, Surroundings, on_machine
from argosy.host import real_host

PROCESS: Final = "control-plane"
"""Its name in `argosy status` and `argosy logs`."""
READY: Final = b"ready"
"""What it says then."""
READY_S: Final = 120.0


class Starting:
    """A process that loads its modules, and goes on once it is told."""

    def __init__(self, layout: Layout) -> None:
        """Raises OSError."""
        self._layout = layout
        self._is_told = False
        self._link, theirs = socket.socketpair()
        cleanup.forget_logs(layout)
        for folder in (layout.state, layout.run, layout.logs):
            os.makedirs(folder, mode=0o700, exist_ok=True)
        flags = ["--name", layout.name, "--log-file", layout.log(PROCESS)]
        with theirs, open(layout.error_log(PROCESS), "ab") as output:
            self._process = subprocess.Popen(
                [sys.executable, "-m", "argosy.api_only", *flags],
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                stderr=output,
                start_new_session=True,
                cwd="/",
                env={**os.environ, **SAFE},
            )

    def prepare(self, config: ClusterConfig) -> None:
        """Take its port, and write what it reads. Raises NotReady, OSError."""
        try:
            self._listener = netns.listening("", LOOPBACK, config.port)
        except OSError as error:
            raise preflight.NotReady(f"cannot listen on {LOOPBACK}:{config.port}: {error.strerror}") from None
        cluster.save(config, self._layout)
        certificates.ensure(self._layout, config, on_machine(config, Surroundings()), real_host())

    def finish(self) -> None:
        """Let it go on, and wait until the API answers. Raises LaunchError with the end of its log."""
        with self._link, self._listener, transitions.starting(self._layout, self._process.pid):
            self._is_told = True
            with contextlib.suppress(BrokenPipeError):
                socket.send_fds(self._link, [b"go"], [self._listener.fileno()])
            if not select.select([self._link], [], [], time_limits.step_s(READY_S))[0] or not self._link.recv(
                len(READY)
            ):
                self._kill()
                errors = self._layout.error_log(PROCESS)
                path = errors if os.path.getsize(errors) else self._layout.log(PROCESS)
                raise launch.LaunchError(f"the API server did not come up: {launch.tail(path)}")

    def cancel(self) -> None:
        """Once it was told to go on, its cluster is there, and what disturbs the wait leaves it alone."""
        if not self._is_told:
            self._kill()

    def _kill(self) -> None:
        self._process.kill()
        self._process.wait()
