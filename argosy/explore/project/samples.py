"""Finds a repository's sample resources, and makes a scenario of them: create, change, delete and create again."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from argosy.control_plane.apiserver.types.schema.structural.prune_and_default import prune
from argosy.control_plane.apiserver.types.schema.structural.structure import parse_schema
from argosy.deploy.lifecycle.manifests import Manifest
from argosy.explore import rendering
from argosy.explore.core.checks.spec_changes import Change, list_changes
from argosy.explore.project import sample_values
from argosy.explore.project.installation import PEERINGS, find_crd, find_scope, place
from argosy.explore.project.repository import Repository
from argosy.explore.settings import NODES, Action, SetupError
from argosy.objects import meta
from argosy.objects.types import JsonObject

MAX_SAMPLE_FILES: Final = 4
"""How many files to choose. Each adds to the time of every run and to the number of points."""
FIRST_NODE: Final = "hollow-1"
_EXAMPLES: Final = re.compile("sample|example|demo|quickstart", re.IGNORECASE)
_TESTS: Final = re.compile(r"(?<![a-z])(tests?|testdata|e2e|hack)(?![a-z])")
_SIMPLE: Final = re.compile(r"simple|basic|minimal|hello|quick|(sample|example|\bcr)\.ya?ml")
_NOT_A_SAMPLE: Final = re.compile(r"assert|(?<![a-z])(errors?|invalid|bad|fail|patch)|chainsaw-test")
_ONE_OFF: Final = re.compile(r"^kind: \w+(Job|Backup|Restore|Snapshot)\b", re.MULTILINE)
_COUNT: Final = re.compile("replicas|size|count|instances|members|workers", re.IGNORECASE)
_PATCHED: Final = re.compile(r"^(patches|namespace|name(Pre|Suf)fix|\w+Generator)", re.MULTILINE)


def find_samples(repository: Repository, crds: Sequence[JsonObject]) -> list[str]:
    """Return the simplest sample of each kind from the most likely place, with the files that they refer to."""
    kinds = {meta.spec(crd).get("names", {}).get("kind") for crd in crds} - set(PEERINGS)
    paths = [path for path in repository.find_mentions(kinds) if not _NOT_A_SAMPLE.search(path.name)]
    chosen: list[Path] = []
    objects: list[JsonObject] = []
    for path in sorted(paths, key=lambda path: _rank(repository, path, crds)):
        if (chosen and not _are_related(path, chosen[0])) or len(chosen) == MAX_SAMPLE_FILES:
            continue
        if "openAPIV3Schema" in repository.read_text(path):
            continue
        own = [item.obj for item in repository.read_objects(path) if _find_version(item.obj, crds)]
        if chosen and _is_one_off_fixture(repository, path):
            continue
        if own and {obj["kind"] for obj in own}.isdisjoint(obj["kind"] for obj in objects):
            chosen.append(path)
            objects += own
    if not chosen or not _EXAMPLES.search(str(chosen[0].parent)):
        return list(map(str, chosen))
    found: list[Path] = []
    for directory in dict.fromkeys(path.parent for path in chosen):
        if _PATCHED.search(repository.read_text(directory / "kustomization.yaml")):
            found.append(directory)
        else:
            found += _find_referenced(repository, directory, objects)
            found += [path for path in chosen if path.parent == directory]
    return list(map(str, found))


def _are_related(path: Path, first: Path) -> bool:
    """Return whether a file is beside the first sample, or elsewhere in the same directory of examples."""
    root = next((parent for parent in reversed(first.parents) if _EXAMPLES.search(parent.name)), None)
    return path.parent == first.parent or (root is not None and path.is_relative_to(root))


def _rank(repository: Repository, path: Path, crds: Sequence[JsonObject]) -> tuple[int, ...]:
    """Return a sort key that puts the best sample first."""
    text = repository.read_text(path)
    mentioned = [crd["spec"] for crd in crds if re.search(rf"kind\W+{crd['spec']['names'].get('kind')}\b", text)]
    stored = [
        f"{spec['group']}/{each['name']}"
        for spec in mentioned
        for each in spec.get("versions", ())
        if each.get("storage")
    ]
    return (
        bool(_TESTS.search(str(path.parent))),
        _is_one_off_fixture(repository, path),
        "Add fields here" in text,  # kubebuilder's placeholder
        "config/samples" not in str(path),
        not _EXAMPLES.search(str(path)),
        not any(re.search(rf"{re.escape(version)}\b", text) for version in stored),
        not _SIMPLE.search(str(path)),
        len(path.parts),
        len(path.name),
    )


def _is_one_off_fixture(repository: Repository, path: Path) -> bool:
    """Return whether a test's file starts work, such as a restore, that would race with the other samples."""
    return bool(_TESTS.search(str(path.parent)) and _ONE_OFF.search(repository.read_text(path)))


