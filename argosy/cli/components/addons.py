"""`argosy addons`: enables and disables optional components of a running cluster."""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING, Annotated

import typer

from argosy.cli.options import DEFAULT_NAME, NameOption, OutputOption, WaitOption, check_output
from argosy.cli.progress import Progress
from argosy.cli.table import table

if TYPE_CHECKING:
    from argosy.deploy.spec.layout import Layout

NamesArgument = Annotated[
    list[str], typer.Argument(metavar="ADDON…", help="Add-on names, as shown by `argosy addons list`.")
]


def register(app: typer.Typer) -> None:
    group = typer.Typer(help="Manage add-ons such as the ingress controller.", no_args_is_help=True)
    group.command("list")(list_)
    group.command("add")(add)
    group.command("remove")(remove)
    for theirs, command in (("enable", add), ("disable", remove)):  # minikube's names for them
        group.command(theirs, hidden=True)(command)
    app.add_typer(group, name="addons")


def list_(name: NameOption = DEFAULT_NAME, output: OutputOption = "text") -> None:
    """List the add-ons and show which are enabled."""
    from argosy.deploy.spec import addon_list, cluster
    from argosy.deploy.spec.layout import Layout

    as_json, config = check_output(output), cluster.current(Layout(name))
    found = [{"name": item.name, "added": item.is_added(config), "does": item.does} for item in addon_list.ALL]
    if as_json:
        print(json.dumps(found, indent=1))
        return
    lines = [(str(item["name"]), "yes" if item["added"] else "no", str(item["does"])) for item in found]
    table([("ADDON", "ADDED", "WHAT IT DOES"), *lines])


def add(names: NamesArgument, name: NameOption = DEFAULT_NAME, wait: WaitOption = "") -> None:
    """Enable add-ons and wait until they are ready.

    It is not an error if an add-on is already enabled.
    """
    from argosy.deploy.lifecycle import addons
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.lifecycle.host_access import reachability
    from argosy.deploy.spec.addon_list import INGRESS, REGISTRY, named
    from argosy.deploy.spec.layout import Layout

    wanted, layout, progress = named(names), Layout(name), Progress()
    with (
        transitions.changing(layout, unfinished.ADDONS) as change,
        progress.step(f"{', '.join(item.name for item in wanted)} added"),
    ):
        config = addons.add(layout, wanted, change)
    if INGRESS in wanted or REGISTRY in wanted:
        reachability.tell(layout, config)
    _say_others(layout)


def remove(names: NamesArgument, name: NameOption = DEFAULT_NAME, wait: WaitOption = "") -> None:
    """Disable add-ons and delete what they installed.

    Objects that you created are kept and listed.
    """
    from argosy.cli.startup.processes import api_url
    from argosy.deploy.lifecycle import addons, launch
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.lifecycle.credentials import user_kubeconfigs
    from argosy.deploy.spec.addon_list import named
    from argosy.deploy.spec.layout import Layout

    unwanted, layout, progress = named(names), Layout(name), Progress()
    with (
        transitions.changing(layout, unfinished.ADDONS) as change,
        progress.step(f"{', '.join(item.name for item in unwanted)} removed"),
    ):
        stays = addons.remove(layout, unwanted, change)
        user_kubeconfigs.forget_kinds(os.environ, api_url(launch.current(layout)))
    if stays:
        print(f"Your objects were kept, but Argosy no longer acts on them: {', '.join(stays)}.")
    _say_others(layout)


def _say_others(layout: Layout) -> None:
    from argosy.deploy.spec import cluster

    if cluster.current(layout).endpoint is not None:
        print("This changed only this control plane. Run the same command on the others.")
