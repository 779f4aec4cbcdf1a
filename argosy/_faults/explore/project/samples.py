"""Finds a repository's sample resources, and makes a scenario of them: create, change, delete and create again."""

import json
import os
import re
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from argosy._base.config_file.documents import parse_documents
from argosy._base.errors import UserError
from argosy._faults.errors import SetupError
from argosy._faults.explore.core.checks.named_objects import build_placeholders
from argosy._faults.explore.core.checks.spec_changes import Change, list_changes
from argosy._faults.explore.project import companions, sample_values
from argosy._faults.explore.project.installation import PEERINGS, find_crd, find_scope, place
from argosy._faults.explore.project.repository import Repository
from argosy._faults.explore.project.sample_values import Sample
from argosy._faults.explore.scenario import CRD
from argosy._faults.explore.settings import NODES, Action, Identity, identify
from argosy._faults.manifests import rendering
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import KUSTOMIZATION_FILES, Manifest
from argosy.control_plane.apiserver.types.schema.structural.prune_and_default import prune
from argosy.control_plane.apiserver.types.schema.structural.structure import parse_schema

MAX_SAMPLE_FILES: Final = 4
"""How many files are used whether or not their samples work. Further samples must pass a trial run."""
MAX_KINDS: Final = 24
"""Each sample adds to the time of every run and to the number of points."""
MAX_ALTERNATIVES: Final = 20
FIRST_NODE: Final = "hollow-1"
_EXAMPLES: Final = re.compile("sample|example|demo|quickstart", re.IGNORECASE)
_TESTS: Final = re.compile(r"(?<![a-z])(tests?|testdata|e2e|hack)(?![a-z])")
_SIMPLE: Final = re.compile(r"simple|basic|minimal|hello|quick|(sample|example|\bcr)\.ya?ml")
_NOT_A_SAMPLE: Final = re.compile(r"assert|(?<![a-z])(errors?|invalid|bad|fail|patch)|chainsaw-test")
_ONE_OFF: Final = re.compile(r"^kind: \w+(Job|Backup|Restore|Snapshot)\b", re.MULTILINE)
_COUNT: Final = re.compile("replicas|size|count|instances|members|workers", re.IGNORECASE)
_ALTERED_CONSTANT: Final = re.compile(r"([A-Z][a-z]+){2,}x")
"""Matches what a change makes of a value such as ReadWriteOnce, whose alternatives the schema does not list."""
_DISRUPTIVE: Final = re.compile(r"(Restore|Upgrade|Migration|Switchover)$")
"""Matches the kinds whose objects would race with the samples that they act on."""
_PATCHED: Final = re.compile(r"^(patches|namespace|name(Pre|Suf)fix|\w+Generator)", re.MULTILINE)


class Scenario(NamedTuple):
    """What exercises a project's samples. The last three fields are those of `Settings`."""

    setup: list[Action]
    steps: list[Action]
    creating_steps: int
    tentative: list[Identity]
    placeholders: list[tuple[Identity, Identity]]


def find_samples(repository: Repository, crds: Sequence[JsonObject]) -> list[str]:
    """Return the simplest sample of each kind from the most likely place, with the files that they refer to."""
    kinds = {meta.spec(crd).get("names", {}).get("kind") for crd in crds} - set(PEERINGS)
    paths = [path for path in repository.find_mentions(kinds) if not _NOT_A_SAMPLE.search(path.name)]
    chosen: list[Path] = []
    objects: list[JsonObject] = []
    paths.sort(key=lambda path: _rank(repository, path, crds, is_unlisted=_is_unlisted(repository, path)))
    for path in paths:
        if (chosen and not _are_related(path, chosen[0])) or len(chosen) == MAX_KINDS:
            continue
        if "openAPIV3Schema" in repository.read_text(path):
            continue
        own = _read_custom(repository, path, crds)
        if chosen and _is_one_off_fixture(repository, path):
            continue
        if own and {obj["kind"] for obj in own}.isdisjoint(obj["kind"] for obj in objects):
            chosen.append(_prefer_valid(repository, path, own, paths, crds))
            objects += _read_custom(repository, chosen[-1], crds)
    if not chosen or not _EXAMPLES.search(str(chosen[0].parent)):
        return list(map(str, chosen))
    found: list[Path] = []
    for directory in dict.fromkeys(path.parent for path in chosen):
        if _PATCHED.search(repository.read_text(directory / "kustomization.yaml")):
            found.append(directory)
        else:
            found += companions.find_files(repository, directory, objects, chosen)
            found += [path for path in chosen if path.parent == directory]
    return list(map(str, found))


