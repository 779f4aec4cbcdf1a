"""Parses the command line of `argosy check` together with `argosy-check.yaml`.

The file becomes flags that stand before those that were typed, so that each option is defined and parsed only once.
"""

import os
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final

from argosy._base.host import real_host
from argosy._base.optional_dependencies import require_cluster_extra, require_linux
from argosy._faults.check.file.flags import FILE_NAME, Flag, Given, UsedFile
from argosy.cli.faults.chaos_test import exit_if_setup_is_broken
from argosy.cli.help_layout import GroupedFlagsCommand

if TYPE_CHECKING:
    import typer

REPEATABLE: Final = " Can be repeated."
FOLLOWERS: Final = {
    "--filename": ("--values", "--set", "--release", "--chart-version"),
    "--request": ("--eventually",),
}
"""The flags that belong to the value of another flag that they follow."""
_NOT_IN_FILE: Final = ("--config", "--no-config", "--init", "--schema", "--learnt", "--help")
_LEADERS: Final = {"--filename": "a chart, which -f names", "--request": "a --request before it"}
_INPUTS: Final = ("--filename", "--values", "--patch", "--proto", "--image")
_OUTPUTS: Final = ("--report", "--junit", "--summary")
_GIVEN: Final = "argosy.check.given"
_FILE: Final = "argosy.check.file"


class CheckCommand(GroupedFlagsCommand):
    """Adds the file's flags, and keeps the order of all, because some belong to the one that they follow."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the arguments. With a file, this changes to its directory until the command ends."""
        given = ctx.meta[_GIVEN] = [] if ctx.resilient_parsing else list(self._list_given(ctx, args))
        last = dict(given)
        is_wanted = not ctx.resilient_parsing and last.keys().isdisjoint(("--init", "--schema", "--help"))
        if is_wanted and ("--config" in last or ("--no-config" not in last and os.path.lexists(FILE_NAME))):
            with exit_if_setup_is_broken():
                given = ctx.meta[_GIVEN] = _add_file(ctx, given)
            targets = [each.value or "" for each in given if each.flag == "targets"]
            args = [word for each in given if each.flag != "targets" for word in each.words]
            args += ["--", *targets]
        return super().parse_args(ctx, args)

    def _list_given(self, ctx: Any, args: Sequence[str]) -> Iterator[Given]:
        values, _, order = self.make_parser(ctx).parse_args(list(args))
        repeated = {name: iter(each) for name, each in values.items() if isinstance(each, list)}
        for parameter in order:
            flag, value = _name(parameter), values.get(parameter.name or "")
            if parameter.nargs < 0:
                yield from (Given(flag, each) for each in value or ())
            elif isinstance(value, bool):
                yield Given(flag if value else parameter.secondary_opts[0])
            else:
                yield Given(flag, next(repeated[parameter.name]) if parameter.name in repeated else value)


def _name(parameter: Any) -> str:
    return str(max(parameter.opts, key=len))


def describe_flags(context: typer.Context) -> list[Flag]:
    """Return the flags that the file can hold."""
    parameters: dict[str, Any] = {_name(each): each for each in context.command.params}

    def describe(name: str) -> Flag:
        parameter = parameters[name]
        return Flag(
            name,
            parameter.help.removesuffix(REPEATABLE),
            parameter.default,
            is_list=parameter.nargs < 0 or parameter.help.endswith(REPEATABLE),
            opposite="".join(parameter.secondary_opts),
            followers=[describe(each) for each in FOLLOWERS.get(name, ())],
        )

    left_out = {*_NOT_IN_FILE, *(each for names in FOLLOWERS.values() for each in names)}
    # Typer adds the flags for completion to a command that is run on its own.
    return [describe(name) for name in parameters if name not in left_out and not name.endswith("-completion")]


def _add_file(context: typer.Context, typed: Sequence[Given]) -> list[Given]:
    """Return the file's flags and then the typed ones. Raises UserError, ValueError or OSError."""
    require_linux("A check")
    require_cluster_extra()
    from argosy._faults.report import files
    from argosy.cli.faults.check_file.reading import read_file

    last, flags = {flag: value or "" for flag, value in typed}, describe_flags(context)
    path = last.get("--config", FILE_NAME)
    today = datetime.fromtimestamp(real_host().clock.now(), UTC).date()
    files.outdate_html(last.get("--report", ""), "check")
    with files.files_for_errors("check", last.get("--junit", ""), last.get("--summary", "")):
        if "--no-config" in last:
            raise ValueError("--config cannot be used with --no-config")
        if not os.path.isfile(path):
            raise ValueError(_explain_unreadable(path))
        overridden = [each.name for each in flags if each.name in last or each.opposite in last]
        own, accepted = read_file(path, flags, overridden, os.environ, today)
    context.meta[_FILE] = UsedFile(path, typed, accepted)
    directory, began_in = os.path.dirname(os.path.abspath(path)), os.getcwd()
    if directory == began_in:
        return [*own, *typed]
    # Commands and requests may name files in any way, so only the working directory makes all of them relative.
    typed = list(map(_anchor, typed))
    default_report = Given("--report", os.path.join(began_in, files.DEFAULT_DIRECTORY, ""))
    os.chdir(directory)
    context.call_on_close(lambda: os.chdir(began_in))
    return [default_report, *(_anchor(each) if each.flag in _OUTPUTS else each for each in own), *typed]


def _explain_unreadable(path: str) -> str:
    if os.path.exists(path):
        return f"--config {path}: expected a regular file, because paths are relative to it and replays read it again"
    return f"{path}: there is no such file; `argosy check --init` writes one"


def _anchor(given: Given) -> Given:
    """Return a flag whose path means the same in another working directory."""
    if given.value and (given.flag in _OUTPUTS or (given.flag in _INPUTS and os.path.exists(given.value))):
        return given._replace(value=os.path.join(os.getcwd(), given.value))
    return given


def list_given(context: typer.Context) -> list[Given]:
    """Return all flags in their order."""
    return list(context.meta[_GIVEN])


def find_file(context: typer.Context) -> UsedFile | None:
    """Return the file that has added flags, if any has."""
    file: UsedFile | None = context.meta.get(_FILE)
    return file


def group(given: Sequence[Given], leader: str) -> list[tuple[str, dict[str, list[str]]]]:
    """Return each value of a flag with those of the flags that follow it. The first also gets those before it.

    Raises ValueError if they have none to follow.
    """
    followers = FOLLOWERS[leader]
    groups = [(value or "", {name: list[str]() for name in followers}) for flag, value in given if flag == leader]
    seen = 0
    for flag, value in given:
        if flag == leader:
            seen += 1
        elif flag in followers:
            if not groups:
                raise ValueError(f"{flag} needs {_LEADERS[leader]}")
            groups[max(0, seen - 1)][1][flag].append(value or "")
    return groups
