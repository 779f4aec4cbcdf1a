"""Reads the files of `--compare`, and applies them to the base's objects and models."""

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import PurePath
from typing import Final

from argosy._base.config_file.schema import suggest_name
from argosy._faults.manifests.fields import SCALER_KINDS, dig
from argosy._faults.simulation.inputs.documents import read_documents
from argosy._faults.simulation.inputs.model_file import Model, read_model
from argosy._faults.simulation.inputs.objects import Key, ObjectSet, collect_objects, scale_target
from argosy._faults.simulation.inputs.values import quote, split_name
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import ScenarioError

_SHORT_KINDS: Final = {"hpa": "horizontalpodautoscaler", "pdb": "poddisruptionbudget"}


@dataclass(frozen=True)
class Setup:
    """The objects and models of the base or of a variant. Later models override earlier ones."""

    name: str
    objects: ObjectSet
    models: Sequence[Model]


def split_variant(text: str) -> tuple[str, list[str]]:
    """Return the name and the paths in a value of `--compare`, which is `[NAME=]PATH[,PATH]`."""
    name, rest = split_name(text)
    paths = [rest] if os.path.exists(rest) else [path for path in rest.split(",") if path]
    if not paths:
        raise ScenarioError(f"--compare {text}: expected [NAME=]PATH, where PATH is a file or directory")
    return name or PurePath(os.path.abspath(paths[0])).stem, paths


def read_variant(text: str, base: Setup, namespace: str) -> Setup:
    """Return the base with the changes that a value of `--compare` names. Raises ScenarioError."""
    name, paths = split_variant(text)
    documents = [document for path in paths for document in read_documents(path)]
    if not documents:
        raise ScenarioError(f"--compare {text}: there are no manifests and no model in it; check the path")
    is_manifest = [bool(dig(each.data, "kind") or dig(each.data, "apiVersion")) for each in documents]
    added = collect_objects((each for each, flag in zip(documents, is_manifest, strict=True) if flag), namespace)
    own_models = [read_model(each) for each, flag in zip(documents, is_manifest, strict=True) if not flag]
    objects = ObjectSet(
        dict(base.objects.manifests),
        base.objects.assumptions + added.assumptions,
        base.objects.ignored + added.ignored,
        base.objects.ignored_workloads + added.ignored_workloads,
        list(base.objects.doubts),
    )
    models = list(base.models)
    for model in own_models:
        models = apply_removals(model, objects, models)
    scalers = {scale_target(key, obj): key for key, obj in objects.of_kinds(*SCALER_KINDS)}
    for key, obj in added.of_kinds(*SCALER_KINDS):
        # Two autoscalers would fight over one workload.
        if (old := scalers.pop(scale_target(key, obj), key)) != key and old not in added.manifests:
            del objects.manifests[old]
            objects.ignored.append(Note(str(old), f"The variant's {key.kind} replaces it."))
    objects.manifests.update(added.manifests)
    return Setup(name, objects, models + own_models)


def apply_removals(model: Model, objects: ObjectSet, earlier: Sequence[Model]) -> list[Model]:
    """Remove what a model's `remove` lists from `objects`, and return the earlier models without it."""
    models = list(earlier)
    for index, entry in enumerate(model.data.get("remove", ())):
        kind, _, name = entry.strip().casefold().partition("/")
        kind = _SHORT_KINDS.get(kind, kind)
        groups = [group["name"] for each in models for group in each.data.get("nodeGroups", ())]
        keys = [key for key in objects.manifests if key.kind.casefold() == kind and name in _list_names(key)]
        if (kind, name) == ("events", ""):
            models = [replace(each, data={**each.data, "events": []}) for each in models]
        elif kind == "nodegroup" and name in groups:
            models = [_without_group(each, name) for each in models]
        elif len(keys) == 1:
            del objects.manifests[keys[0]]
        else:
            known = [
                *(f"{key.kind}/{key.name}" for key in objects.manifests),
                *(f"nodeGroup/{each}" for each in groups),
            ]
            hint = (not keys and suggest_name(entry, known)) or "; write KIND/NAME or KIND/NAMESPACE/NAME"
            raise model.error(("remove", index), f"{quote(entry)} matches {len(keys)} simulated objects{hint}")
    return models


def _list_names(key: Key) -> tuple[str, str]:
    return key.name, f"{key.namespace}/{key.name}"


def _without_group(model: Model, name: str) -> Model:
    kept = [group for group in model.data.get("nodeGroups", ()) if group["name"] != name]
    return replace(model, data={**model.data, "nodeGroups": kept})
