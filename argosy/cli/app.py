"""Puts the commands together, and turns errors that a user can act on into one message and exit code 1.

Reading what flags each command has takes longer than most commands need to run. So only the one that is asked for is
put together, and all of them where none is, or none of that name, as help and suggestions name them.
"""

from __future__ import annotations

import errno
import importlib
import os
import shlex
import shutil
import sys
from collections.abc import Iterable, Sequence
from typing import Annotated, Any, Final

import typer

from argosy.base import places
from argosy.base.errors import UserError, message_of
from argosy.cli import ctrl_c
from argosy.cli.help_layout import ALIASES, GroupedCommands
from argosy.cli.options import own_name, version_line

COMMANDS: Final = {
    "up": "clusters",
    "stop": "clusters",
    "start": "clusters",
    "down": "clusters",
    "server": "machines",
    "join": "machines",
    "token": "machines",
    "service": "machines",
    "status": "diagnosis",
    "why": "diagnosis",
    "clusters": "clusters",
    "node": "components",
    "addons": "components",
    "store": "components",
    "image": "components",
    "logs": "diagnosis",
    "export": "diagnosis",
    "record": "recordings",
    "recording": "recordings",
    "ui": "recordings",
    "backup": "clusters",
    "restore": "clusters",
    "setup": "machines",
    "doctor": "machines",
    "examples": "machines",
    "envtest-assets": "machines",
    "chaos": "faults",
    "version": "about",
    "help": "about",
}
"""In the order in which help lists them, each with its folder, where the module has its name, with _ for -."""
_ABOUT_FILES: Final = (errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EISDIR, errno.ENOTDIR)
"""What a user can put right: no room, a file system that is read only, a folder in the place of a file."""


SUDO_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
"""Where Debian's sudo finds commands."""
_STARTING: Final = ("up", "start", "server", "join")
INTERRUPTED: Final = 130
"""The exit code of who was stopped by Ctrl-C, as shells have it."""


class Group(GroupedCommands):
    """The commands, and what is said when Ctrl-C ends one."""

    def invoke(self, ctx: Any) -> Any:
        try:
            with ctrl_c.as_keyboard_interrupt():
                return super().invoke(ctx)
        except KeyboardInterrupt:
            print("\nInterrupted.", file=sys.stderr)
            if ctx.invoked_subcommand in _STARTING:
                up, down = (f"`{own_name()} {command}{_which(sys.argv)}`" for command in ("up", "down"))
                print(f"What was started runs on: {up} goes on with it, {down} removes it.", file=sys.stderr)
            raise typer.Exit(INTERRUPTED) from None


def _which(arguments: Sequence[str]) -> str:
    """How these arguments name their cluster; a variable that does holds for the next command, too."""
    for at, argument in enumerate(arguments):
        if argument == "--name":
            return " ".join(["", *arguments[at : at + 2]])
        if argument.startswith("--name="):
            return f" {argument}"
    return ""


def app_of(commands: Iterable[str] = COMMANDS) -> typer.Typer:
    """The command line with these commands."""
    app = typer.Typer(
        name="argosy",
        cls=Group,
        help="Kubernetes in Python. Start a cluster on one machine with `up`, or across several machines with"
        " `server` and `join`.",
        epilog="Run `argosy help COMMAND` to see the options of a command.",
        no_args_is_help=True,
        rich_markup_mode=None,  # it takes what is in brackets, such as defaults, for markup
        context_settings={"help_option_names": ["-h", "--help"]},
        pretty_exceptions_enable=False,
    )
    app.callback()(_main)
    for name in commands:
        importlib.import_module(f"argosy.cli.{COMMANDS[name]}.{name.replace('-', '_')}").register(app)
    return app


def _print_version(is_asked: bool) -> None:
    if is_asked:
        print(version_line())
        raise typer.Exit


def _main(
    _version: Annotated[
        bool, typer.Option("--version", callback=_print_version, is_eager=True, help="Show the version and exit.")
    ] = False,
) -> None:
    """What the command line has beside its commands. Without it a single one would be all there is, and its name no
    part of that."""


def asked_for(arguments: Sequence[str]) -> Sequence[str]:
    """Return the commands to load: the one that the arguments name, or all for `help` and for unknown names."""
    first = arguments[0] if arguments else ""
    name = ALIASES.get(first, (first,))[0]
    return [name] if name in COMMANDS and name != "help" else list(COMMANDS)


def run() -> None:
    """Run the command of this process's arguments; exits."""
    # System tools are in folders that a user's PATH may lack.
    os.environ["PATH"] = f"{os.environ.get('PATH', '')}:/usr/local/sbin:/usr/sbin:/sbin"
    os.environ.update(places.SAFE)
    if sys.argv[1:2] and sys.argv[1] not in COMMANDS and sys.argv[1] not in ALIASES:
        _answer_kinds_command(sys.argv[1:])
    try:
        app_of(asked_for(sys.argv[1:]))()
    except ModuleNotFoundError as error:
        from argosy.base import extra

        if (error.name or "").partition(".")[0] not in extra.MODULES:
            raise
        print(f"argosy: {extra.advice()}", file=sys.stderr)
        sys.exit(1)
    except Exception as error:
        if not _is_for_users(error):
            raise
        sys.stdout.flush()
        said = describe(error)
        print(f"argosy: {said}{_sudo_line() if said.endswith('sudo') else ''}", file=sys.stderr)
        sys.exit(1)


def _answer_kinds_command(arguments: Sequence[str]) -> None:
    """Exits if it is one, as for any command that there is not."""
    from argosy.cli.clusters import kind_commands

    if arguments[0] in kind_commands.VERBS:
        print(f"argosy: {kind_commands.hint(arguments, os.environ)}", file=sys.stderr)
        sys.exit(2)


def _is_for_users(error: Exception) -> bool:
    """Errors that say what to do; anything else is a bug, and its traceback helps."""
    if isinstance(error, UserError | ValueError | PermissionError | FileNotFoundError):
        return True
    return isinstance(error, OSError) and error.errno in _ABOUT_FILES


def describe(error: Exception) -> str:
    """An error of the operating system by its file, not by its number."""
    if isinstance(error, OSError) and error.strerror:
        return f"{error.filename}: {error.strerror}" if error.filename else error.strerror
    return message_of(error)


def _sudo_line() -> str:
    """What to type where sudo, which looks in the system's folders only, would not find `argosy`."""
    is_script = os.path.basename(sys.argv[0]) == "argosy"
    if os.geteuid() == 0 or not is_script or shutil.which("argosy", path=SUDO_PATH) is not None:
        return ""
    return f":\n    sudo {shlex.join([os.path.abspath(sys.argv[0]), *sys.argv[1:]])}"
