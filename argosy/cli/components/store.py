"""`argosy store add|remove|replace`: the store's members come and go."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

import typer

from argosy.cli.components.store_contents import get, keys, members, watch
from argosy.cli.options import DEFAULT_NAME, NameOption, WaitOption, check_root
from argosy.cli.progress import Progress

if TYPE_CHECKING:
    from argosy.deploy.spec.layout import Layout

MemberArgument = Annotated[str, typer.Argument(help="The member's name, such as etcd-2.", metavar="MEMBER")]


def register(app: typer.Typer) -> None:
    group = typer.Typer(help="Look into the store; add, remove and replace its members.", no_args_is_help=True)
    for command in (keys, get, watch, members, add, remove, replace):
        group.command(command.__name__)(command)
    app.add_typer(group, name="store")


def add(name: NameOption = DEFAULT_NAME, wait: WaitOption = "") -> None:
    """Add a member. It counts once it has all data."""
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.store import store_members
    from argosy.deploy.spec.layout import Layout

    check_root()
    layout, progress = Layout(name), Progress()
    with launch.changing(layout), progress.step("a store member is added"):
        member = store_members.add(layout)
    _say(layout, f"{member} is a member of the store")


def remove(member: MemberArgument, name: NameOption = DEFAULT_NAME) -> None:
    """Remove a member and its data. The last one stays. Of several control planes: forget one that is gone."""
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.store import planes, store_members
    from argosy.deploy.spec.layout import Layout

    check_root()
    layout, progress = Layout(name), Progress()
    with launch.changing(layout), progress.step(f"store member {member} is removed"):
        config = launch.current(layout)
        if config.endpoint is None:
            store_members.remove(layout, member)
        else:
            planes.forget(layout, config, member)
    _say(layout, f"{member} is gone")


def replace(member: MemberArgument, name: NameOption = DEFAULT_NAME, wait: WaitOption = "") -> None:
    """Put a new member in the place of one that lost its data, or is to begin anew."""
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.store import store_members
    from argosy.deploy.spec.layout import Layout

    check_root()
    layout, progress = Layout(name), Progress()
    with launch.changing(layout), progress.step(f"store member {member} is replaced"):
        store_members.replace_member(layout, member)
    _say(layout, f"{member} has all data again")


def _say(layout: Layout, done: str) -> None:
    """And how many may fail now."""
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.store import planes, store_members

    config = launch.current(layout)
    count = config.stores if config.endpoint is None else len(planes.current(layout, config))
    print(f"{done}; the store has {store_members.tolerance(count)}.")
