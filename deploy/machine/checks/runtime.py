"""Checks that containerd and an OCI runtime work together."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from argosy.deploy.linux import programs, versions
from argosy.deploy.machine import packages
from argosy.deploy.machine.checks.result import Plan, Result, Status, install
from argosy.deploy.nodes import oci_runtime

LEAST_CONTAINERD: Final = (1, 6)
"""The first release that serves CRI v1."""


def check(_plan: Plan) -> Iterator[Result]:
    """Report the runtime that nodes will use, or which versions clash."""
    if programs.find("containerd") is None or not any(map(programs.find, packages.RUNTIMES)):
        yield Result(Status.NOT_CHECKED, "containerd, or both crun and runc, are not installed")
        return
    found = oci_runtime.installed()
    if found.containerd is None:
        yield Result(Status.PROBLEM, f"`{programs.find('containerd')} --version` fails", "reinstall containerd")
    elif found.containerd and found.containerd < LEAST_CONTAINERD:
        message = f"containerd {versions.text(found.containerd)} does not serve CRI v1"
        yield Result(Status.PROBLEM, message, f"install containerd {versions.text(LEAST_CONTAINERD)} or newer")
    elif found.choice() == "crun" and found.has_crun_profile:
        message = "with AppArmor's profile for crun, containers that forbid privilege escalation cannot send signals"
        yield Result(Status.WARNING, f"{found}; {message}", install("runc"))
    elif choice := found.choice():
        yield Result(Status.OK, f"{found}; pods run with {choice}")
    elif found.crun is None:
        yield Result(Status.PROBLEM, "neither `crun --version` nor `runc --version` works", install("runc"))
    else:
        yield Result(
            Status.PROBLEM,
            f"containerd {versions.text(found.containerd)} cannot start pods with crun {versions.text(found.crun)}, "
            "which rejects its OCI version, and there is no working runc",
            f"{install('runc')}, or install crun {versions.text(oci_runtime.CRUN_FOR_ANY_SPEC)} or newer",
        )


def lacks_runc() -> bool:
    """Return whether installing runc would give an installed containerd a runtime that works."""
    found = oci_runtime.installed()
    return found.containerd is not None and found.choice() is None and not packages.is_there("runc")
