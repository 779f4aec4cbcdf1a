"""`argosy check`: checks whether an application survives rollouts, lost nodes and outages of its dependencies.

Its flags are built from the declarations in `argosy._faults.check.options`. `argosy-check.yaml` becomes flags that
stand before those that were typed, so both have one parser.
"""

import inspect
import keyword
import os
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from typing import Annotated, Any, Final

import typer

from argosy._base.optional_dependencies import require_cluster_extra, require_linux
from argosy._faults.check.options import BY_FLAG
from argosy._faults.check.options.option import FILE_NAME, Given, Kind, Option
from argosy.cli.faults.chaos_test import exit_if_setup_is_broken
from argosy.cli.faults.default_cluster import NameOption
from argosy.cli.help_layout import GroupedFlagsCommand

_FLAGS: Final = (
    *BY_FLAG.values(),
    *(
        Option(flag, default, text, metavar=metavar, heading="File", is_in_file=False)
        for flag, default, metavar, text in (
            ("--config", "", "FILE", f"The file with options. The default is {FILE_NAME}, if it exists."),
            ("--no-config", False, None, f"Do not read {FILE_NAME}."),
            ("--init", False, None, f"Write a commented {FILE_NAME} with the other flags, and check nothing."),
            ("--schema", False, None, "Print that file's JSON schema, for editors."),
        )
    ),
)
_GIVEN: Final = "argosy.check.given"
_FILE: Final = "argosy.check.file"


class _Command(GroupedFlagsCommand):
    """Adds the file's flags, and keeps the order of all, because some belong to the one that they follow."""

    headings = {  # The base class declares it as a class variable.
        f"{heading} options": " ".join(each.flag for each in _FLAGS if each.heading == heading)
        + (" --help" if heading == "General" else "")
        for heading in (
            "Request",
            "Temporary cluster",
            "Chart",
            "Released version",
            "Scenario",
            "Selection",
            "File",
            "General",
        )
    }

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the arguments. With a file, this changes to its directory until the command ends."""
        given = ctx.meta[_GIVEN] = [] if ctx.resilient_parsing else list(self._list_given(ctx, args))
        last = dict(given)
        is_wanted = not ctx.resilient_parsing and last.keys().isdisjoint(("--init", "--schema", "--help"))
        if is_wanted and ("--config" in last or ("--no-config" not in last and os.path.lexists(FILE_NAME))):
            with exit_if_setup_is_broken(), _files_for_errors(given):
                from argosy._faults.check.options.file import use_file

                ctx.meta[_FILE], ctx.meta[_GIVEN] = ctx.with_resource(use_file(given))
            given = ctx.meta[_GIVEN]
            args = [word for each in given if each.flag != "targets" for word in each.words]
            args += ["--", *(each.value or "" for each in given if each.flag == "targets")]
        return super().parse_args(ctx, args)

    def _list_given(self, ctx: Any, args: Sequence[str]) -> Iterator[Given]:
        values, _, order = self.make_parser(ctx).parse_args(list(args))
        repeated = {name: iter(each) for name, each in values.items() if isinstance(each, list)}
        for parameter in order:
            flag, value = max(parameter.opts, key=len), values.get(parameter.name or "")
            if parameter.nargs < 0:
                yield from (Given(flag, each) for each in value or ())
            elif isinstance(value, bool):
                yield Given(flag if value else parameter.secondary_opts[0])
            else:
                yield Given(flag, next(repeated[parameter.name]) if parameter.name in repeated else value)


def _build_parameter(option: Option) -> inspect.Parameter:
    default, text = option.shown_default, option.help
    kind: Any = type(default)
    # Each chart may have its own release, so a follower is always repeated.
    if option.is_list or any(option in each.followers for each in _FLAGS):
        kind, default = list[str] | None, None
    if option.kind is Kind.TARGET:
        settings = typer.Argument(help=text, metavar=option.metavar)
    else:
        names = filter(None, [f"{option.flag}/{option.opposite}".rstrip("/"), option.short])
        text += " Can be repeated." if option.is_list else ""
        settings = typer.Option(*names, help=text, metavar=option.metavar, show_default=bool(default))
    annotation = NameOption if option.flag == "--name" else Annotated[kind, settings]
    name = option.flag.lstrip("-").replace("-", "_")
    name += "_" if keyword.iskeyword(name) else ""
    return inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=annotation)


def register(app: typer.Typer) -> None:
    """Add `check` to the `argosy` command."""
    context = inspect.Parameter("context", inspect.Parameter.KEYWORD_ONLY, annotation=typer.Context)
    check.__signature__ = inspect.Signature([context, *map(_build_parameter, _FLAGS)])  # type: ignore[attr-defined]
    check.__annotations__ = {}  # Typer would prefer that of `values` to the type of the flag with that name.
    app.command("check", cls=_Command)(check)


def check(context: typer.Context, **values: Any) -> None:
    """Check whether an application survives a rollout, a lost node and the outage of a dependency.

    It sends requests while it runs each scenario, names the cause of each failure, and tries the fixes that are
    changes to a manifest. Pods are replaced, and all else but --step is undone, also after Ctrl-C.

    Options come from argosy-check.yaml in the working directory, and flags override them.

    The exit code is 0 if it passed, 1 if it failed, 2 if the command is wrong or cannot start, and 3 if it is
    inconclusive.
    """
    given: list[Given] = context.meta[_GIVEN]
    with exit_if_setup_is_broken():
        if values["schema"]:
            from argosy._faults.check.options.schema import format_json_schema

            print(format_json_schema())
            return
        if values["init"]:
            _require_support()
            from argosy.cli.faults.check_init.starter import write_starter

            write_starter(given)
            return
        with _files_for_errors(given):
            from argosy._faults.check.options.parsing import read_flags
            from argosy._faults.check.run import run_check
            from argosy._faults.report.console import Console

            options = read_flags(given, context.meta.get(_FILE))
        console = Console(as_json=options.output == "json")
        if options.file:
            unused = ", ".join(options.file.unused)
            but = f", but not its {unused}, because --name chooses a cluster that runs" if unused else ""
            console.say(f"Using {options.file.path}{but}")
        _, report = run_check(values["name"], options, console)
    raise typer.Exit(report.exit_code)


def _require_support() -> None:
    require_linux("A check")
    require_cluster_extra()


def _files_for_errors(given: Sequence[Given]) -> AbstractContextManager[None]:
    """Outdate the files of an earlier run, and return what leaves a block's error in them."""
    _require_support()
    from argosy._faults.report import files

    last = {flag: value or "" for flag, value in given}
    files.outdate_html(last.get("--report", ""), "check")
    return files.files_for_errors("check", last.get("--junit", ""), last.get("--summary", ""))
