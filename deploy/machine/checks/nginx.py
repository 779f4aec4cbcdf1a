"""Checks the nginx that serves Ingresses and Gateways. Clusters without them do not need one."""

from __future__ import annotations

from collections.abc import Iterator

from argosy.control_plane.ingress import nginx_modules, nginx_versions
from argosy.deploy.linux import programs, versions
from argosy.deploy.machine.checks.result import Plan, Result, Status, install


def check(_plan: Plan) -> Iterator[Result]:
    """Report an nginx that is missing or too old, and the features that this one lacks."""
    if programs.find("nginx") is None:
        yield Result(Status.WARNING, "nginx is not installed, which --ingress and --gateway need", install("nginx"))
        return
    version = nginx_modules.version()
    if not version:
        yield Result(Status.NOT_CHECKED, "`nginx -V` prints no version")
        return
    if why := nginx_versions.too_old(version):
        yield Result(Status.PROBLEM, why, "install a newer nginx")
        return
    name = f"nginx {versions.text(version)}"
    found = [
        Result(Status.WARNING, f"with {name}, {item.effect}", f"install nginx {versions.text(item.since)} or newer")
        for item in nginx_versions.lacking(version)
    ]
    if nginx_modules.stream() is None:
        message = f"{name} has no stream module, which Gateways need for TLS, TCP and UDP"
        found.append(Result(Status.WARNING, message, install("nginx's stream module")))
    yield from found or [Result(Status.OK, name)]
