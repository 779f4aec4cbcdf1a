"""Defines a check's input and output. A check is a function from a `Plan` to `Result`s that changes nothing."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from argosy.deploy.machine import packages


@dataclass(frozen=True)
class Plan:
    """The kind of cluster that the host is checked for."""

    nodes: bool = True
    """False for a control plane without nodes."""
    uplink: bool = True
    is_start: bool = False
    """True when a command is about to start a cluster, and false for `doctor` and `setup`."""


class Status(StrEnum):
    """The outcome of a check."""

    OK = "ok"
    WARNING = "warning"
    """Clusters start, but a feature or a way of running them is affected."""
    PROBLEM = "problem"
    """Clusters do not work. A start is refused."""
    NOT_CHECKED = "not checked"


@dataclass(frozen=True)
class Result:
    """One thing that a check found. Every warning and problem has a fix."""

    status: Status
    message: str
    fix: str = ""

    def __str__(self) -> str:
        return f"{self.message}: {self.fix}" if self.fix else self.message


def install(*missing: str) -> str:
    """Return the fix that installs these keys of `packages.NAMES` on this distribution."""
    family = packages.distribution().family
    names = packages.names(missing, family)
    return f"run `sudo {packages.command(names, family)}`" if family else f"install {' '.join(names)}"
