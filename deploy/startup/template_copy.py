"""`argosy up --template`: writes a copy of a template, starts it, and waits until it works as the original did."""

import asyncio
import contextlib
from typing import Final

from argosy._base.host import RealClock
from argosy._base.optional_dependencies import require_linux
from argosy.deploy.lifecycle import image_loading, launch
from argosy.deploy.lifecycle.backup import restore, service_readiness, unsaved_volumes
from argosy.deploy.lifecycle.head_start import PrestartedSupervisor
from argosy.deploy.lifecycle.templates import copying, directory, workloads
from argosy.deploy.spec import restore_marker
from argosy.deploy.spec.cluster import require_config
from argosy.deploy.spec.layout import Layout
from argosy.deploy.startup import run
from argosy.deploy.startup.network_choice import join_docker_network
from argosy.deploy.startup.options import UpOptions
from argosy.deploy.startup.reporter import Reporter

COPY_FLAGS: Final = ("name", "template", "port", "wait", "kubeconfig", "strict_version")
"""The flags of `argosy up` that do not describe the cluster, as the template does."""


def start_copy(
    name: str, options: UpOptions, progress: Reporter, prestarted: PrestartedSupervisor | None
) -> run.Started:
    """Create and start the copy, or finish an interrupted one."""
    require_linux("starting a template")
    if flag := options.find_flag_outside(COPY_FLAGS):
        raise ValueError(
            f"{flag} cannot be combined with --template, because a copy has the settings of the cluster that "
            "was saved"
        )
    layout = Layout(name)
    with contextlib.ExitStack() as stack:
        template = stack.enter_context(directory.open_template(options.template))
        stack.enter_context(launch.lock_cluster(layout))
        restore.check_can_restore(layout, template.backup.digest)
        restore.enter_namespaces(template.backup, layout)
        with progress.step(f"template {template.name!r} is copied", to=f"copy template {template.name!r}"):
            config = copying.write_copy(template, layout, options.port, join_docker_network)
    if ports := " -p ".join(map(str, config.port_mappings)):
        progress.say(f"Published ports (they may differ from the original's): -p {ports}.")
    begun_s, saved = RealClock().now(), template.description.workloads
    with restore_marker.hold_restore_lock(layout):
        started = run.start_cluster(UpOptions(name), progress, prestarted, is_copy_on_any_port=not options.port)
        config = require_config(layout)
        # `up` only warns about a loaded image that a node lacks.
        image_loading.sync_outdated_nodes(layout, config)
        if config.nodes:
            for note in asyncio.run(unsaved_volumes.report_restored(layout, config, with_disks=True)):
                progress.note(f"{note[0].lower()}{note[1:]}")
        if saved:
            with progress.step(f"{len(saved)} workload(s) are ready", to="start the workloads"):
                asyncio.run(workloads.wait_until_ready(layout, config, saved, begun_s))
        if saved or not config.api_only:
            with progress.step("Services lead to their pods", to="update the Services"):
                asyncio.run(service_readiness.wait_for_services(layout, config, begun_s, waits_for_pods=False))
        restore.mark_restore_finished(layout)
    return started
