"""Builds the Typer application, and turns errors that a user can fix into one message and exit code 1.

Building every command's flags takes longer than most commands take to run, so only the requested command is loaded.
All are loaded when no known command is named, because help and suggestions list them.
"""

import contextlib
import errno
import importlib
import os
import shlex
import shutil
import sys
import warnings
from collections import deque
from collections.abc import Iterable, Sequence
from typing import Annotated, Any, Final

import typer

from argosy._base import well_known
from argosy._base.errors import UserError
from argosy._base.terminal import sanitize_text
from argosy.cli import ctrl_c, plain_values
from argosy.cli.help_layout import ALIASES, GroupedCommands
from argosy.cli.options import format_error, program_name, version_line

COMMANDS: Final = {
    "up": "clusters",
    "stop": "clusters",
    "start": "clusters",
    "down": "clusters",
    "upgrade": "clusters",
    "server": "machines",
    "join": "machines",
    "token": "machines",
    "service": "machines",
    "container": "clusters",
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
    "dashboard": "recordings",
    "backup": "clusters",
    "restore": "clusters",
    "template": "clusters",
    "setup": "machines",
    "doctor": "machines",
    "examples": "machines",
    "envtest-assets": "machines",
    "kind-shim": "machines",
    "check": "faults",
    "judge": "faults",
    "chaos": "faults",
    "explore": "faults",
    "simulate": "simulation",
    "operator": "operators",
    "version": "about",
    "help": "about",
}
"""Maps each command to its directory, in the order of the reference page. The module is named after the command, with
_ for -.
"""
_FIXABLE_FILE_ERRNOS: Final = (errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EISDIR, errno.ENOTDIR)
"""File errors that a user can fix: a full disk, a read-only filesystem, or a directory and a file mixed up."""


SUDO_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
"""The PATH that Debian's sudo searches."""
_START_COMMANDS: Final = ("up", "start", "server", "join")
MAX_REMEMBERED_WARNINGS: Final = 1000
EXIT_INTERRUPTED: Final = 130
"""The exit code after Ctrl-C, by shell convention."""


class RootCommandGroup(GroupedCommands):
    """The top-level command group, which prints a message instead of a traceback on Ctrl-C."""

    def invoke(self, ctx: Any) -> Any:
        """Run the requested command. On Ctrl-C, print a short message and exit instead of showing a traceback."""
        try:
            with ctrl_c.as_keyboard_interrupt():
                return super().invoke(ctx)
        except KeyboardInterrupt:
            print("\nInterrupted.", file=sys.stderr)
            if ctx.invoked_subcommand in _START_COMMANDS:
                print(_advise_after_interrupted_start(ctx.invoked_subcommand), file=sys.stderr)
            raise typer.Exit(EXIT_INTERRUPTED) from None


def _advise_after_interrupted_start(command: str) -> str:
    """Return how to go on after Ctrl-C. Plain `up` would make a default cluster if none had been created yet."""
    status, down = (f"`{program_name()} {other}{_name_flag(sys.argv)}`" for other in ("status", "down"))
    # The arguments of the other commands may hold a token.
    again = f"`{program_name()} {shlex.join(sys.argv[1:])}`" if command in ("up", "start") else "the same command"
    return (
        f"Any parts that already started are still running. Run {again} to continue, {status} to see what they wait "
        f"for, or {down} to delete the cluster with all its data."
    )


def _name_flag(arguments: Sequence[str]) -> str:
    """Return the `--name` flag from the arguments, if any, for use in a suggested command."""
    for at, argument in enumerate(arguments):
        if argument == "--name":
            return " ".join(["", *arguments[at : at + 2]])
        if argument.startswith("--name="):
            return f" {argument}"
    return ""


def build_app(commands: Iterable[str] = COMMANDS) -> typer.Typer:
    """Build the Typer application with the given commands."""
    app = typer.Typer(
        name="argosy",
        cls=RootCommandGroup,
        help="Kubernetes in Python. Start a cluster on one machine with `up`, or across several machines with"
        " `server` and `join`.",
        epilog="Run `argosy help COMMAND` to see the options of a command.",
        no_args_is_help=True,
        rich_markup_mode=None,  # Rich would treat "[default: …]" as markup.
        context_settings={"help_option_names": ["-h", "--help"]},
        pretty_exceptions_enable=False,
    )
    app.callback()(_main)
    for name in commands:
        importlib.import_module(f"argosy.cli.{COMMANDS[name]}.{name.replace('-', '_')}").register(app)
    return app


def _print_version(is_requested: bool) -> None:
    if is_requested:
        print(version_line())
        raise typer.Exit


def _main(
    _version: Annotated[
        bool, typer.Option("--version", callback=_print_version, is_eager=True, help="Show the version and exit.")
    ] = False,
) -> None:
    """Declare the global options. Without this callback, Typer would run a lone command without its name."""


