"""Recognizes how a repository installs its operator: with the SDK, kustomize, Helm or plain manifests."""

import re
import sys
import tomllib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from argosy._base import yaml_io
from argosy._base.errors import UserError, describe_error
from argosy._faults.errors import SetupError
from argosy._faults.explore.project.installation import INSTALLED_KINDS, OPERATOR_NAME, WORKLOADS, find_workload
from argosy._faults.explore.project.repository import Repository, is_auxiliary
from argosy._faults.explore.scenario import CRD
from argosy._faults.manifests import rendering
from argosy._kube.objects import meta
from argosy._sdk.manifests.reading import KUSTOMIZATION_FILES, Manifest

PYPROJECT: Final = "pyproject.toml"
MAX_CANDIDATES: Final = 8
_BINDINGS: Final = ("RoleBinding", "ClusterRoleBinding")
_CRD_SWITCH: Final = re.compile(r"(install|create)CRDs?|crds?\.(enabled?|install|create)", re.IGNORECASE)


class Sources(NamedTuple):
    """The paths that install an operator, and their objects."""

    paths: list[str]
    objects: list[Manifest]


def read_argosy_module(repository: Repository) -> str:
    """Return the operator that pyproject.toml names under `[tool.argosy]`, if any. Raises SetupError."""
    try:
        project = tomllib.loads(repository.read_text(PYPROJECT))
    except tomllib.TOMLDecodeError as error:
        raise SetupError(f"{repository.root / PYPROJECT}: {error}") from None
    return str(project.get("tool", {}).get("argosy", {}).get("operator", ""))


def read_sources(repository: Repository, paths: Sequence[str], helm_flags: Sequence[str]) -> Sources:
    """Render the given paths, of which pyproject.toml stands for an Argosy operator. Raises UserError or OSError."""
    objects: list[Manifest] = []
    root = repository.root
    for path in paths:
        if path == PYPROJECT:
            own = root.absolute() / ".venv/bin/python"
            python = str(own) if own.exists() else sys.executable
            command = [python, "-P", "-c", "from argosy.cli import main; main()", "operator", "manifests"]
            objects += rendering.read_output(command, root / path, root)
        else:
            objects += rendering.render(root / path, [*_enable_crds(repository, path), *helm_flags], root)
    return Sources(list(paths), objects)


def find_sources(repository: Repository, helm_flags: Sequence[str], notes: list[str]) -> Sources:
    """Render the most likely installation. Raises SetupError if there are some, but none can be rendered."""
    problems = []
    found = Sources([], [])
    for paths in _list_candidates(repository):
        try:
            candidate = read_sources(repository, paths, helm_flags)
        except UserError as error:
            problems.append(describe_error(error))
            continue
        if not find_workload([item.obj for item in candidate.objects]):
            found = found if found.objects else candidate
        elif any(item.obj["kind"] in _BINDINGS for item in candidate.objects):
            found = candidate
            break
        elif not find_workload([item.obj for item in found.objects]):
            found = candidate  # A base may leave RBAC to an overlay, so the search goes on.
    if problems and not find_workload([item.obj for item in found.objects]):
        raise SetupError(problems[0])
    notes += [f"Other manifests are used, because Argosy {problem}" for problem in problems[:1]]
    if any(item.obj["kind"] == CRD for item in found.objects):
        return found
    crds = read_sources(repository, _find_crds(repository), helm_flags)
    return Sources(crds.paths + found.paths, crds.objects + found.objects)


def _list_candidates(repository: Repository) -> Iterator[list[str]]:
    if read_argosy_module(repository):
        yield [PYPROJECT]
        return
    kustomizations = [path.parent for path in repository.find_named(*KUSTOMIZATION_FILES)]
    defaults = [path for path in kustomizations if path.match("config/default")]
    charts = [path.parent for path in repository.find_named(rendering.CHART_FILE)]
    charts.sort(key=lambda path: not OPERATOR_NAME.search(path.name))
    yield from ([str(path)] for path in [*defaults, *charts][:MAX_CANDIDATES])
    if plain := _find_plain(repository, kustomizations):
        yield plain
    # The other directories of kubebuilder's config/ are only parts of an installation.
    others = [path for path in kustomizations if not any(path.is_relative_to(each.parent) for each in defaults)]
    yield from ([str(path)] for path in others[:MAX_CANDIDATES])
    if kustomizations:
        return
    # An operator that is run by hand may have RBAC, but no Deployment.
    for path in repository.find_mentions(_BINDINGS)[:MAX_CANDIDATES]:
        if not is_auxiliary(path) and repository.read_objects(path):
            yield _find_parts(repository, path.parent)


def _find_plain(repository: Repository, kustomizations: Sequence[Path]) -> list[str]:
    """Return the file with the operator's Deployment, after the neighbors that have its CRDs and RBAC."""
    for path in repository.find_mentions(WORKLOADS):
        if is_auxiliary(path) or any(map(path.is_relative_to, kustomizations)):
            continue
        objects = [item.obj for item in repository.read_objects(path)]
        if not find_workload(objects):
            continue
        if {CRD, "ServiceAccount"} <= {obj["kind"] for obj in objects}:
            return [str(path)]
        bindings = [each for each in repository.find_mentions(_BINDINGS) if not is_auxiliary(each)]
        shared = (parent for parent in path.parents if any(each.is_relative_to(parent) for each in bindings))
        return [*_find_parts(repository, next(shared, path.parent)), str(path)]
    return []


def _find_parts(repository: Repository, directory: Path) -> list[str]:
    """Return the files under `directory` that have nothing but CRDs, RBAC and what else an operator needs."""
    paths = [
        path
        for path in repository.find_mentions(INSTALLED_KINDS)
        if path.is_relative_to(directory) and not is_auxiliary(path)
    ]
    kinds = {path: {item.obj["kind"] for item in repository.read_objects(path)} for path in paths}
    return [str(path) for path in paths if kinds[path] and kinds[path] <= INSTALLED_KINDS]


def _find_crds(repository: Repository) -> list[str]:
    """Return a chart that has only the CRDs, or else the first file that defines each CRD."""
    for chart in repository.find_named(rendering.CHART_FILE):
        if "crd" in chart.parent.name.lower():
            return [str(chart.parent)]
    mentions = repository.find_mentions([CRD])
    files: dict[str, str] = {}
    for path in [path for path in mentions if not is_auxiliary(path)] or mentions:
        for item in repository.read_objects(path):
            if item.obj["kind"] == CRD and "names" in meta.spec(item.obj):
                files.setdefault(meta.name(item.obj), str(path))
    return list(dict.fromkeys(files.values()))


def _enable_crds(repository: Repository, chart: str) -> list[str]:
    """Return the Helm flag for a chart that installs its CRDs only on request."""
    try:
        values = yaml_io.load(repository.read_text(Path(chart, "values.yaml")))
    except yaml_io.YamlError:
        return []  # Helm reports it.
    flat: dict[str, object] = {}
    if isinstance(values, dict):
        for name, value in values.items():
            flat |= (
                {f"{name}.{key}": each for key, each in value.items()} if isinstance(value, dict) else {name: value}
            )
    switches = [name for name in flat if _CRD_SWITCH.fullmatch(name)]
    return [] if any(flat[name] for name in switches) else [f"--set={name}=true" for name in switches[-1:]]
