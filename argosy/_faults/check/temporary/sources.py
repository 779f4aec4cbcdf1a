"""Reads what each `-f` names, as far as that is possible without a cluster."""

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from argosy._base.errors import UserError
from argosy._faults.check.options import Installation, Source
from argosy._faults.check.options.settings import drop_overridden
from argosy._faults.check.temporary import argo, patching
from argosy._faults.check.temporary.helm import Chart, Helm
from argosy._faults.check.temporary.stand_ins.inventory import (
    BUILTIN_GROUPS,
    Inventory,
    count_replicas,
    group_of,
    name_object,
)
from argosy._faults.manifests import rendering
from argosy._kube.objects import meta
from argosy._kube.objects.helm_hooks import INSTALL_EVENTS, list_hook_events
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import KUSTOMIZATION_FILES, MANIFEST_SUFFIXES, Manifest
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.targets.owners import WORKLOAD_KINDS

_REMOTE: Final = re.compile(r"(oci|https?)://\S+|\w[\w.-]*/\w[\w.-]*")


@dataclass
class Part:
    """What is installed at once: one chart, or the manifests between two charts."""

    chart: Chart | None
    manifests: list[Manifest]
    problem: UserError | None = None
    """Why the chart could not be rendered without a cluster."""
    crds: Sequence[Manifest] = ()
    """Those of the manifests that are in a chart's `crds/`."""

    @property
    def objects(self) -> list[JsonObject]:
        """The rendered objects, with their patches."""
        return [each.obj for each in self.manifests]

    @property
    def is_argo(self) -> bool:
        """Whether it is applied in Argo CD's phases and waves."""
        return argo.is_used(self.objects)


class Sources:
    """The user's charts and manifests. The constructor blocks, and raises UserError or OSError."""

    def __init__(self, installation: Installation, namespace: str, directory: Path) -> None:
        """`directory` takes the charts that are fetched, and must last until they are installed."""
        self.helm = Helm(directory, installation.patches)
        self._patches = patching.read_patches(installation.patches)
        self.parts: list[Part] = []
        self.namespace = namespace
        """That of the releases, and of the objects that name none."""
        for index, source in enumerate(_assign_values([_locate(each) for each in installation.sources])):
            if is_chart(source):
                self._add_chart(self.helm.fetch(source, directory / f"chart-{index}"))
            else:
                self._add_manifests(rendering.render(Path(source.location)))
        if not any(each.chart for each in self.parts):
            self.namespace = self.choose_namespace()

    def _add_chart(self, chart: Chart) -> None:
        if any(each.chart and each.chart.release == chart.release for each in self.parts):
            raise FaultError(f"two charts would be the release {chart.release}; pass --release after one of them")
        try:
            crds, templates = self.helm.render(chart, self.namespace)
            self.parts.append(Part(chart, [*crds, *templates], crds=crds))
        except UserError as error:
            if not chart.may_read_cluster():
                raise
            crds = self.helm.list_all_crds(chart)
            self.parts.append(Part(chart, list(crds), error, crds))

    def _add_manifests(self, found: Sequence[Manifest]) -> None:
        if not self.parts or self.parts[-1].chart:
            self.parts.append(Part(None, []))
        self.parts[-1].manifests += [
            replace(each, obj=patching.apply_patches(each.obj, self._patches)) for each in found
        ]

    @property
    def objects(self) -> list[JsonObject]:
        """All objects that are known so far."""
        return [each for part in self.parts for each in part.objects]

    @property
    def is_complete(self) -> bool:
        """Whether every chart has been rendered."""
        return not any(each.problem for each in self.parts)

    @property
    def inventory(self) -> Inventory:
        """All objects that are known so far, for the search for stand-ins."""
        return Inventory(self.objects, self.namespace)

    @property
    def image_users(self) -> list[JsonObject]:
        """The objects that may run an image, which include the charts' tests."""
        return [*self.objects, *self.helm.other_hooks]

    def build_command(self, verb: str, part: Part) -> list[str]:
        """Return the command with which Helm installs or upgrades a part that is a chart."""
        assert part.chart is not None
        return self.helm.build_command(verb, part.chart, self.namespace, is_argo=part.is_argo)

    def list_additions(self) -> list[Manifest]:
        """Return the patches that are new objects. Raises FaultError for another that has no effect."""
        added = []
        for patch in self._patches:
            own = [(part, each) for part in self.parts for each in part.objects if patching.is_for(patch, each)]
            if any(part.chart and list_hook_events(each) and self.helm.is_version_3 for part, each in own):
                raise FaultError(f"{patch.where}: {patch.kind} {patch.name} is a hook, which only Helm 4 can patch")
            if not own and patch.kind not in patching.ADDED_KINDS:
                names = ", ".join(meta.name(each) for each in self.objects if each["kind"] == patch.kind) or "none"
                raise FaultError(
                    f"{patch.where}: there is no {patch.kind} {patch.name} to patch, and those of that kind are: "
                    f"{names}; pass a new object with -f"
                )
            added += [] if own else [patch]
        return added

    def list_workloads(self, objects: Sequence[JsonObject] | None = None) -> list[tuple[str, JsonObject]]:
        """Return the workloads that have pods, each after its namespace."""
        inventory = self.inventory if objects is None else Inventory(objects, self.namespace)
        found = inventory.select(*WORKLOAD_KINDS, group="apps")
        return [(inventory.locate(each), each) for each in found if count_replicas(each)]

    def uses(self, namespace: str) -> bool:
        """Return whether a workload or a custom resource is in a namespace."""
        custom = (each for each in self.objects if group_of(each) not in BUILTIN_GROUPS)
        return namespace in {*(name for name, _ in self.list_workloads()), *map(self.inventory.locate, custom)}

    def choose_namespace(self) -> str:
        """Return the namespace to check: the given one, or else that of the last source's workloads."""
        if any(name == self.namespace for name, _ in self.list_workloads()) and self.namespace != "default":
            return self.namespace
        for part in reversed(self.parts):
            own = {namespace for namespace, _ in self.list_workloads(part.objects)}
            if self.namespace in own:
                break
            if len(own) > 1:
                raise FaultError(f"the workloads are in the namespaces {', '.join(sorted(own))}; choose one with -n")
            if own:
                return own.pop()
        return self.namespace

    def list_targets(self, namespace: str) -> list[str]:
        """Return the releases and the other workloads that have pods in a namespace."""
        found = []
        for part in self.parts:
            own = [each for name, each in self.list_workloads(part.objects) if name == namespace]
            # Helm does not mark a hook as a part of its release.
            named = [each for each in own if not part.chart or list_hook_events(each) & INSTALL_EVENTS]
            if part.chart and not all(map(list_hook_events, own)):
                found.append(f"helm/{part.chart.release}")
            found += map(name_object, named)
        return found