def _find_version(obj: JsonObject, crds: Sequence[JsonObject]) -> JsonObject:
    """Return the version of a CRD that serves the object, or an empty dict."""
    versions = meta.spec(find_crd(obj, crds) or {}).get("versions", ())
    return next(
        (each for each in versions if each.get("served") and obj["apiVersion"].endswith(f"/{each['name']}")), {}
    )


def _find_schema(obj: JsonObject, crds: Sequence[JsonObject]) -> JsonObject:
    return (_find_version(obj, crds).get("schema") or {}).get("openAPIV3Schema") or {}


def _find_referenced(repository: Repository, directory: Path, samples: Sequence[JsonObject]) -> list[Path]:
    """Return the files in `directory` that have only Secrets and ConfigMaps, of which the samples name one."""
    kinds = ("Secret", "ConfigMap")
    specs = json.dumps([meta.spec(obj) for obj in samples])
    found = []
    for path in repository.find_mentions(kinds):
        objects = [item.obj for item in repository.read_objects(path)] if path.parent == directory else []
        if all(obj["kind"] in kinds for obj in objects) and any(f'"{meta.name(obj)}"' in specs for obj in objects):
            found.append(path)
    return found


def build_scenario(
    paths: Sequence[Path],
    crds: Sequence[JsonObject],
    namespace: str,
    notes: list[str],
    *,
    has_mutating_webhook: bool = False,
) -> tuple[list[Action], list[Action]]:
    """Return (the setup, the steps) that exercise the samples in `paths`, or generated ones if there are none.

    Raises UserError or OSError.
    """
    items = [item for path in paths for item in (rendering.render if path.is_dir() else rendering.read_file)(path)]
    items = items if paths else _generate_samples(crds, notes)
    if unknown := sorted({item.obj["kind"] for item in items if not find_scope(item.obj, crds)}):
        notes.append(f"Samples are left out, because these kinds have no CRD: {', '.join(unknown)}.")
    items = [item for item in items if find_scope(item.obj, crds)]
    namespaces = place(items, crds, namespace)
    own = [item for item in items if find_crd(item.obj, crds)] or items
    if not own:
        raise SetupError(f"{', '.join(map(str, paths))} has no resource that the cluster would serve")
    # A repository may have the same sample in several API versions.
    samples = {(item.obj["kind"], meta.key(item.obj)): (item.where, item.obj) for item in own}
    objects = sample_values.order_by_reference(list(samples.values()))
    _drop_outdated(objects, crds, notes)
    if not has_mutating_webhook:  # It could make a sample valid.
        objects = _select_valid(objects, crds, notes)
    if unused := {crd["spec"]["names"]["kind"] for crd in crds} - {*PEERINGS, *(obj["kind"] for _, obj in objects)}:
        notes.append(f"The scenario has no sample of {', '.join(sorted(unused))}.")
    for _, obj in objects:
        if meta.spec(obj).get("nodeName") and not str(obj["spec"]["nodeName"]).startswith("hollow-"):
            notes.append(
                f"{obj['kind']} {meta.name(obj)} uses node {FIRST_NODE} instead of {obj['spec']['nodeName']}."
            )
            obj["spec"]["nodeName"] = FIRST_NODE
    others = [(item.where, item.obj) for item in (*namespaces, *items) if item not in own]
    steps = [
        Action("apply", "the samples", objects, is_optional=len(objects) > 1),
        *_build_change(objects, crds),
        Action("delete", "the samples", objects[::-1], is_optional=True),
        Action("apply", "the samples again", objects, is_optional=len(objects) > 1),
    ]
    return [Action("apply", "what the samples need", others)] * bool(others), steps