def find_alternatives(repository: Repository, steps: Sequence[Action], crds: Sequence[JsonObject]) -> list[Sample]:
    """Return the best other valid samples of the kinds that these steps create."""
    used = [obj for action in steps for _, obj in action.objects]
    kinds = {obj["kind"] for obj in used}
    paths = [path for path in repository.find_mentions(kinds) if not _NOT_A_SAMPLE.search(path.name)]
    found: list[Sample] = []
    for path in sorted(paths, key=lambda path: _rank(repository, path, crds))[:MAX_ALTERNATIVES]:
        for obj in map(meta.copy_object, _read_custom(repository, path, crds)):
            if _prune(obj, crds) or _explain_invalid(obj, crds):
                continue
            seen = [other.get("spec") for other in (*used, *(each for _, each in found))]
            if obj["kind"] in kinds and obj.get("spec") not in seen:
                found.append((str(path), obj))
    return found


def _read_custom(repository: Repository, path: Path, crds: Sequence[JsonObject]) -> list[JsonObject]:
    return [item.obj for item in repository.read_objects(path) if _find_version(item.obj, crds)]


def _prefer_valid(
    repository: Repository, path: Path, own: Sequence[JsonObject], ranked: Sequence[Path], crds: Sequence[JsonObject]
) -> Path:
    """Return `path` unless its CRDs reject its samples `own`, and accept those of a related file with these kinds.

    An invalid example is often a fragment that shows one feature, and lacks more than its CRD requires.
    """

    def are_valid(objects: Sequence[JsonObject]) -> bool:
        return not any(_explain_invalid(obj, crds) for obj in objects)

    if are_valid(own):
        return path
    kinds = {obj["kind"] for obj in own}
    mentions = set(repository.find_mentions(kinds))
    for other in [each for each in ranked if each in mentions and _are_related(each, path)][:MAX_ALTERNATIVES]:
        objects = _read_custom(repository, other, crds)
        if {obj["kind"] for obj in objects} == kinds and are_valid(objects):
            return other
    return path


def _are_related(path: Path, first: Path) -> bool:
    """Return whether a file is beside the first sample, or elsewhere in the same directory of examples."""
    root = next((parent for parent in reversed(first.parents) if _EXAMPLES.search(parent.name)), None)
    return path.parent == first.parent or (root is not None and path.is_relative_to(root))


def _is_unlisted(repository: Repository, path: Path) -> bool:
    """Return whether a kustomization of examples omits a file, as it may if that needs a special cluster."""
    for directory in (parent for parent in path.parents if _EXAMPLES.search(str(parent))):
        text = next(filter(None, (repository.read_text(directory / name) for name in KUSTOMIZATION_FILES)), "")
        try:
            documents = [each.data for each in parse_documents(str(directory), text) if isinstance(each.data, dict)]
        except UserError:
            continue
        lists = (data.get(key) for data in documents for key in ("resources", "bases"))
        entries = [directory / str(entry) for listed in lists if isinstance(listed, list) for entry in listed]
        if entries and not any(path.is_relative_to(os.path.normpath(entry)) for entry in entries):
            return True
    return False


def _rank(
    repository: Repository, path: Path, crds: Sequence[JsonObject], *, is_unlisted: bool = False
) -> tuple[int, ...]:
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
        is_unlisted,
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


