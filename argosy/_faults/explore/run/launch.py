"""Prepares the operator's process: its certificate, its arguments, and what it would find in its pod."""

import os
import re
import sys

from argosy._faults.errors import SetupError
from argosy._faults.explore import pod_root
from argosy._faults.explore.arguments import build_shell_command
from argosy._faults.explore.run import webhooks
from argosy._faults.explore.run.actions import send_objects
from argosy._faults.explore.run.pod import identity
from argosy._faults.explore.run.pod.updates import Files, OperatorPod, locate_files, write_files
from argosy._faults.explore.run.programs import Program
from argosy._faults.explore.run.world import World
from argosy._faults.explore.settings import Action, Settings
from argosy._kube.variables import expand_variables


async def add_operator(world: World, settings: Settings, command: str) -> Program:
    """Register the shell command as the operator, and return it without starting it. Raises SetupError."""
    tls = webhooks.issue_certificate(world, settings)
    certificates = {f"/{webhooks.CERTIFICATE_DIR}/{name}": data for name, data in tls.items()}
    write_files(f"{world.sandbox.layout.directory}/scratch", certificates)
    os.makedirs(locate_files(world), exist_ok=True)

    def configure(variables: dict[str, str], files: Files) -> None:
        words, environment = _build_process(world, settings, command, variables, files)
        program.configure(words, world.build_environment("", environment))

    if settings.workload is not None:
        pod = await identity.wait_for_pod(world, settings.workload, settings.disabled_controllers)
        fixed = {f"/tmp{path}": data for path, data in certificates.items()}  # noqa: S108  # the pod's own
        own = OperatorPod(world, settings, pod, tls, fixed, configure)
        await own.follow()
        world.pod = own
    if not world.operator_users:
        webhooks.WebhookRouter(world, tls["ca.crt"]).install()
        if problem := await send_objects(world.api, Action("apply", "webhooks", settings.webhooks)):
            raise SetupError(f"the setup fails: {problem}")
    words, environment = _build_process(world, settings, command, {}, {})
    program = world.add_operator(words, settings.service_account, environment, settings.directory)
    return program


def _build_process(
    world: World, settings: Settings, command: str, pod_variables: dict[str, str], files: Files
) -> tuple[list[str], dict[str, str]]:
    """Return the operator's command line and environment, given its pod's variables and files."""
    variables = pod_variables | settings.environment
    pod_files = locate_files(world)
    service = identity.build_api_variables(world.sandbox.port) if settings.is_in_cluster else {}
    arguments = [expand_variables(word, variables | service) for word in settings.arguments]
    prefix = []
    if settings.is_in_cluster:
        root = f"{world.sandbox.layout.directory}/root"
        os.makedirs(root, exist_ok=True)
        prefix = [sys.executable, "-I", "-S", pod_root.__file__, pod_files, root, "/usr/bin/env"]
        prefix += [f"{name}={value}" for name, value in service.items()]
    else:
        arguments = [_relocate(word, files, pod_files) for word in arguments]
        variables = {name: _relocate(value, files, pod_files) for name, value in variables.items()}
    return [*prefix, *build_shell_command(command, arguments)], {**os.environ, **variables}


def _relocate(text: str, files: Files, root: str) -> str:
    """Return an argument or a variable that names one of the pod's files with the path where that really is."""
    match = re.fullmatch(r"([^/]*=)?(/.*)", text)
    if match is None or os.path.normpath(match[2]) not in map(os.path.normpath, files):
        return text
    return f"{match[1] or ''}{root}{os.path.realpath(match[2])}"
