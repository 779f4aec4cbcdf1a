"""Prepares the operator's process: its certificate, its arguments, and what it would find in its pod."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Mapping
from pathlib import Path

from argosy.explore.arguments import build_shell_command
from argosy.explore.run import identity, pod_root, webhooks
from argosy.explore.run.actions import send_objects
from argosy.explore.run.programs import Program
from argosy.explore.run.world import World
from argosy.explore.settings import Action, Settings, SetupError
from argosy.node_agent.pod_spec.environment import expand_variables


async def add_operator(world: World, settings: Settings, command: str) -> Program:
    """Register the shell command as the operator, and return it without starting it. Raises SetupError."""
    directory = world.sandbox.layout.directory
    tls = webhooks.issue_certificate(world, settings)
    certificates = {f"/{webhooks.CERTIFICATE_DIR}/{name}": data for name, data in tls.items()}
    _write_files(f"{directory}/scratch", certificates)
    variables = settings.environment
    files: dict[str, bytes | None] = {}
    if settings.workload is not None:
        pod = await identity.wait_for_pod(world, settings.workload, settings.disabled_controllers)
        variables = await identity.build_variables(world, pod) | variables
        files = {f"/tmp{path}": data for path, data in certificates.items()}  # noqa: S108  # the pod's own
        files |= identity.build_files(world, pod, settings.service_account, tls)
    if not world.operator_users:
        webhooks.WebhookRouter(world, tls["ca.crt"]).install()
        if problem := await send_objects(world.api, Action("apply", "webhooks", settings.webhooks)):
            raise SetupError(f"the setup fails: {problem}")
    pod_files = f"{directory}/pod"
    _write_files(pod_files, files)
    service = identity.build_api_variables(world.sandbox.port) if settings.is_in_cluster else {}
    arguments = [expand_variables(word, variables | service) for word in settings.arguments]
    prefix = []
    if settings.is_in_cluster:
        os.makedirs(f"{directory}/root", exist_ok=True)
        prefix = [sys.executable, "-I", "-S", pod_root.__file__, pod_files, f"{directory}/root", "/usr/bin/env"]
        prefix += [f"{name}={value}" for name, value in service.items()]
    else:
        arguments = [_relocate(word, files, pod_files) for word in arguments]
        variables = {name: _relocate(value, files, pod_files) for name, value in variables.items()}
    words = [*prefix, *build_shell_command(command, arguments)]
    return world.add_operator(words, settings.service_account, {**os.environ, **variables}, settings.directory)


def _write_files(root: str, files: Mapping[str, bytes | None]) -> None:
    for name, data in files.items():
        path = Path(root + os.path.realpath(f"/{name}"))  # On most hosts, /var/run is a link to /run.
        (path if data is None else path.parent).mkdir(parents=True, exist_ok=True)
        if data is not None:
            path.write_bytes(data)


def _relocate(text: str, files: Mapping[str, bytes | None], root: str) -> str:
    """Return an argument or a variable that names one of the pod's files with the path where that really is."""
    match = re.fullmatch(r"([^/]*=)?(/.*)", text)
    if match is None or os.path.normpath(match[2]) not in map(os.path.normpath, files):
        return text
    return f"{match[1] or ''}{root}{os.path.realpath(match[2])}"