def _drops_status(obj: JsonObject, crds: Sequence[JsonObject]) -> bool:
    """Return whether the API server drops the status of a new resource, which it does before validating it."""
    return (_find_version(obj, crds).get("subresources") or {}).get("status") is not None


def _explain_invalid(obj: JsonObject, crds: Sequence[JsonObject]) -> str:
    schema = _find_schema(obj, crds)
    return sample_values.explain_invalid(obj, schema, drops_status=_drops_status(obj, crds)) if schema else ""


def _prune(obj: JsonObject, crds: Sequence[JsonObject]) -> list[str]:
    """Remove the fields that a resource's CRD lacks, and return the paths of those that matter."""
    schema = _find_schema(obj, crds)
    unknown = prune(obj, parse_schema(schema)) if schema else []
    return [path for path in unknown if not (re.match(r"status\b", path) and _drops_status(obj, crds))]


def read_samples(path: Path) -> list[Manifest]:
    """Return the objects of a file or directory of samples. Raises UserError or OSError."""
    return (rendering.render if path.is_dir() else rendering.read_file)(path)


def build_scenario(
    paths: Sequence[Path],
    installed: Sequence[JsonObject],
    namespace: str,
    notes: list[str],
    ignored: Collection[str] = (),
) -> Scenario:
    """Return what exercises the samples in `paths`, and generated ones of the other kinds that are not `ignored`.

    `installed` holds the objects of the setup. Raises UserError or OSError.
    """
    crds = [obj for obj in installed if obj["kind"] == CRD]
    files = list(map(read_samples, paths))
    if unknown := sorted({item.obj["kind"] for file in files for item in file if not find_scope(item.obj, crds)}):
        notes.append(f"Samples are left out, because these kinds have no CRD: {', '.join(unknown)}.")
    items = [item for file in files for item in file if find_scope(item.obj, crds)]
    namespaces = place(items, crds, namespace)
    own = [item for item in items if find_crd(item.obj, crds)] or items
    if paths and not own:
        raise SetupError(f"{', '.join(map(str, paths))} has no resource that the cluster would serve")
    custom = [found for file in files if (found := [identify(item.obj) for item in file if item in own])]
    trusted = {each for file in custom[:MAX_SAMPLE_FILES] for each in file}
    # A repository may have the same sample in several API versions.
    objects = list({identify(item.obj): (item.where, item.obj) for item in own}.values())
    _drop_outdated(objects, crds, notes)
    rejected: list[str] = []
    if not any(obj["kind"] == "MutatingWebhookConfiguration" for obj in installed):  # It could make a sample valid.
        objects = _select_valid(objects, crds, notes, rejected)
    # A sample can usually name only those in its own namespace.
    namespace = next(filter(None, (meta.namespace(obj) for _, obj in objects)), namespace)
    generated = _generate_samples(crds, objects, ignored, namespace)
    namespaces += place(generated, crds, namespace)
    objects += [(item.where, item.obj) for item in generated]
    _explain_choice(objects, generated, rejected, crds, notes)
    _use_simulated_node(objects, notes)
    notes += sample_values.redirect_dangling([obj for _, obj in objects])
    tentative = [identify(obj) for _, obj in objects if identify(obj) not in trusted]
    # The samples that are certain to stay come first, unless they name others.
    objects = sample_values.order_by_reference(sorted(objects, key=lambda each: identify(each[1]) in tentative))
    others = {identify(item.obj): (item.where, item.obj) for item in (*namespaces, *items) if item not in own}
    waves = sample_values.divide_by_namespace(objects)
    # The operator may create a namespace that is named after a sample, so that one is only a placeholder.
    given = {*map(identify, installed), *(identify(item.obj) for item in items)}
    given |= {Identity("Namespace", "", each.namespace) for each in others}
    late = {Identity("Namespace", "", meta.namespace(obj)): identify(obj) for wave in waves[1:] for _, obj in wave}
    late = {name: sample for name, sample in late.items() if name in others and name not in given}
    needed = [obj for _, obj in others.values()]
    made_up, placeholders = _plan_placeholders(objects, [*installed, *needed], crds)
    made_up += companions.build_storage_classes([*needed, *(obj for _, obj in objects)], [*installed, *needed])
    setup = [
        Action("apply", "what the samples need", list(others.values())),
        Action("create", "what the samples name", [("a placeholder", obj) for obj in made_up], is_optional=True),
    ]
    if made_up:
        names = ", ".join(f"{obj['kind']} {meta.name(obj)}" for obj in made_up)
        notes.append(f"These get placeholders, unless the operator creates them: {names}.")
    steps = _build_steps(waves, [each for each in objects if identify(each[1]) in trusted] or objects[:1], crds)
    setup = [action for action in setup if action.objects]
    return Scenario(setup, steps, len(waves), tentative, [*late.items(), *placeholders])


