"""Checks that containerd can load AppArmor profiles on a host that has AppArmor enabled."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from argosy.deploy.machine.checks.result import Plan, Result, Status

ENABLED: Final = "/sys/module/apparmor/parameters/enabled"
SECURITYFS: Final = "/sys/kernel/security/apparmor"
PARSER: Final = "/sbin/apparmor_parser"
"""containerd looks for it at this path."""


def check(_plan: Plan) -> Iterator[Result]:
    """Report what keeps profiles from being enforced."""
    is_enabled = False
    with contextlib.suppress(OSError):
        is_enabled = Path(ENABLED).read_text("ascii").startswith("Y")
    if not is_enabled:
        yield Result(Status.OK, "AppArmor is not enabled; pods that ask for a profile are rejected")
    elif not os.path.exists(PARSER):
        message = f"AppArmor is enabled, but without {PARSER} no profile can be loaded"
        yield Result(Status.WARNING, message, "install the package apparmor (apparmor-parser on openSUSE)")
    elif not os.path.exists(SECURITYFS):
        fix = f"run `sudo mount -t securityfs securityfs {os.path.dirname(SECURITYFS)}`"
        yield Result(Status.WARNING, "AppArmor is enabled, but securityfs is not mounted", fix)
    else:
        yield Result(Status.OK, "AppArmor is enabled")
