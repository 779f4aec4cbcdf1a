"""Builds the scenarios of one `argosy simulate`: the base and its variants, with the same clock and duration."""

import os
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from msgspec.structs import replace

from argosy._base.config_file import documents as config_documents
from argosy._base.config_file.documents import STANDARD_INPUT, display_name
from argosy._base.verdict import Doubt
from argosy._faults.manifests.fields import dig
from argosy._faults.simulation.inputs import workloads
from argosy._faults.simulation.inputs.catalog import Catalog
from argosy._faults.simulation.inputs.cluster.live import Snapshot, read_cluster
from argosy._faults.simulation.inputs.cluster.nodes import find_provider
from argosy._faults.simulation.inputs.cluster.pinned import unpin
from argosy._faults.simulation.inputs.cluster.rollouts import convert_rollouts
from argosy._faults.simulation.inputs.containers import put_application_first
from argosy._faults.simulation.inputs.documents import read_documents
from argosy._faults.simulation.inputs.events import build_events
from argosy._faults.simulation.inputs.flags import InputFlags
from argosy._faults.simulation.inputs.load.files import read_series
from argosy._faults.simulation.inputs.load.rates import Rates, describe_missed_peak
from argosy._faults.simulation.inputs.load.series import LoadFormat
from argosy._faults.simulation.inputs.load.targets import LoadFile
from argosy._faults.simulation.inputs.load.timeline import Timeline, build_timeline
from argosy._faults.simulation.inputs.load.workload_loads import WorkloadLoads, build_loads
from argosy._faults.simulation.inputs.metric_delays import apply_metric_delays
from argosy._faults.simulation.inputs.model_file import Model, read_model
from argosy._faults.simulation.inputs.node_groups import build_node_groups, read_node_flags
from argosy._faults.simulation.inputs.objects import SIMULATED_KINDS, Key, ObjectSet, collect_objects, list_triggers
from argosy._faults.simulation.inputs.references import resolve_references
from argosy._faults.simulation.inputs.values import (
    MAX_DURATION_S,
    format_duration,
    list_names,
    read_bytes,
    split_name,
)
from argosy._faults.simulation.inputs.variants import Setup, apply_removals, read_variant, split_variant
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import Scenario, ScenarioError
from argosy._kube.objects.names import check_dns_label
from argosy._kube.objects.types import JsonObject

MAX_VARIANTS: Final = 8
DEFAULT_DURATION_S: Final = 3600.0
AFTER_LAST_EVENT_S: Final = 1800.0
_DEFAULTS: Final = Scenario(duration_s=0)


@dataclass(frozen=True)
class _Draft:
    """A scenario before the clock and the duration are known."""

    setup: Setup
    catalog: Catalog
    fields: workloads.WorkloadFields
    loads: WorkloadLoads
    rollouts: list[Key]
    """The Deployments that stand for Argo Rollouts."""
    warnings: list[Note]


def build_scenarios(flags: InputFlags, base: Setup | None = None) -> list[Scenario]:
    """Read all input, and return the base scenario and one for each `--compare`. Raises UserError."""
    options, namespace = flags.read_load_format(), flags.namespace or "default"
    if len(flags.compare) >= MAX_VARIANTS:
        raise ScenarioError(f"--compare can be given at most {MAX_VARIANTS - 1} times")
    base = base or read_base(flags)
    setups = [base, *(read_variant(text, base, namespace) for text in flags.compare)]
    names = [setup.name for setup in setups]
    if repeated := [name for name in names if names.count(name) > 1]:
        raise ScenarioError(f"two variants are called {repeated[0]}; name them with `--compare NAME=PATH`")
    files = []
    for text in flags.loads:
        workload, path = split_name(text)
        files.append(LoadFile(f"--load {text}", read_series(path, options), workload))
    drafts: list[_Draft] = []
    for setup in setups:
        drafts.append(_build_draft(setup, files, options, drafts[0].catalog if drafts else None))
    loads = [rates for draft in drafts for rates in draft.loads.rates.values()]
    timeline = build_timeline(loads, flags.start, options)
    shared: list[Note] = []
    duration_s = options.duration_s or _choose_duration_s(setups, loads, timeline, shared)
    return [_build_scenario(draft, timeline, duration_s, shared) for draft in drafts]


def list_side_paths(flags: InputFlags) -> list[str]:
    """Return the paths of the model file, the load files and the variants."""
    paths = [flags.model, *(split_name(text)[1] for text in flags.loads)]
    return [path for path in (*paths, *(path for text in flags.compare for path in split_variant(text)[1])) if path]