def _generate_samples(crds: Sequence[JsonObject], notes: list[str]) -> list[Manifest]:
    """Return samples that are made from the CRDs' schemas. Raises SetupError if there are none."""
    own = [crd for crd in crds if crd["spec"]["names"]["kind"] not in PEERINGS]
    generated = list(filter(None, map(sample_values.generate, own)))[:MAX_SAMPLE_FILES]
    if not generated:
        kinds = ", ".join(crd["spec"]["names"]["kind"] for crd in crds)
        raise SetupError(f"the project has no sample of {kinds}; add one to examples/, or pass --scenario")
    kinds = ", ".join(obj["kind"] for obj in generated)
    notes.append(f"The samples of {kinds} are generated, with only the required fields. Add real ones to examples/.")
    return [Manifest(f"the generated sample of {obj['kind']}", obj) for obj in generated]


def _select_valid(
    samples: Sequence[tuple[str, JsonObject]], crds: Sequence[JsonObject], notes: list[str]
) -> list[tuple[str, JsonObject]]:
    """Return the samples that their CRD accepts, if need be with more fields. Raises SetupError if there are none."""
    valid = []
    rejected = []
    for where, obj in samples:
        schema = _find_schema(obj, crds)
        name = f"{obj['kind']} {meta.name(obj)}"
        if not schema or not (problem := sample_values.explain_invalid(obj, schema)):
            valid.append((where, obj))
        elif sample_values.explain_invalid(completed := sample_values.complete(obj, schema), schema):
            rejected.append(f"{where}: {name} is invalid: {problem}")
        else:
            valid.append((where, completed))
            notes.append(f"{name} gets generated values for its required fields, because it is invalid: {problem}.")
    if not valid:
        raise SetupError(f"{rejected[0]}; add a valid sample to examples/, or pass --scenario")
    notes += [f"A sample is left out. {text}." for text in rejected]
    return valid


def _drop_outdated(samples: list[tuple[str, JsonObject]], crds: Sequence[JsonObject], notes: list[str]) -> None:
    """Remove the samples with fields that their CRD lacks. The last one of its kind only loses those fields."""
    for where, obj in list(samples):
        if (schema := _find_schema(obj, crds)) and (unknown := prune(obj, parse_schema(schema))):
            verb = "loses"
            if sum(other["kind"] == obj["kind"] for _, other in samples) > 1:
                samples.remove((where, obj))
                verb = "is left out, because it has"
            notes.append(f"{obj['kind']} {meta.name(obj)} {verb} fields that its CRD lacks: {', '.join(unknown)}.")


def _build_change(samples: Sequence[tuple[str, JsonObject]], crds: Sequence[JsonObject]) -> list[Action]:
    """Return the step with the change that is most likely valid, if there is any."""
    candidates = []
    for where, obj in samples:
        schema = _find_schema(obj, crds)
        valid = (change for change in list_changes(obj, schema) if not change.is_bad and change.value is not None)
        candidates += [(change, where, obj) for change in valid]
    if not candidates:
        return []
    change, where, obj = min(candidates, key=lambda candidate: _rank_change(candidate[0]))
    return [Action("apply", f"a change of {'.'.join(change.path)}", [(where, change.apply(obj))], is_optional=True)]


def _rank_change(change: Change) -> tuple[int, ...]:
    # More pods than nodes may never be scheduled, and a text may have a syntax that the schema does not show.
    is_scaling = bool(_COUNT.search(change.path[-1])) and type(change.value) is int and 0 < change.value <= NODES
    return (change.is_new, not is_scaling, isinstance(change.value, str), len(change.path))
