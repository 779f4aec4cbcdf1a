"""Starts the single process of an API-only cluster (`argosy.api_only`).

The process imports its modules while the configuration and certificates are written. It then receives its listening
socket, which was bound as soon as the port was chosen so that nothing else could take it.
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
"""The process's name in `argosy status` and `argosy logs`."""
READY: Final = b"ready"
"""The message that the process sends once the API is ready."""
READY_S: Final = 120.0


class Starting:
    """An API-only cluster's process that is started early: it imports its modules and then waits for `finish`."""

    def __init__(self, layout: Layout) -> None:
        """Start the process. Raises OSError."""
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
        """Bind the port, and write the configuration and certificates. Raises NotReady or OSError."""
        try:
            self._listener = netns.listening("", LOOPBACK, config.port)
        except OSError as error:
            raise preflight.NotReady(f"cannot listen on {LOOPBACK}:{config.port}: {error.strerror}") from None
        cluster.save(config, self._layout)
        certificates.ensure(self._layout, config, on_machine(config, Surroundings()), real_host())

    def finish(self) -> None:
        """Let the process continue, and wait until the API is ready. Raises LaunchError with the tail of its log."""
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
        """Kill the process, unless `finish` has already let it start the cluster."""
        if not self._is_told:
            self._kill()

    def _kill(self) -> None:
        self._process.kill()
        self._process.wait()
