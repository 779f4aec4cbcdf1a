"""Checks that the system packages and Python libraries that clusters need are installed."""

from __future__ import annotations

from collections.abc import Iterator

from argosy.base import extra
from argosy.deploy.machine import packages
from argosy.deploy.machine.checks.result import Plan, Result, Status


def check(plan: Plan) -> Iterator[Result]:
    """Report what `argosy setup` or pip would have to install."""
    missing = packages.missing(uplink=plan.uplink) if plan.nodes else [] if packages.is_there("ip") else ["ip"]
    if missing:
        yield Result(
            Status.PROBLEM,
            f"this machine lacks {', '.join(missing)}",
            "run `argosy setup` to install what is missing",
        )
    else:
        yield Result(Status.OK, "the required programs are installed")
    if advice := extra.advice():
        message, _, command = advice.partition(": ")
        yield Result(Status.PROBLEM, message, command)
