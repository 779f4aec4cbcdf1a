"""Makes the files and the flags with which `argosy check` runs a case."""

import json
from collections.abc import Iterable

from argosy._kube.objects.merge_patch import apply_merge_patch
from tests.exam.cases import HERE, Case, Change, Values

STEP = "helm upgrade app ./chart --values next.json"


def _apply(case: Case, changes: Iterable[Change]) -> tuple[Values, dict[str, str]]:
    """Return the chart's values and the dependencies' manifests after some changes."""
    server, values = case.application.server, case.application.values
    container = next(iter(values["workloads"][server]["containers"]))
    paths = (HERE / f"dependencies/{each}.yaml" for each in case.dependencies)
    manifests = {each.name: each.read_text(encoding="utf-8") for each in paths}
    for change in changes:
        values = apply_merge_patch(values, {"workloads": {server: {"containers": {container: change.container}}}})
        values = apply_merge_patch(values, {"workloads": {server: change.workload}})
        values = apply_merge_patch(values, change.values)
        files = dict(values["files"])
        for name, replacements in change.replace.items():
            texts = manifests if name in manifests else files
            for old, new in replacements.items():
                if (count := texts.get(name, "").count(old)) != 1:
                    raise ValueError(f"{case.name}: {name} has {old!r} {count} times, and must have it once")
                texts[name] = texts[name].replace(old, new)
        values = values | {"files": files}
    return values, manifests


def build_files(case: Case) -> dict[str, str]:
    """Return the files that a case's check reads, by path. Raises ValueError if a replacement does not apply."""
    values, files = _apply(case, case.changes)
    files["values.json"] = json.dumps(values, indent=1)
    if case.step:
        files["next.json"] = json.dumps(_apply(case, [*case.changes, *case.step])[0], indent=1)
    for path in sorted(each for each in (HERE / "chart").rglob("*") if each.is_file()):
        files[str(path.relative_to(HERE))] = path.read_text(encoding="utf-8")
    if case.change:
        # The values of `--values` would go to both versions, so each chart has its own.
        files |= {
            f"released/{name.removeprefix('chart/')}": text
            for name, text in files.items()
            if name.startswith("chart/")
        }
        files["released/values.yaml"], files["values.json"] = files["values.json"], '{"dropsOldFiles": true}'
        files["chart/values.yaml"] = json.dumps(_apply(case, [*case.changes, case.change])[0], indent=1)
    return files


def list_images(case: Case) -> list[str]:
    """Return the names of the recipes whose images a case runs."""
    return [*case.dependencies, case.application.image]


def build_flags(case: Case) -> list[str]:
    """Return the check's flags, except for the images. Their paths are those of `build_files`."""
    flags = ["--no-config", "--no-uplink", "--output=json"]
    flags += [f"--filename={each}.yaml" for each in case.dependencies]
    flags += ["--filename=./chart", "--values=values.json", *case.flags]
    if case.step:
        flags.append(f"--step={STEP}")
    if case.change:
        flags.append("--from-chart=./released")
    if case.mistake:
        flags += ["--jobs=1", "--no-fixes"]
    return flags
