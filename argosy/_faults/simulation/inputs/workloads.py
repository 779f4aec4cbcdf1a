"""Builds the model of each workload from the model file, with defaults that suit its manifest."""

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import Any, Final

from msgspec.structs import replace

from argosy._faults.manifests.fields import dig, pod_template
from argosy._faults.simulation.inputs.catalog import Catalog
from argosy._faults.simulation.inputs.containers import put_application_first
from argosy._faults.simulation.inputs.failure_modes import add_failure_modes
from argosy._faults.simulation.inputs.model_file import MAX_PODS, Model
from argosy._faults.simulation.inputs.objects import Key, list_triggers
from argosy._faults.simulation.inputs.values import format_duration, list_names
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import TESTED_PODS, UNTESTED_SIZE, Load, ScenarioError, Sidecar, Workload
from argosy._kube.objects import quantity
from argosy._kube.objects.effective_resources import effective_resources
from argosy._kube.objects.types import JsonObject

DEFAULTS: Final = Workload(name="")
DEFAULT_RUN_TIME_S: Final = 60.0
_QUEUE_TRIGGER: Final = re.compile(
    r"redis|rabbitmq|kafka|sqs|kinesis|queue|servicebus|eventhub|pubsub|nats|pulsar|activemq|postgresql|mysql"
)

WorkloadFields = dict[Key, dict[str, Any]]
"""The fields of the model file for each workload."""


def merge_workload_fields(models: Sequence[Model], catalog: Catalog) -> WorkloadFields:
    """Return each workload's fields from all models. Entries for a workload that a variant removed are skipped."""
    merged: WorkloadFields = defaultdict(dict)
    for model in models:
        for name, fields in model.data.get("workloads", {}).items():
            if catalog.base and catalog.base.match(name) and not catalog.match(name):
                continue
            try:
                for key in catalog.find_all(name):
                    merged[key].update(fields)
            except ValueError as error:
                raise model.error(("workloads", name), error) from None
    return merged


def check_pod_count(catalog: Catalog) -> list[Note]:
    """Return a warning if the manifests ask for more pods than were tested. Raises ScenarioError for far more."""
    total = 0
    for key, obj in catalog.objects.items():
        counts = [dig(obj, "spec", name, default=1) for name in ("replicas", "parallelism")]
        counts += [
            dig(catalog.scalers.get(key), "spec", name, default=1) for name in ("minReplicas", "minReplicaCount")
        ]
        total += max(counts)
    if total > MAX_PODS:
        raise ScenarioError(
            f"the manifests ask for {total:,} pods, but the limit is {MAX_PODS:,}, and only {TESTED_PODS:,} are "
            "tested; lower the replicas"
        )
    return [UNTESTED_SIZE] if total > TESTED_PODS else []


