"""Describes what was inferred about a project, so that the user can tell what is being tested."""

import os
import shlex
from collections.abc import Iterable, Mapping
from typing import Final

from argosy._faults.explore.arguments import select_arguments
from argosy._faults.explore.project.inference import Project
from argosy._faults.explore.project.installation import find_container
from argosy._faults.explore.project.layouts import PYPROJECT
from argosy._faults.explore.scenario import CRD
from argosy._faults.manifests import rendering
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

MAX_LISTED: Final = 6


def format_summary(project: Project) -> str:
    """Return one line for each part of the project, followed by the notes. It has no variable's value."""
    config = project.config
    settings = project.settings
    workload = settings.workload
    crds = [crd["spec"] for crd in project.list_installed(CRD)]
    hooks = [hook["name"] for _, obj in settings.webhooks for hook in obj["webhooks"]]
    hooks += [f"conversion of {crd['names']['kind']}" for crd in crds if "webhook" in (crd.get("conversion") or {})]
    container = find_container(workload) if workload else {}
    variables = [each["name"] for each in container.get("env", ())]
    for source in container.get("envFrom") or ():
        variables += [f"all of {source[key]['name']}" for key in ("configMapRef", "secretRef") if key in source]
    rows = {
        "Manifests": _join(path + _describe_source(project, path) for path in config.manifests or ()),
        "CRDs": _join(crd["names"]["kind"] for crd in crds),
        "Build": config.build,
        "Operator": settings.operator,
        "Arguments": shlex.join(select_arguments(settings.operator, settings.arguments)),
        "Environment": _join([*variables, *(config.environment or ())]),
        "Pod": f"of {workload['kind']} {meta.key(workload)}" if workload else "",
        "Identity": f"service account {settings.service_account}" if settings.service_account else "administrator",
        "Webhooks": _join(hooks),
        "Network": "only the cluster; --network host lifts that" if settings.is_offline else "this machine's",
        "Scenario": _describe_scenario(project),
        "Steps": _join(map(str, settings.actions)),
        "Tests": _join(os.path.relpath(test, project.root) for test in project.tests),
    }
    if project.awaits_crds:
        rows["CRDs"] = "none in the repository, so the operator is started once to see which it creates"
        rows["Scenario"] = "samples of those CRDs"
    lines = _format_rows(rows)
    unused = ["Pass one of the tests with --scenario to use it."] if project.tests and not config.scenario else []
    return "\n".join([f"Project {project.root.resolve().name}:", *lines, *project.notes, *unused])


def format_own_crds(project: Project, crds: Iterable[JsonObject], first_note: int) -> str:
    """Return the lines that the summary lacked before the operator had created its CRDs."""
    rows = {
        "CRDs": _join(crd["spec"]["names"]["kind"] for crd in crds),
        "Scenario": _describe_scenario(project),
        "Steps": _join(map(str, project.settings.actions)),
    }
    return "\n".join([*_format_rows(rows), *project.notes[first_note:]])


def _format_rows(rows: Mapping[str, str | None]) -> list[str]:
    return [f"  {name:<12} {text}" for name, text in rows.items() if text]


def _describe_scenario(project: Project) -> str:
    config = project.config
    return f"{config.scenario or _join(config.samples or ['generated samples'])}, in namespace {config.namespace}"


def _describe_source(project: Project, path: str) -> str:
    if rendering.is_kustomization(project.root / path):
        return " (kubebuilder)" if path.endswith("config/default") else " (kustomize)"
    if rendering.is_chart(project.root / path):
        return " (Helm)"
    return " (Argosy)" if path == PYPROJECT else ""


def _join(items: Iterable[str]) -> str:
    names = list(items)
    return ", ".join(names[:MAX_LISTED]) + (f" and {len(names) - MAX_LISTED} more" if len(names) > MAX_LISTED else "")