def commands_to_load(arguments: Sequence[str]) -> Sequence[str]:
    """Return the commands to load: the one that the arguments name, or all for `help` and for unknown names."""
    first = arguments[0] if arguments else ""
    name = "version" if first == "--version" else ALIASES.get(first, (first,))[0]
    return [name] if name in COMMANDS and name != "help" else list(COMMANDS)


def _prestart(arguments: Sequence[str]) -> contextlib.AbstractContextManager[None]:
    """Start a supervisor's process if the command will probably need one, because parsing its flags takes a while."""
    if arguments[:1] not in (["up"], ["start"]) or not {"--api-only", "--help", "-h"}.isdisjoint(arguments):
        return contextlib.nullcontext()
    from argosy.deploy.startup import up

    return up.keep_supervisor_ready()


def run() -> None:
    """Run the command named in `sys.argv` and exit."""
    # A user's PATH may lack the directories that hold system tools.
    os.environ["PATH"] = f"{os.environ.get('PATH', '')}:/usr/local/sbin:/usr/sbin:/sbin"
    os.environ.update(well_known.SAFE_PATH_ENV)
    if name := well_known.read_container_cluster():
        os.environ.setdefault(well_known.CLUSTER_NAME_ENV_VAR, name)
    if sys.argv[1:2] and sys.argv[1] not in COMMANDS and sys.argv[1] not in ALIASES:
        _suggest_for_kind_command(sys.argv[1:])
    # The container and the pytest plugin run `python -m argosy.cli`, which their users have not typed.
    program = "argosy" if os.path.basename(sys.argv[0]) == "__main__.py" else None
    warnings.showwarning = _WarningPrinter()
    try:
        with _prestart(sys.argv[1:]), plain_values.skipping_validation():
            build_app(commands_to_load(sys.argv[1:]))(prog_name=program)
    except ModuleNotFoundError as error:
        from argosy._base import optional_dependencies

        if (error.name or "").partition(".")[0] not in optional_dependencies.CLUSTER_MODULES:
            raise
        print(f"argosy: {optional_dependencies.missing_dependency_message()}", file=sys.stderr)
        sys.exit(1)
    except Exception as error:
        if not _is_user_error(error):
            raise
        sys.stdout.flush()
        message = format_error(error)
        print(f"argosy: {message}{_sudo_line() if message.endswith('sudo') else ''}", file=sys.stderr)
        sys.exit(1)
    finally:
        _warn_of_incomplete_redaction()


class _WarningPrinter:
    """Prints a warning for users as kubectl does: once, on standard error, and without a place in Python's code."""

    def __init__(self) -> None:
        self._show_as_usual = warnings.showwarning
        self._shown: deque[str] = deque(maxlen=MAX_REMEMBERED_WARNINGS)

    def __call__(self, message: Warning | str, category: type[Warning], *place: Any, **more: Any) -> None:
        if not issubclass(category, UserWarning):  # The others are for the authors of code.
            self._show_as_usual(message, category, *place, **more)
        elif str(message) not in self._shown:
            self._shown.append(str(message))
            # A webhook's warning may quote a Secret. Only commands that know of Secrets import the redactor.
            secret_values = sys.modules.get("argosy._diagnosis.recording.secret_values")
            text = secret_values.known.replace(str(message)) if secret_values else str(message)
            print(f"Warning: {sanitize_text(text)}", file=sys.stderr, flush=True)


def _warn_of_incomplete_redaction() -> None:
    """Say so if the command redacted its output or files without knowing all former values of Secrets."""
    # Most commands never import the redactor, and importing it here would slow them down.
    secret_values = sys.modules.get("argosy._diagnosis.recording.secret_values")
    if secret_values is not None and secret_values.known.is_incomplete:
        print(f"Warning: {secret_values.INCOMPLETE_WARNING}.", file=sys.stderr)


def _suggest_for_kind_command(arguments: Sequence[str]) -> None:
    """If the arguments are a kind command, print Argosy's equivalent and exit with 2, as for any unknown command."""
    from argosy.cli.clusters import kind_commands

    if arguments[0] in kind_commands.KIND_VERBS:
        print(f"argosy: {kind_commands.suggest_equivalent(arguments, os.environ)}", file=sys.stderr)
        sys.exit(2)


def _is_user_error(error: Exception) -> bool:
    """Return whether an error is one that the user can fix. Any other error is a bug and keeps its traceback."""
    if isinstance(error, UserError | ValueError | PermissionError | FileNotFoundError):
        return True
    return isinstance(error, OSError) and error.errno in _FIXABLE_FILE_ERRNOS


def _sudo_line() -> str:
    """Return a sudo command with the full path of `argosy` if sudo would not find it, or else an empty string."""
    is_script = os.path.basename(sys.argv[0]) == "argosy"
    if os.geteuid() == 0 or not is_script or shutil.which("argosy", path=SUDO_PATH) is not None:
        return ""
    return f":\n    sudo {shlex.join([os.path.abspath(sys.argv[0]), *sys.argv[1:]])}"
