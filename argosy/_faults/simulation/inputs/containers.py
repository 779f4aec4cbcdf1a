"""Chooses the container in which a workload's application runs, because a sidecar may be listed before it.

The model gives a pod's load to its first container. The order of containers affects no decision of the control plane,
so the chosen one is moved to the front.
"""

import copy
from collections.abc import Iterator
from typing import Any

from argosy._base.well_known import DEFAULT_CONTAINER_ANNOTATION
from argosy._faults.manifests.fields import dig, pod_template
from argosy._faults.simulation.inputs.catalog import Catalog
from argosy._faults.simulation.inputs.objects import Key
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import ScenarioError
from argosy._kube.objects.types import JsonObject


def put_application_first(key: Key, catalog: Catalog, chosen: str, assumptions: list[Note]) -> JsonObject:
    """Return a workload's manifest with the application's container first. Raises ScenarioError.

    If `chosen` is empty and there are several containers, the choice is added to `assumptions`.
    """
    obj, label = catalog.objects[key], catalog.labels[key]
    names = [dig(each, "name", default="") for each in dig(pod_template(obj), "spec", "containers", default=[])]
    if chosen and chosen not in names:
        raise ScenarioError(f"{label} has no container {chosen}; set `container` to one of {', '.join(names)}")
    if len(names) < 2:
        return obj
    if not chosen:
        chosen = next((name for name in _list_hints(obj, catalog.scalers.get(key)) if name in names), names[0])
        text = f"The application runs in the container {chosen}. The others use only the CPU that `sidecars` sets."
        assumptions.append(Note(label, f"{text} Change this with container in the model file."))
    obj = copy.deepcopy(obj)  # Variants share their manifests.
    containers = pod_template(obj)["spec"]["containers"]
    containers.insert(0, containers.pop(names.index(chosen)))
    return obj


def _list_hints(obj: JsonObject, scaler: JsonObject | None) -> Iterator[Any]:
    """Yield the containers that the workload's autoscaler measures, and then kubectl's default one."""
    for metric in dig(scaler, "spec", "metrics", default=[]):
        yield dig(metric, "containerResource", "container")
    for trigger in dig(scaler, "spec", "triggers", default=[]):
        yield dig(trigger, "metadata", "containerName")
    yield dig(pod_template(obj), "metadata", "annotations", DEFAULT_CONTAINER_ANNOTATION)
