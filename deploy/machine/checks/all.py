"""Lists every check of a host, and runs those that apply to a plan."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from argosy.deploy.machine.checks import (
    addresses,
    apparmor,
    cgroups,
    cni,
    disk,
    firewall,
    inotify,
    kernel,
    kubectl,
    namespaces,
    nginx,
    ports,
    programs,
    runtime,
)
from argosy.deploy.machine.checks.result import Plan, Result, Status


@dataclass(frozen=True)
class Check:
    """A subject and the function that checks it."""

    name: str
    run: Callable[[Plan], Iterable[Result]]
    at_start: bool = False
    """Whether every start runs it too. Such a check must take only milliseconds."""
    is_for_nodes: bool = True
    """False if a control plane without nodes needs it as well."""


ALL: Final = (
    Check("programs", programs.check, at_start=True, is_for_nodes=False),
    Check("kernel", kernel.check, at_start=True),
    Check("namespaces", namespaces.check),
    Check("cgroups", cgroups.check, at_start=True, is_for_nodes=False),
    Check("runtime", runtime.check, at_start=True),
    Check("cni", cni.check, at_start=True),
    Check("disk", disk.check, at_start=True, is_for_nodes=False),
    Check("addresses", addresses.check),
    Check("ports", ports.check, is_for_nodes=False),
    Check("firewall", firewall.check, is_for_nodes=False),
    Check("inotify", inotify.check),
    Check("apparmor", apparmor.check),
    Check("nginx", nginx.check),
    Check("kubectl", kubectl.check, is_for_nodes=False),
)


def run(plan: Plan) -> Iterator[tuple[str, Result]]:
    """Yield each result with the name of its check. A check that cannot read something is reported as not checked."""
    for check in ALL:
        if (check.at_start or not plan.is_start) and (plan.nodes or not check.is_for_nodes):
            try:
                for result in check.run(plan):
                    yield check.name, result
            except OSError as error:
                fix = "run it with sudo" if isinstance(error, PermissionError) else ""
                yield check.name, Result(Status.NOT_CHECKED, str(error), fix)
