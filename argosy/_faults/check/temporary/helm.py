"""Runs Helm 3 or 4 for a temporary cluster, without changing the user's chart, repositories or plugins."""

import contextlib
import functools
import json
import os
import re
import shlex
import shutil
import sys
import tarfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from argosy._base.errors import UserError
from argosy._base.files import atomic_file
from argosy._faults.check.options import Source
from argosy._faults.check.temporary import patching
from argosy._faults.manifests import charts, rendering
from argosy._kube import versions
from argosy._kube.objects import helm_hooks
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import Manifest

MIN_VERSION: Final = (3, 9)
"""The first whose post-renderers take arguments."""
LOOKUP_VERSION: Final = (3, 13)
"""The first whose dry runs may look into a cluster."""
MAX_RELEASE_LENGTH: Final = 53
FIELD_MANAGER: Final = "helm"
"""What the check applies ahead of Helm needs this name. Otherwise, Helm 4 takes defaulted fields for conflicts."""
_READS_CLUSTER: Final = re.compile(rb"lookup|\.Capabilities")
_ASKS_CLUSTER: Final = re.compile(rb"\blookup\s|\.APIVersions\b")
_KIND: Final = re.compile(rb"(?<!\w)kind\"?: *[\"']?(\w+)")
_PLUGIN: Final = "argosy"


@dataclass(frozen=True)
class Chart:
    """A chart on this machine with all its dependencies, and how to install it."""

    source: Source
    path: str
    release: str

    def may_read_cluster(self) -> bool:
        """Return whether it could render otherwise with a cluster. Archives are taken to."""
        files = [each for each in (Path(self.path), *Path(self.path).rglob("*")) if each.is_file()]
        return any(each.suffix == ".tgz" or _READS_CLUSTER.search(each.read_bytes()) for each in files)

    def may_render_with_cluster(self, kinds: Collection[str]) -> bool:
        """Return whether a template that asks the cluster something has an object of one of these kinds."""
        asking = filter(_ASKS_CLUSTER.search, self._read_templates())
        return any(kind.decode() in kinds for text in asking for kind in _KIND.findall(text))

    def _read_templates(self) -> Iterator[bytes]:
        for path in filter(Path.is_file, (Path(self.path), *Path(self.path).rglob("*"))):
            if path.suffix != ".tgz":
                if "templates" in path.parts:
                    yield path.read_bytes()
                continue
            # Helm has read the archives that it uses, so one that is damaged is not among them.
            with contextlib.suppress(tarfile.TarError, EOFError), tarfile.open(path) as archive:
                for member in archive:
                    if member.isfile() and "/templates/" in member.name and (file := archive.extractfile(member)):
                        yield file.read()

    def list_arguments(self, namespace: str) -> list[str]:
        """Return what `helm template`, `install` and `upgrade` have in common."""
        values = (f"--values={each}" for each in self.source.values)
        settings = (f"--set={each}" for each in self.source.settings)
        texts = (f"--set-string={each}" for each in self.source.texts)
        return [self.release, self.path, f"--namespace={namespace}", *values, *settings, *texts]


class Rendered(NamedTuple):
    """The objects of a chart."""

    crds: list[Manifest]
    """Those of `crds/`. An installation creates them before it renders the templates, and an upgrade never does."""
    templates: list[Manifest]


