"""Installs Debian's packages, and keeps to the programs: what packages would start, or start at boot, they do not.

Services that were there go on as they are. Nothing of how this is done is left behind.
"""

from __future__ import annotations

import contextlib
import glob
import os
import shutil
import subprocess
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from argosy.deploy.machine.packages import FAMILIES, SERVICES
from argosy.errors import UserError

POLICY: Final = "/usr/sbin/policy-rc.d"
"""Asked before a package starts a service (invoke-rc.d(8)); 101 forbids it."""
BOOTED: Final = "/run/systemd/system"
"""There when systemd is the machine's init (sd_booted(3))."""
GIVES_WAY: Final = {"busybox"}
"""What may go: busybox-static has all of it."""


class InstallationError(UserError):
    """The packages are not installed; the message says why."""


def install(packages: Collection[str]) -> None:
    """apt's own output tells how it goes. Raises InstallationError."""
    line = [*FAMILIES["debian"].split(), *packages]
    _run(["apt-get", "update", "-q"], "the package lists cannot be fetched")
    _check_removals(line)
    services = [SERVICES[name] for name in packages if name in SERVICES]
    with _not_started(services):
        _run([line[0], "-q", "-y", *line[1:]], "the packages cannot be installed")
    for service in services:
        _disable(service)


def _check_removals(line: Sequence[str]) -> None:
    """Raises InstallationError where a package that is there would have to go."""
    simulated = _run([line[0], "-s", *line[1:]], "the packages cannot be installed", quiet=True)
    gone = {words[1] for words in map(str.split, simulated.splitlines()) if words[:1] == ["Remv"]} - GIVES_WAY
    if gone:
        raise InstallationError(
            f"{', '.join(sorted(gone))} would have to be removed for it; nothing is changed. To do it all the same: "
            + " ".join(line)
        )


@contextlib.contextmanager
def _not_started(services: Collection[str]) -> Iterator[None]:
    """Where this machine has a policy of its own, that holds."""
    if not services or os.path.lexists(POLICY):
        yield
        return
    names = "|".join(f"{name}|{name}.service" for name in services)
    with open(POLICY, "x", encoding="utf-8") as file:
        file.write(f'#!/bin/sh\ncase "$1" in {names}) exit 101 ;; esac\n')
    try:
        os.chmod(POLICY, 0o755)  # noqa: S103  # a program that dpkg runs
        yield
    finally:
        os.unlink(POLICY)


def _disable(service: str) -> None:
    """Raises InstallationError."""
    if shutil.which("systemctl") is None:
        # A container, say. The packages have written down all the same what systemd is to start.
        for unit in ("service", "socket"):
            for link in glob.glob(f"/etc/systemd/system/*.wants/{service}.{unit}"):
                os.unlink(link)
        return
    now = ["--now"] if os.path.isdir(BOOTED) else []
    _run(["systemctl", "disable", *now, service], f"{service} would start at each boot", quiet=True)


def _run(line: Sequence[str], failure: str, *, quiet: bool = False) -> str:
    """What it prints, if that is not for the user. Raises InstallationError."""
    output = subprocess.PIPE if quiet else None
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C.UTF-8"}
    try:
        done = subprocess.run(
            line, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, text=True, check=False
        )
    except OSError as error:
        raise InstallationError(f"{failure}: {line[0]}: {error.strerror}") from None
    if done.returncode != 0:
        said = f"\n{done.stderr.strip()}" if quiet else f"; {line[0]} says why above"
        raise InstallationError(f"{failure}{said}")
    return done.stdout or ""