def build_workload(
    key: Key, catalog: Catalog, fields: dict[str, Any], load: Load | None, assumptions: list[Note]
) -> Workload:
    """Return a workload's model, and add each default that matters for it to `assumptions`."""
    label = catalog.labels[key]
    spec = dig(pod_template(put_application_first(key, catalog, fields.get("container", ""), [])), "spec", default={})
    application: JsonObject = next(iter(dig(spec, "containers", default=[])), {})
    assumed = []

    def choose(name: str, default: Any, text: str, flag: str = "") -> Any:
        if name not in fields:
            assumed.append(name)
            how = f"{flag}, or {name}" if flag else name
            assumptions.append(Note(label, f"{text} Change this with {how} in the model file."))
        return fields.get(name, default)

    cpu_per_request_s, serves = fields.get("cpuPerRequest", DEFAULTS.cpu_per_request_s), fields.get("serves")
    if load is not None:
        text = f"A request takes {format_duration(cpu_per_request_s)} of CPU time."
        choose("cpuPerRequest", None, text, "--cpu-per-request")
    if key.kind == "ScaledJob" or any(map(_QUEUE_TRIGGER.search, list_triggers(catalog.scalers.get(key)))):
        serves = choose("serves", "queue", "The load is messages that wait in the queue that the trigger reads.")
    startup_s = _fit_startup_s(application, DEFAULTS.startup_s)
    startup_s = choose("startup", startup_s, f"A pod takes {format_duration(startup_s)} to start.", "--startup")
    text = f"Setting up a pod and pulling its images takes {format_duration(DEFAULTS.pod_setup_s)}."
    pod_setup_s = choose("podSetup", DEFAULTS.pod_setup_s, text)
    cpu_request = (_read_amount(spec, "cpu") or 0) / 1000
    idle_cpu = min(DEFAULTS.idle_cpu_cores, cpu_request / 10 or 1)
    idle_cpu = choose("idleCpu", idle_cpu, "An idle pod uses 5m of CPU, or a tenth of its request if that is less.")
    memory_bytes = _guess_memory_bytes(application) or _guess_memory_bytes(spec) or DEFAULTS.memory_bytes
    memory_bytes = choose("memory", memory_bytes, "A pod uses half of its memory request, or 64Mi without one.")
    run_time_s = fields.get("runTime")
    if key.kind.endswith("Job") or (key.kind == "Pod" and spec.get("restartPolicy") in ("Never", "OnFailure")):
        run_time_s = choose("runTime", DEFAULT_RUN_TIME_S, f"A pod runs for {format_duration(DEFAULT_RUN_TIME_S)}.")
    workload = Workload(
        name=key.name,
        namespace=key.namespace,
        kind=key.kind,
        label=label,
        load=load,
        serves=serves or "requests",
        cpu_per_request_s=cpu_per_request_s,
        idle_cpu_cores=idle_cpu,
        max_rate_per_pod_per_s=fields.get("maxRatePerPod"),
        startup_s=startup_s,
        slow_startup_s=_fit_startup_s(application, DEFAULTS.slow_startup_s),
        pod_setup_s=pod_setup_s,
        memory_bytes=memory_bytes,
        sidecars=_build_sidecars(label, spec, fields.get("sidecars", {})),
        startup_cpu_cores=fields.get("startupCpu", DEFAULTS.startup_cpu_cores),
        startup_cpu_s=fields.get("startupCpuFor"),
        shutdown_s=fields.get("shutdown", DEFAULTS.shutdown_s),
        overload_saturation=fields.get("overloadAt", DEFAULTS.overload_saturation),
        run_time_s=run_time_s,
        metrics=fields.get("metrics", {}),
        max_consumers=fields.get("partitions"),
    )
    if "startupCpuFor" in fields and "startupCpu" not in fields:
        raise ScenarioError(
            f"{label} has startupCpuFor but no startupCpu; add the cores that it uses while it starts"
        )
    workload = add_failure_modes(
        workload, spec, application, choose, has_load_balancer=catalog.has_load_balancer(key)
    )
    return replace(workload, assumed=tuple(assumed))


def _build_sidecars(label: str, spec: JsonObject, given: dict[str, dict[str, Any]]) -> dict[str, Sidecar]:
    """Return what each container beside the application uses. Raises ScenarioError if `given` names another."""
    containers = dig(spec, "containers", default=[])[1:]
    containers += [each for each in dig(spec, "initContainers", default=[]) if dig(each, "restartPolicy") == "Always"]
    sidecars = {}
    for container in containers:
        name = dig(container, "name", default="")
        fields = given.get(name, {})
        sidecars[name] = Sidecar(
            cpu_per_request_s=fields.get("cpuPerRequest", 0.0),
            idle_cpu_cores=fields.get("idleCpu", 0.0),
            memory_bytes=fields.get("memory", _guess_memory_bytes(container)),
        )
    if unknown := sorted(given.keys() - sidecars.keys()):
        known = f"use {list_names(sidecars)}" if sidecars else "add it to the manifest"
        raise ScenarioError(f"{label} has no container {unknown[0]} beside its application; {known}")
    return sidecars


def _guess_memory_bytes(holder: JsonObject) -> int:
    """Return half of the memory that a container, or a pod spec by itself, requests."""
    return (_read_amount({"containers": [holder]}, "memory") or 0) // 2000


def _read_amount(spec: JsonObject, resource: str) -> int | None:
    """Return a pod's request for a resource, or else its limit, in thousandths."""

    def read(amounts: Any) -> dict[str, int]:
        return {resource: quantity.parse_milli(amounts[resource])} if resource in amounts else {}

    running = {"spec": {"containers": spec.get("containers"), "resources": spec.get("resources")}}
    try:
        amounts = effective_resources(running, "requests", read) or effective_resources(running, "limits", read)
    except AttributeError, TypeError, ValueError:
        return None  # The API server says what is wrong with the manifest.
    return amounts.get(resource)


def _fit_startup_s(application: JsonObject, startup_s: float) -> float:
    """Return a start-up time, shortened so that no probe restarts the application before it has started."""
    if probe := dig(application, "startupProbe") or dig(application, "livenessProbe"):
        retries_s = dig(probe, "periodSeconds", default=0) or 10
        retries_s *= (dig(probe, "failureThreshold", default=0) or 3) - 1
        startup_s = min(startup_s, max(0, dig(probe, "initialDelaySeconds", default=0) + retries_s - 1))
    return float(startup_s)