class Helm:
    """Helm, with a private directory. Its methods block, and raise UserError or OSError."""

    def __init__(self, directory: Path, patch_files: Sequence[str]) -> None:
        self._directory, self._patch_files = directory, patch_files
        self._seen = directory / "rendered.yaml"
        """What the post-renderer has last passed on."""
        self.other_hooks: list[JsonObject] = []
        """The rendered objects that no installation creates, such as tests."""

    @functools.cached_property
    def version(self) -> tuple[int, int]:
        """Helm's major and minor version."""
        text = rendering.run_tool(["helm", "version", "--short"], "install a chart", None).strip()
        found = re.search(r"(\d+)\.(\d+)", text)
        if not found or (version := (int(found[1]), int(found[2]))) < MIN_VERSION:
            raise UserError(f"a chart needs Helm {_format(MIN_VERSION)} or later, but this is {text}; upgrade it")
        return version

    @property
    def is_version_3(self) -> bool:
        """Whether it is Helm 3, whose post-renderers are programs and do not get hooks."""
        return self.version[0] == 3

    @property
    def dry_run_flag(self) -> str:
        """The flag for a dry run that is as close to an installation as this version allows."""
        return "--dry-run=server" if self.version >= LOOKUP_VERSION else "--dry-run"

    def fetch(self, source: Source, directory: Path) -> Chart:
        """Return a chart, which is downloaded or completed in `directory` if that is necessary."""
        self.version  # noqa: B018  # An old version should be the first thing that a user learns of.
        path = Path(source.location).absolute()
        if not os.path.exists(source.location):
            directory.mkdir()
            version = [f"--version={source.version}"] if source.version else []
            command = ["helm", "pull", f"--destination={directory}", *version, "--", source.location]
            rendering.run_tool(command, f"fetch {source.location}", None)
            path = next(directory.iterdir())
        elif path.is_dir() and charts.list_missing(path):
            path = self._complete(path.resolve(), directory)
        described = rendering.run_tool(["helm", "show", "chart", str(path)], f"read {source.location}", None)
        name = next(line for line in described.splitlines() if line.startswith("name: ")).removeprefix("name: ")
        # A chart may have a name that no release can have, such as `my_chart`.
        release = re.sub(r"[^a-z0-9.-]+", "-", name.lower()).strip(".-")[:MAX_RELEASE_LENGTH].rstrip(".-")
        return Chart(source, str(path), source.release or release)

    def _complete(self, chart: Path, root: Path, depth: int = 0) -> Path:
        """Copy a chart below `root` and fetch its dependencies there.

        The copy keeps its whole path, because `file://` paths are relative, and the lock file has their digest.
        """
        copy = root / chart.relative_to(chart.anchor)
        if not copy.exists():
            charts.copy_chart(chart, copy)
        repositories = charts.list_repositories(chart)
        for each in repositories:
            local = (chart / each.removeprefix("file://")).resolve()
            if each.startswith("file://") and rendering.is_chart(local) and depth < charts.MAX_DEPTH:
                self._complete(local, root, depth + 1)
        if not charts.list_missing(copy):
            return copy
        purpose = f"fetch the dependencies of {chart}"
        environment = self._add_repositories([each for each in repositories if each.startswith("http")], purpose)
        # A repository that was just added has its index, but one that is named by an alias has none yet.
        flags = [] if any(each.startswith(("@", "alias:")) for each in repositories) else ["--skip-refresh"]
        rendering.run_tool(["helm", "dependency", "build", *flags, str(copy)], purpose, None, environment=environment)
        return copy

    def _add_repositories(self, addresses: Sequence[str], purpose: str) -> dict[str, str]:
        """Add repositories to a copy of the user's list, since a locked dependency needs its own to be there."""
        file = self._directory / "repositories.yaml"
        environment = {"HELM_REPOSITORY_CONFIG": str(file), "HELM_REPOSITORY_CACHE": f"{self._directory}/indexes"}
        run = functools.partial(rendering.run_tool, purpose=purpose, cwd=None, environment=environment)
        if not file.exists():
            with contextlib.suppress(FileNotFoundError):
                shutil.copyfile(
                    rendering.run_tool(["helm", "env", "HELM_REPOSITORY_CONFIG"], purpose, None).strip(), file
                )
        known = {each["url"].rstrip("/"): each["name"] for each in charts.read_list(file, "repositories")}
        for address in dict.fromkeys(each.rstrip("/") for each in addresses):
            if address in known:  # The user's entry may have credentials.
                run(["helm", "repo", "update", known[address]])
            else:
                known[address] = f"argosy-{len(known)}"
                run(["helm", "repo", "add", known[address], address])
        return environment

    def render(self, chart: Chart, namespace: str) -> Rendered:
        """Return what an installation or an upgrade creates, as far as that is known without a cluster."""
        everything = self._read(chart, self._run_template(chart, namespace, ["--include-crds"]))
        if not any(each.kind == "CustomResourceDefinition" for each in everything):
            return Rendered([], everything)
        # Nothing marks the objects of `crds/`, which come first. Their files may have any comments.
        templates = self._read(chart, self._run_template(chart, namespace, []))
        return Rendered(everything[: len(everything) - len(templates)], templates)

    def list_all_crds(self, chart: Chart) -> list[Manifest]:
        """Return the objects of `crds/` without rendering, and so also those of the subcharts that are disabled."""
        command = ["helm", "show", "crds", chart.path]
        return self._read(chart, rendering.run_tool(command, f"read {chart.source.location}", None))

    def render_with_cluster(
        self, chart: Chart, namespace: str, environment: Mapping[str, str], apis: Sequence[str]
    ) -> list[Manifest]:
        """Return what the templates create, if they may look into the cluster of `environment`, which has `apis`."""
        flags = [*(f"--api-versions={each}" for each in apis), self.dry_run_flag]
        try:
            return self._read(chart, self._run_template(chart, namespace, flags, environment))
        except UserError as error:
            if self.version < LOOKUP_VERSION:
                hint = f"If the chart uses `lookup`, upgrade to Helm {_format(LOOKUP_VERSION)} or later."
                raise UserError(f"{error}\n{hint}") from None
            if self.is_version_3:
                raise
            # Helm 4 goes on to look up the kinds, some of which have yet to get their stand-ins. It then prints
            # nothing, but its post-renderer has had the objects.
            self._seen.unlink(missing_ok=True)
            with contextlib.suppress(UserError):
                self._run_template(chart, namespace, flags, environment, is_captured=True)
            if not self._seen.exists():
                raise
        return self._read(chart, self._seen.read_text(encoding="utf-8"))

    def _run_template(
        self,
        chart: Chart,
        namespace: str,
        flags: Sequence[str],
        environment: Mapping[str, str] | None = None,
        *,
        is_captured: bool = False,
    ) -> str:
        # With a post-renderer, Helm 4 reads the objects with another parser, which is stricter.
        patching_flags, plugins = self.build_patching() if self._patch_files or is_captured else ([], {})
        command = ["helm", "template", *chart.list_arguments(namespace), *flags, *patching_flags]
        command.append(f"--kube-version={versions.current().version}.0")
        variables = {**(environment or {}), **plugins}
        return rendering.run_tool(command, f"render {chart.source.location}", None, environment=variables)

    def _read(self, chart: Chart, text: str) -> list[Manifest]:
        found = list(patching.read_rendered(f"{chart.source.location} (rendered)", text))
        self.other_hooks += [each.obj for each in found if not _is_created(each.obj)]
        return [each for each in found if _is_created(each.obj)]

    def build_command(self, verb: str, chart: Chart, namespace: str, *, is_argo: bool) -> list[str]:
        """Return the command that installs or upgrades a chart. `is_argo` is whether it has phases or waves."""
        return [self.prepare_program(is_argo=is_argo), verb, *chart.list_arguments(namespace), "--timeout=10m"]

    def prepare_program(self, *, is_argo: bool) -> str:
        """Return the path of Helm, or of a program of that name which adds the patches and Argo CD's order."""
        helm = rendering.find_tool("helm") or "helm"
        if not (is_argo or self._patch_files):
            return helm
        settings = json.dumps({"patches": list(self._patch_files), "is_argo": is_argo})
        words = [sys.executable, "-P", "-m", f"{__package__}.helm_wrapper", helm, str(self._directory), settings]
        (directory := self._directory / ("argo" if is_argo else "patched")).mkdir(exist_ok=True)
        script = f'#!/bin/sh\nexport PATH={shlex.quote(os.environ["PATH"])}\nexec {shlex.join(words)} "$@"\n'
        atomic_file.write(f"{directory}/helm", script.encode(), 0o700)
        return str(directory / "helm")

    def build_patching(self, withheld: str = "") -> tuple[list[str], dict[str, str]]:
        """Return the flags and the variables with which Helm has its output patched, and copied to a file.

        Helm does not get back the objects that have the annotation `withheld`.
        """
        # Helm drops an empty argument.
        arguments = str(self._seen), withheld or "-", *self._patch_files
        return self.build_post_renderer(sys.executable, "-P", "-m", patching.__name__, *arguments)

    def list_patched(self) -> list[Manifest]:
        """Return the objects of the last patching, also those that it has kept from Helm."""
        return list(patching.read_rendered("the chart", self._seen.read_text(encoding="utf-8")))

    def build_post_renderer(self, program: str, *arguments: str) -> tuple[list[str], dict[str, str]]:
        """Return the flags and the variables with which Helm passes its output through a program."""
        flags = [f"--post-renderer-args={each}" for each in arguments]
        if self.is_version_3:
            return [f"--post-renderer={program}", *flags], {}
        plugin = {"apiVersion": "v1", "type": "postrenderer/v1", "name": _PLUGIN, "version": "1.0.0"}
        runtime = {"runtime": "subprocess", "runtimeConfig": {"platformCommand": [{"command": program}]}}
        (directory := self._directory / "plugins" / _PLUGIN).mkdir(parents=True, exist_ok=True)
        (directory / "plugin.yaml").write_text(json.dumps(plugin | runtime), encoding="utf-8")
        return [f"--post-renderer={_PLUGIN}", *flags], {"HELM_PLUGINS": str(directory.parent)}


def _is_created(obj: JsonObject) -> bool:
    events = helm_hooks.list_hook_events(obj)
    return not events or not events.isdisjoint(helm_hooks.INSTALL_EVENTS | helm_hooks.UPGRADE_EVENTS)


def _format(version: tuple[int, int]) -> str:
    return ".".join(map(str, version))
