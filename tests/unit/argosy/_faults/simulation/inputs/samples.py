"""Builds small manifests, and scenarios from files in the working directory."""

from pathlib import Path
from typing import Any

from argosy._base import yaml_io
from argosy._faults.simulation.inputs.build import build_scenarios
from argosy._faults.simulation.inputs.flags import InputFlags
from argosy._faults.simulation.inputs.load.series import CHOICES
from argosy._faults.simulation.scenario import Scenario


def deployment(name: str, namespace: str = "", /, *, container: Any = None, **pod: Any) -> dict[str, Any]:
    resources = {"requests": {"cpu": "250m", "memory": "256Mi"}, "limits": {"cpu": "500m"}}
    containers = [{"name": "app", "image": "app", "resources": resources, **(container or {})}]
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, **({"namespace": namespace} if namespace else {})},
        "spec": {
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": containers, **pod}},
        },
    }


def manifest(api_version: str, kind: str, name: str, /, metadata: Any = None, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, "spec": spec}


def hpa(target: str) -> dict[str, Any]:
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": target}
    return manifest("autoscaling/v2", "HorizontalPodAutoscaler", target, scaleTargetRef=reference, maxReplicas=5)


def scaled_object(target: str, trigger: str) -> dict[str, Any]:
    triggers = [{"type": trigger, "metadata": {}}]
    return manifest("keda.sh/v1alpha1", "ScaledObject", target, scaleTargetRef={"name": target}, triggers=triggers)


def write(path: str, *contents: Any) -> str:
    """Write bytes, text or YAML documents, and return the path."""
    data = contents[0] if isinstance(contents[0], str | bytes) else b"---\n".join(map(yaml_io.dump, contents))
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_bytes(data.encode() if isinstance(data, str) else data)
    return path


def build_all(*objects: Any, load: str | bytes | None = None, model: str = "", **flags: Any) -> list[Scenario]:
    """Build the scenarios for these objects (by default a Deployment `web`) and contents of load and model files."""
    if "files" not in flags:
        flags["files"] = [write("app.yaml", *(objects or [deployment("web")]))]
    if load is not None:
        write("load.csv", load)
        flags.setdefault("loads", ["load.csv"])
    load_format = {name: flags.pop(name) for name in CHOICES if name in flags}
    return build_scenarios(InputFlags(model=model and write("model.yaml", model), load_format=load_format, **flags))


def build(*objects: Any, **flags: Any) -> Scenario:
    return build_all(*objects, **flags)[0]


def rates_at(scenario: Scenario, *times_s: float) -> dict[str, list[float]]:
    """Return the load of each workload that has any."""
    loads = {each.label: each.load for each in scenario.workloads if each.load}
    return {label: [round(load.rate_at(time_s), 6) for time_s in times_s] for label, load in loads.items()}


def notes(items: Any) -> str:
    return "\n".join(f"{note.subject}: {note.text}" for note in items)
