"""Lays out `--help`: commands and flags under headings, with no description cut off.

Typer only groups them when it renders with Rich, which is slow to import and mistakes `[default: …]` for markup.
"""

import inspect
from collections.abc import Iterable, Mapping
from typing import Any, ClassVar, Final

from typer.core import TyperCommand, TyperGroup

ALIASES: Final = {"etcd": ("store",), "kubeconfig": ("export", "kubeconfig")}
"""The names that people know from other tools, and the commands that they stand for."""
COMMAND_HEADINGS: Final = {
    "Clusters": "up stop start down upgrade clusters backup restore template",
    "Cluster components": "node addons store image",
    "Troubleshooting": "status why logs dashboard export",
    "Testing": "check judge chaos explore simulate record recording envtest-assets kind-shim",
    "Operators": "operator",
    "Multi-machine clusters and host access": "server join token service container",
    "Setup and help": "setup doctor examples version help",
}
FLAG_HEADINGS: Final = {
    "Cluster options": "--name --config --skip-unsupported --manifests --demo --api-only --in-memory --kubeconfig "
    "--template --kubernetes-version --feature-gates --upstream-timing",
    "Join options": "--join --token",
    "Node options": "--nodes --node-name --node-cpus --node-memory --node-disk --node-label --node-taint "
    "--node-group --hollow-nodes --kubelet-config --cloud --metadata-url",
    "Control plane options": "--apiservers --port --advertise-address --virtual-ip --endpoint --tls-san "
    "--audit-policy --scheduler-config",
    "etcd options": "--stores --store-disk --etcd-servers --etcd-ca --etcd-certificate --etcd-key",
    "Network options": "--node-ip --ip-family --cni --disable-network-policy --proxy-mode --uplink --segments "
    "--network --publish --ignore-firewall",
    "Image registry options": "--registry --registries --local-registry --local-registry-port --image-cache",
    "Add-on options": "--ingress --ingress-port --gateway --snapshots",
    "kind compatibility options": "--like-kind --image --strict-version",
    "General options": "--flag --wait --help",
}
"""Shared by `up`, `server` and `join`, so that a flag is under the same heading in each of them."""


def first_paragraph(text: str | None) -> str:
    """Return the first paragraph of a help text on one line."""
    return " ".join(inspect.cleandoc(text or "").partition("\n\n")[0].split())


def group_by_heading(names: Iterable[str], headings: Mapping[str, str], fallback: str) -> dict[str, list[str]]:
    """Sort the names under their headings, and any others under `fallback`. Empty headings are left out."""
    given = list(names)
    groups = {heading: [name for name in text.split() if name in given] for heading, text in headings.items()}
    groups[fallback] = [name for name in given if all(name not in group for group in groups.values())]
    return {heading: group for heading, group in groups.items() if group}


class GroupedCommands(TyperGroup):
    """The top-level command group, which accepts `ALIASES` and lists its commands under headings."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        _set_summaries(self)

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Find the command that `args` names, after expanding an alias to the command that it stands for."""
        return super().resolve_command(ctx, [*ALIASES.get(args[0], args[:1]), *args[1:]])

    def format_commands(self, ctx: Any, formatter: Any) -> None:
        """Write the command list of `--help`, grouped under headings and followed by the aliases."""
        for heading, names in group_by_heading(self.commands, COMMAND_HEADINGS, "Other commands").items():
            _write(formatter, heading, [(name, first_paragraph(self.commands[name].help)) for name in names])
        aliases = [(name, f"Same as `argosy {' '.join(words)}`.") for name, words in ALIASES.items()]
        _write(formatter, "Aliases", aliases)


class GroupedFlagsCommand(TyperCommand):
    """A command with many flags, which lists them under `headings`."""

    headings: ClassVar[Mapping[str, str]] = FLAG_HEADINGS

    def format_options(self, ctx: Any, formatter: Any) -> None:
        """Write the arguments and flags of `--help`, with the flags grouped under headings."""
        rows = {max(item.opts, key=len): row for item in self.get_params(ctx) if (row := item.get_help_record(ctx))}
        _write(formatter, "Arguments", [rows.pop(name) for name in list(rows) if not name.startswith("-")])
        for heading, names in group_by_heading(rows, self.headings, "Other options").items():
            _write(formatter, heading, [rows[name] for name in names])


def grouped_by(flags_by_heading: Mapping[str, str]) -> type[GroupedFlagsCommand]:
    """Return a command class whose help lists the flags, given as space-separated names, under these headings."""

    class Command(GroupedFlagsCommand):
        headings = flags_by_heading

    return Command


def _set_summaries(group: Any) -> None:
    """Set `short_help` on all commands below the group, because Click truncates the one that it derives."""
    for command in getattr(group, "commands", {}).values():
        command.short_help = first_paragraph(command.help)
        _set_summaries(command)


def _write(formatter: Any, heading: str, rows: list[tuple[str, str]]) -> None:
    if rows:
        with formatter.section(heading):
            formatter.write_dl(rows)