def _build_steps(
    waves: Sequence[list[Sample]], changeable: Sequence[Sample], crds: Sequence[JsonObject]
) -> list[Action]:
    objects = [each for wave in waves for each in wave]
    names = ["the samples", *(f"the samples in {meta.namespace(wave[0][1])}" for wave in waves[1:])]
    named = list(zip(names, waves, strict=True))
    is_optional = len(objects) > 1
    return [
        *(Action("apply", name, wave, is_optional=is_optional) for name, wave in named),
        *_build_change(changeable, crds),
        *(Action("delete", name, wave[::-1], is_optional=True) for name, wave in reversed(named)),
        *(Action("apply", f"{name} again", wave, is_optional=is_optional) for name, wave in named),
    ]


def _plan_placeholders(
    samples: Sequence[Sample], existing: Sequence[JsonObject], crds: Sequence[JsonObject]
) -> tuple[list[JsonObject], list[tuple[Identity, Identity]]]:
    """Return the objects that the samples name but that nothing provides, and each with a sample that names it."""
    resources = [(obj, _find_schema(obj, crds)) for _, obj in samples]
    accounts = (meta.namespace(obj) for obj in existing if obj["kind"] == "ServiceAccount")
    own = next(accounts, "default")  # A cluster-scoped resource usually means the operator's namespace.
    provided = set(map(identify, [*existing, *(obj for _, obj in samples)]))
    objects = [obj for obj in build_placeholders(resources, own) if identify(obj) not in provided]
    pairs = [(identify(obj), identify(each[0])) for each in resources for obj in build_placeholders([each], own)]
    return objects, [pair for pair in pairs if pair[0] not in provided]


def _use_simulated_node(samples: Sequence[Sample], notes: list[str]) -> None:
    for _, obj in samples:
        if meta.spec(obj).get("nodeName") and not str(obj["spec"]["nodeName"]).startswith("hollow-"):
            notes.append(
                f"{obj['kind']} {meta.name(obj)} uses node {FIRST_NODE} instead of {obj['spec']['nodeName']}."
            )
            obj["spec"]["nodeName"] = FIRST_NODE


def _generate_samples(
    crds: Sequence[JsonObject], samples: Sequence[Sample], ignored: Collection[str], namespace: str
) -> list[Manifest]:
    """Return a valid sample, made from its schema, of each kind that has none."""
    covered = {obj["kind"] for _, obj in samples}
    skipped = {name.lower() for name in (*covered, *PEERINGS, *ignored)}
    missing = [crd for crd in crds if crd["spec"]["names"]["kind"].lower() not in skipped]
    generated = list(filter(None, map(sample_values.generate, missing)))
    generated = [obj for obj in generated if len(crds) == 1 or not _DISRUPTIVE.search(obj["kind"])]
    known = [obj for _, obj in samples]
    for obj in generated:
        sample_values.link(obj, _find_schema(obj, crds), [*known, *generated], namespace)
    valid = [obj for obj in generated if not _explain_invalid(obj, crds)]
    room = max(0, MAX_KINDS - len(covered))
    return [Manifest(f"the generated sample of {obj['kind']}", obj) for obj in valid[:room]]


