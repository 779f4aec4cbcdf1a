"""`argosy up`: starts a cluster, or its missing parts, and waits until every node is Ready.

It runs the same control plane and nodes as `argosy server` and `argosy join`, on a virtual LAN inside this machine.
If one of those commands created the cluster, `up` restarts what it set up.
"""

import os
from typing import TYPE_CHECKING

import typer

from argosy._base import well_known
from argosy.cli import other_cni
from argosy.cli.clusters.up_flags import UP_FLAGS
from argosy.cli.help_layout import GroupedFlagsCommand
from argosy.cli.options import command_from_dataclass, program_name
from argosy.cli.progress import Progress
from argosy.deploy.startup.options import UpOptions
from argosy.deploy.startup.up import bring_up

if TYPE_CHECKING:
    from argosy.deploy.spec.cluster import ClusterConfig
    from argosy.deploy.startup.run import Started


def register(app: typer.Typer) -> None:
    app.command("up", cls=GroupedFlagsCommand)(command_from_dataclass(UpOptions, up, UP_FLAGS))


def up(options: UpOptions) -> None:
    """Create and start a cluster on this machine.

    The command waits until every node is Ready and adds a context to your kubeconfig. If the cluster already exists,
    it starts whatever is not running. Without root, the cluster runs in a user namespace.
    """
    progress = Progress()
    report_start(options, bring_up(options, progress), progress)


def report_start(options: UpOptions, started: Started, progress: Progress) -> None:
    """Tell the user what to do with a cluster that is ready, after deploying the demo if the options ask for it."""
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.spec.layout import Layout

    config = started.config
    if outdated := launch.describe_other_release(Layout(config.name)):
        progress.say(f"Warning: {outdated}.", is_problem=True)
    other_cni.print_remaining_steps(config)
    if options.demo:
        from argosy.deploy.startup import demo

        demo.deploy(config, progress)
        _print_demo_steps(config, progress.elapsed_s())
    elif started.was_running:
        print(f"Cluster {config.name!r} is running.")
    elif config.has_control_plane:
        _print_next_steps(config, progress.elapsed_s())
    else:
        print(f"This machine rejoined as node {config.nodes[0].name!r} after {progress.elapsed_s():.1f} s.")


def _print_next_steps(config: ClusterConfig, elapsed_s: float) -> None:
    from argosy.deploy.lifecycle.credentials.user_kubeconfigs import choose_context_name

    context, which = choose_context_name(os.environ, config.name), well_known.cluster_name_flag(config.name)
    summary = f"Cluster {config.name!r} is up after {elapsed_s:.1f} s; kubectl context {context!r}."
    commands = ["kubectl get nodes -o wide", f"{program_name()} status{which}"]
    if config.api_only:
        summary, commands = f"{summary}\nIt runs no containers.", ["kubectl api-resources"]
    if well_known.is_in_container():  # Whoever reads its log is outside it, and deletes the cluster with Docker.
        print(summary)
    else:
        print(f"{summary} Try:", *commands, f"{program_name()} down{which}", sep="\n    ")


def _print_demo_steps(config: ClusterConfig, elapsed_s: float) -> None:
    context, which = well_known.context_name(config.name), well_known.cluster_name_flag(config.name)
    crash = [f"{program_name()} node crash {config.nodes[-1].name}{which}"] if len(config.nodes) > 1 else []
    print(
        f"\nUp after {elapsed_s:.1f} s. kubectl's context is {context!r}. Try:",
        "kubectl get pods -n production -o wide",
        "kubectl set image -n production deployment/api-server api=myregistry/api:v2.2.0",
        "kubectl rollout status -n production deployment/api-server",
        "kubectl exec -n production deployment/api-server -- wget -qO- http://api-server.production",
        *crash,
        f"{program_name()} status{which}",
        f"{program_name()} down{which}",
        sep="\n    ",
    )
