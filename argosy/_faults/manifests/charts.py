"""Prepares a Helm chart whose dependencies were never downloaded, since `helm template` rejects such a chart."""

import contextlib
import re
import shutil
import tarfile
from pathlib import Path
from typing import Final

from argosy._base import yaml_io
from argosy._base.config_file.documents import decode_for_search
from argosy._kube.objects.types import JsonObject

CHART_FILE: Final = "Chart.yaml"
MAX_DEPTH: Final = 4
_DEPENDENCY_FILES: Final = (CHART_FILE, "requirements.yaml")
_NOT_COPIED: Final = shutil.ignore_patterns(".git", ".venv", "venv", "vendor", "node_modules", "argosy-results")


def list_missing(chart: Path) -> dict[str, Path | None]:
    """Return each dependency that the chart's `charts` directory lacks, with its directory if it is a local one."""
    present = {read_mapping(file).get("name") for file in chart.glob(f"charts/*/{CHART_FILE}")}
    present |= set(map(_name_archive, chart.glob("charts/*.tgz")))
    missing = {}
    for each in (each for name in _DEPENDENCY_FILES for each in _list_dependencies(chart / name)):
        if each.get("name") not in present:
            local = chart / str(each.get("repository")).removeprefix("file://")
            missing[str(each.get("name"))] = local if (local / CHART_FILE).is_file() else None
    return missing


def _name_archive(file: Path) -> str:
    """Return the name of a packaged chart. Helm goes by its contents, whatever the file is called."""
    with contextlib.suppress(tarfile.TarError, EOFError, OSError), tarfile.open(file) as archive:
        for member in archive:
            if member.name.partition("/")[2] == CHART_FILE and (opened := archive.extractfile(member)):
                return str(_parse_mapping(opened.read()).get("name"))
    return re.sub(r"(-v?\d+\.\d.*)?\.tgz", "", file.name)  # Helm will say what is wrong with it.


def list_repositories(chart: Path) -> list[str]:
    """Return where the chart's dependencies come from."""
    return [str(each.get("repository")) for name in _DEPENDENCY_FILES for each in _list_dependencies(chart / name)]


def has_same_dependencies(first: Path, second: Path) -> bool:
    """Return whether two charts ask for the same dependencies, and lock the same versions."""
    names = *_DEPENDENCY_FILES, "Chart.lock", "requirements.lock"
    return all(_list_dependencies(first / each) == _list_dependencies(second / each) for each in names)


def copy_chart(chart: Path, target: Path) -> None:
    """Copy a chart, so that dependencies can be added to the copy. Raises OSError."""
    shutil.copytree(
        chart,
        target,
        ignore=_NOT_COPIED,
        ignore_dangling_symlinks=True,
        copy_function=shutil.copyfile,
        dirs_exist_ok=True,
    )
    for directory in (target, *target.glob("charts")):
        directory.chmod(0o700)  # The checkout may be read-only.


def copy_complete(chart: Path, target: Path, depth: int = 0) -> None:
    """Copy a chart with its local dependencies, and without any mention of the other missing ones. Raises OSError."""
    copy_chart(chart, target)
    missing = list_missing(chart)
    local = {name: path for name, path in missing.items() if path and depth < MAX_DEPTH}
    for index, path in enumerate(local.values()):
        copy_complete(path, target / f"charts/local-dependency-{index}", depth + 1)
    dropped = missing.keys() - local.keys()
    for file in (target / name for name in _DEPENDENCY_FILES):
        if listed := _list_dependencies(file):
            kept = [each for each in listed if str(each.get("name")) not in dropped]
            file.write_bytes(yaml_io.dump(read_mapping(file) | {"dependencies": kept}))


def _list_dependencies(file: Path) -> list[JsonObject]:
    return read_list(file, "dependencies")


def read_list(file: Path, key: str) -> list[JsonObject]:
    """Return the entries of a list in one of Helm's files, or none if it cannot be read."""
    listed = read_mapping(file).get(key)
    return [each for each in listed if isinstance(each, dict)] if isinstance(listed, list) else []


def read_mapping(file: Path) -> JsonObject:
    """Return the mapping in a YAML file, which is empty if the file cannot be read."""
    try:
        return _parse_mapping(file.read_bytes())
    except OSError:
        return {}  # Helm or kustomize reports it, unless the file is optional.


def _parse_mapping(text: bytes) -> JsonObject:
    try:
        data = yaml_io.load(decode_for_search(text))
    except yaml_io.YamlError:
        return {}
    return data if isinstance(data, dict) else {}