def _explain_choice(
    samples: Sequence[Sample],
    generated: Sequence[Manifest],
    rejected: Sequence[str],
    crds: Sequence[JsonObject],
    notes: list[str],
) -> None:
    """Note which kinds have a generated sample or none. Raises SetupError if no kind has any."""
    unused = sorted(
        {crd["spec"]["names"]["kind"] for crd in crds} - {*PEERINGS, *(obj["kind"] for _, obj in samples)}
    )
    if not samples and rejected:
        raise SetupError(f"{rejected[0]}; add a valid sample to examples/, or pass --scenario")
    if not samples:
        raise SetupError(
            f"the project has no sample of {', '.join(unused)}; add one to examples/, or pass --scenario"
        )
    notes += [f"A sample is left out. {text}." for text in rejected]
    if kinds := ", ".join(item.obj["kind"] for item in generated):
        notes.append(f"The samples of {kinds} are generated, and used if they work. Add real ones to examples/.")
    if unused:
        notes.append(f"The scenario has no sample of {', '.join(unused)}.")


def _select_valid(
    samples: Sequence[Sample], crds: Sequence[JsonObject], notes: list[str], rejected: list[str]
) -> list[Sample]:
    """Return the samples that their CRD accepts, if need be with more fields. `rejected` receives the errors."""
    valid = []
    for where, obj in samples:
        name = f"{obj['kind']} {meta.name(obj)}"
        if not (problem := _explain_invalid(obj, crds)):
            valid.append((where, obj))
        elif _explain_invalid(completed := sample_values.complete(obj, _find_schema(obj, crds)), crds):
            rejected.append(f"{where}: {name} is invalid: {problem}")
        else:
            valid.append((where, completed))
            notes.append(f"{name} gets generated values, because it is invalid: {problem}.")
    return valid


def _drop_outdated(samples: list[tuple[str, JsonObject]], crds: Sequence[JsonObject], notes: list[str]) -> None:
    """Remove the samples with fields that their CRD lacks. The last one of its kind only loses those fields."""
    for where, obj in list(samples):
        if unknown := _prune(obj, crds):
            verb = "loses"
            if sum(other["kind"] == obj["kind"] for _, other in samples) > 1:
                samples.remove((where, obj))
                verb = "is left out, because it has"
            notes.append(f"{obj['kind']} {meta.name(obj)} {verb} fields that its CRD lacks: {', '.join(unknown)}.")


def _build_change(samples: Sequence[tuple[str, JsonObject]], crds: Sequence[JsonObject]) -> list[Action]:
    """Return the step with the change that is most likely valid, if there is any."""
    candidates = []
    names = {json.dumps(meta.name(obj)) for _, obj in samples}
    for where, obj in samples:
        schema = _find_schema(obj, crds)
        valid = (change for change in list_changes(obj, schema) if not change.is_bad and change.value is not None)
        valid = (
            change for change in valid if not change.is_reference and not names & {json.dumps(_read(obj, change))}
        )
        candidates += [(change, where, obj) for change in valid]
    if not candidates:
        return []
    change, where, obj = min(candidates, key=lambda candidate: _rank_change(candidate[0]))
    return [Action("apply", f"a change of {'.'.join(change.path)}", [(where, change.apply(obj))], is_optional=True)]


def _read(obj: JsonObject, change: Change) -> object:
    """Return the value that a change replaces, or None if it is new or in a list."""
    value: object = obj
    for name in change.path:
        value = value.get(name) if isinstance(value, dict) else None
    return value


def _rank_change(change: Change) -> tuple[int, ...]:
    # More pods than nodes may never be scheduled, and a text may have a syntax that the schema does not show.
    is_scaling = bool(_COUNT.search(change.path[-1])) and type(change.value) is int and 0 < change.value <= NODES
    is_constant = isinstance(change.value, str) and bool(_ALTERED_CONSTANT.fullmatch(change.value))
    is_risky = is_constant or "version" in change.path[-1].lower()
    return (is_risky, change.is_new, not is_scaling, isinstance(change.value, str), len(change.path))