def read_base(flags: InputFlags) -> Setup:
    """Read the objects and models of the base scenario. Raises UserError."""
    if check_dns_label(namespace := flags.namespace or "default"):
        raise ScenarioError(f"--namespace {namespace}: a namespace has lower-case letters, digits and dashes only")
    if not (flags.files or flags.from_cluster):
        raise ScenarioError("there is nothing to simulate; pass manifests with -f, or use --from-cluster")
    if (flags.context or flags.kubeconfig) and not flags.from_cluster:
        raise ScenarioError("--context and --kubeconfig apply only to --from-cluster; add it")
    side_paths = list_side_paths(flags)
    if [*flags.files, *side_paths].count(STANDARD_INPUT) > 1:
        raise ScenarioError("only one input can come from standard input (`-`); save the others to files")
    models = _read_model_file(flags.model) if flags.model else []
    models += [*read_node_flags(flags.nodes, flags.node_groups, models), *flags.read_models()]
    skipped = {os.path.realpath(path) for path in side_paths}
    documents = []
    for path in flags.files:
        if not (found := read_documents(path, skipped)):
            hint = "check the command before the pipe" if path == STANDARD_INPUT else "pass YAML or JSON files"
            raise ScenarioError(f"there are no manifests in {display_name(path)}; {hint}")
        documents += found
    cluster = read_cluster(flags.kubeconfig, flags.context, flags.namespace) if flags.from_cluster else Snapshot()
    objects, kept = collect_objects([*cluster.documents, *documents], namespace), list[Model]()
    objects.assumptions += cluster.assumptions
    objects.doubts += cluster.doubts
    for model in models:
        kept = [*apply_removals(model, objects, kept), model]
    return Setup(flags.name or _DEFAULTS.name, objects, kept)


def _read_model_file(file: str) -> list[Model]:
    text = config_documents.decode_text(file, read_bytes(file))
    return [read_model(document) for document in config_documents.parse_documents(file, text)]


def _build_draft(setup: Setup, files: Sequence[LoadFile], options: LoadFormat, base: Catalog | None) -> _Draft:
    objects = setup.objects
    rollouts = convert_rollouts(objects)
    resolve_references(objects)
    catalog = Catalog(objects, base)
    if not catalog.objects:
        ignored = list_names(note.subject for note in objects.ignored)
        raise ScenarioError(
            f"{'the manifests have' if base is None else f'the variant {setup.name} has'} no Deployment, "
            f"Job or other workload to simulate; add one{f' (ignored: {ignored})' if ignored else ''}"
        )
    warnings = workloads.check_pod_count(catalog)
    fields = workloads.merge_workload_fields(setup.models, catalog)
    loads = build_loads(files, setup.models, catalog, objects, options)
    return _Draft(setup, catalog, fields, loads, rollouts, [*warnings, *loads.warnings])


def _choose_duration_s(
    setups: Sequence[Setup], loads: Sequence[Rates], timeline: Timeline, assumptions: list[Note]
) -> float:
    """Return a duration that covers the load and the events, for a run without `--hours`.

    The run ends with the load, because further requests would dilute the share that is lost.
    """
    load_s = max((timeline.end_s(rates) for rates in loads if len(rates.times_s) > 1), default=0.0)
    ends_s = [load_s]
    is_open_ended = load_s <= 0 or any(rates.is_open_ended for rates in loads)
    if is_open_ended:
        ends_s.append(DEFAULT_DURATION_S)
    events = [event for setup in setups for model in setup.models for event in model.data.get("events", ())]
    ends_s += [event["at"] + AFTER_LAST_EVENT_S for event in events if is_open_ended or event["at"] >= load_s]
    duration_s = round(max(1.0, *ends_s), 3)
    if duration_s > MAX_DURATION_S:
        raise ScenarioError(
            f"the load and events last {duration_s / 86_400:,.1f} days, but the limit is "
            f"{MAX_DURATION_S // 86_400}; check their times, or choose a part with --start and --hours"
        )
    assumptions.append(Note("run", f"The run lasts {format_duration(duration_s)}. Change this with --hours."))
    return duration_s