def _locate(source: Source) -> Source:
    """Return a source with the directory in place of its main file. Raises FaultError if it is missing."""
    path = Path(source.location).expanduser()
    if path.exists():
        if source.version:
            raise FaultError(f"--chart-version is for a chart that is fetched, but {source.location} is here")
        is_main_file = path.name in (rendering.CHART_FILE, *KUSTOMIZATION_FILES)
        return replace(source, location=str(path.parent if is_main_file else path))
    is_address = "://" in source.location
    if source.location.endswith(MANIFEST_SUFFIXES) and is_address:
        raise FaultError(f"{source.location}: only charts are fetched; download the file, or pipe it to -f -")
    is_file = not is_address and source.location.endswith((*MANIFEST_SUFFIXES, ".tgz"))
    if is_file or not _REMOTE.fullmatch(source.location):
        raise FaultError(f"{source.location}: there is no such file or directory")
    return source


def is_chart(source: Source) -> bool:
    location = source.location
    return not os.path.exists(location) or rendering.is_chart(Path(location)) or location.endswith(".tgz")


def _assign_values(sources: Sequence[Source]) -> list[Source]:
    """Give the only chart all values, wherever they stand. Raises FaultError for values without a chart."""
    charts = list(filter(is_chart, sources))
    if len(charts) == 1:
        texts: list[str] = []
        for each in sources:
            texts = [*drop_overridden(texts, each.settings), *each.texts]
        merged = replace(
            charts[0],
            values=[each for source in sources for each in source.values],
            settings=[each for source in sources for each in source.settings],
            texts=texts,
            release=next((each.release for each in reversed(sources) if each.release), ""),
        )
        return [merged if each is charts[0] else Source(each.location) for each in sources]
    for each in sources:
        if each not in charts and (each.values or each.settings or each.texts or each.release):
            raise FaultError(f"--values, --set and --release must follow a chart, which {each.location} is not")
    return list(sources)