def _build_scenario(draft: _Draft, timeline: Timeline, duration_s: float, shared: Sequence[Note]) -> Scenario:
    objects, models, catalog = draft.setup.objects, draft.setup.models, draft.catalog
    defaults, settings, built = _merge(models, "defaults"), _merge(models, "settings"), []
    assumptions = [*shared, *(Note("run", text) for text in _describe_run(draft, timeline, settings))]
    if "provider" not in settings and (provider := find_provider(objects)):
        settings["provider"] = provider
        assumptions.append(
            Note("run", f"The provider is {provider}, as the Nodes' labels show.", "settings.provider")
        )
    about_nodes: list[Note] = []
    groups = build_node_groups(models, objects, catalog, about_nodes)
    objects.doubts += _doubt_rollouts(draft)
    manifests = {key: manifest.obj for key, manifest in objects.manifests.items()}
    warnings = list(draft.warnings)
    all_doubts = [*objects.doubts, *(each.doubt for each in draft.loads.misdirected)]
    for key, label in catalog.labels.items():
        fields, load = {**defaults, **draft.fields[key]}, None
        if key in draft.loads.rates:
            scale = draft.loads.find_scale(key, draft.fields)
            load = timeline.fit(label, draft.loads.rates[key], duration_s, scale, assumptions)
            if missed := describe_missed_peak(draft.loads.rates[key], load, scale):
                warnings.append(Note(label, missed))
        elif draft.loads.rates:
            assumptions.append(Note(label, "It gets no load. Add some with `--load WORKLOAD=FILE`."))
        doubts = tuple(dict.fromkeys(each.doubt for each in draft.loads.misdirected if key in each.receivers))
        workload = workloads.build_workload(key, catalog, fields, load, assumptions)
        obj = put_application_first(key, catalog, fields.get("container", ""), assumptions)
        manifests[key], nodes = unpin(obj, groups)
        if nodes:
            text = f"require the node {list_names(nodes)}, which is not simulated, so they run on any node."
            if load is None:
                warnings.append(Note(label, f"Its pods {text}"))
            else:
                doubt = Doubt(f"The pods of {label} {text}", "Select a node group of that size by a label instead.")
                doubts += (doubt,)
                all_doubts.append(doubt)
        built.append(replace(workload, doubts=(*doubts, *objects.doubts), pool=draft.loads.pools.get(key, "")))
    assumptions += about_nodes
    events = build_events(models, catalog, groups, duration_s, assumptions)
    ordered = _sort_for_creation(objects)
    scenario = Scenario(
        name=draft.setup.name,
        duration_s=duration_s,
        start_unix_s=timeline.start_unix_s,
        objects=tuple(manifests[key] for key in ordered),
        sources=tuple(objects.manifests[key].where for key in ordered),
        workloads=tuple(built),
        node_groups=groups,
        events=events,
        autoscaler_flags=tuple(
            flag for each in models for flag in each.data.get("settings", {}).get("autoscaler", ())
        ),
        warm_up_s=settings.get("warmUp", _DEFAULTS.warm_up_s),
        assumptions=tuple(dict.fromkeys([*objects.assumptions, *assumptions])),
        ignored=tuple(dict.fromkeys(objects.ignored)),
        warnings=tuple(dict.fromkeys(warnings)),
        doubts=tuple(dict.fromkeys(all_doubts)),
    )
    return apply_metric_delays(scenario, settings, _list_metric_types(manifests.values()))


def _list_metric_types(objects: Iterable[JsonObject]) -> set[str]:
    """Return the types of all HPA metrics and KEDA triggers."""
    types = set[str]()
    for obj in objects:
        types.update(list_triggers(obj))
        if obj["kind"] == "HorizontalPodAutoscaler":
            types.update([str(dig(each, "type")) for each in dig(obj, "spec", "metrics", default=[])] or ["Resource"])
    return types


def _doubt_rollouts(draft: _Draft) -> Iterator[Doubt]:
    """Yield a doubt for each event that updates an Argo Rollout, because then it differs from a Deployment."""
    for event in (each for model in draft.setup.models for each in model.data.get("events", ()) if "rollout" in each):
        for key in draft.catalog.match(event["rollout"]["workload"].strip()):
            if key in draft.rollouts:
                reason = f"The Rollout {key.name} is updated like a Deployment, without its steps and analysis."
                yield Doubt(reason, "To accept that, pass it as a Deployment.")


def _describe_run(draft: _Draft, timeline: Timeline, settings: dict[str, Any]) -> Iterator[str]:
    """Yield the assumptions about the whole run that can affect its result."""
    if not draft.loads.rates:
        yield "No workload gets any load. Add it with --load."
    owners = [*draft.catalog.objects.values(), *draft.catalog.scalers.values()]
    if timeline.assumption and any(obj["kind"] == "CronJob" or "cron" in list_triggers(obj) for obj in owners):
        yield timeline.assumption
    if draft.catalog.scalers and "autoscaler" not in settings:
        yield "The autoscalers have upstream's defaults. Change this with settings.autoscaler in the model file."


def _merge(models: Sequence[Model], section: str) -> dict[str, Any]:
    return {name: value for model in models for name, value in model.data.get(section, {}).items()}


def _sort_for_creation(objects: ObjectSet) -> list[Key]:
    """Sort by kind and name, so that the order of the files cannot change the result."""
    created = (key for key in objects.manifests if key.kind in SIMULATED_KINDS)
    return sorted(created, key=lambda key: (SIMULATED_KINDS.index(key.kind), key))
