"""Describes the keys of the commands' JSON output.

Many keys appear only in rare states of a cluster, so they are read from the code that produces them: the fields of a
record, or the literal keys that a function writes. Update `PRODUCERS` when such code moves. That a
command prints what its producers build is left to the command's own tests.
"""

import ast
import dataclasses
import inspect
import pkgutil
import typing
from collections.abc import Iterator
from typing import Any

from tests.released.snapshot import Interface

PRODUCERS = {
    "addons list": "cli.components.addons:list_addons",
    "chaos probe": "deploy.faults.pods.probe_report:ProbeReport",
    "chaos test": "_faults.chaos_test.summary:build_json",
    "chaos random": "cli.faults.chaos:inject_random_faults",
    "chaos random .steps": "cli.faults.chaos:_step",
    "chaos status": "cli.faults.chaos:status",
    "chaos status .faults (API)": "cli.faults.report:object_to_json",
    "chaos status .faults (node)": "cli.faults.report:fault_to_json",
    "chaos status .faults (pod)": "cli.faults.report:_pod_fault_to_json",
    "check": "_faults.report.text:format_json _faults.check.result:CheckResult",
    "clusters": "cli.clusters.clusters:_describe",
    "doctor": "cli.machines.doctor:doctor",
    "doctor .checks": "deploy.machine.checks.result:CheckResult",
    "explore": "_faults.explore.core.report:build_json cli.faults.explore:explore",
    "image cache list": "cli.components.image_cache:list_registries",
    "image store list": "cli.components.image_store:list_entries",
    "image store list .entries": "deploy.images.store.entries:EntryStatus",
    "image list": "cli.components.image:list_images",
    "image list .nodes.images": "deploy.images.node_images:NodeImage",
    "judge": "_faults.report.text:format_json _faults.check.result:CheckResult",
    "service url": "deploy.lifecycle.host_access.service_urls:ServiceUrl",
    "simulate": "_faults.simulation.report.json_output:render_json",
    "simulate .variants": "_faults.simulation.result:Variant",
    "simulate .variants.runs.totals": "_faults.simulation.report.totals:Totals",
    "simulate .variants.spread": "_faults.simulation.report.totals:Spread",
    "status": """
        deploy.supervisor.status:collect_status cli.diagnosis.status:status
        cli.diagnosis.status:_add_etcd_problems cli.diagnosis.status:_add_node_states
        cli.diagnosis.status:_add_control_planes cli.diagnosis.status:_add_ending_certificates
    """,
    "status .control_planes": "deploy.lifecycle.control_plane_states:ControlPlaneState",
    "status .nodes": "deploy.spec.cluster:NodeConfig",
    "status .nodes (joined)": "cli.diagnosis.status:_joined_node_entry",
    "status .nodes.network_problems": "cli.diagnosis.status:_network_problems",
    "status .processes": "deploy.supervisor.status:ProcessReport",
    "template list": "cli.clusters.template:list_templates",
    "template list .templates": "cli.clusters.template:_inspect",
    "token list": "cli.machines.token:_as_json",
    "why": "cli.diagnosis.why:why",
    "why .explanations": "_diagnosis.why.explanation:Explanation",
}
"""The records and functions under `argosy` that produce each command's output, or a part of it."""


def describe() -> Interface:
    interface = {}
    for output, names in PRODUCERS.items():
        keys: set[str] = set()
        for name in names.split():
            producer = pkgutil.resolve_name(f"argosy.{name}")
            if inspect.isclass(producer):
                keys.update(_fields(producer))
            else:
                keys.update(_written_keys(ast.parse(inspect.getsource(producer))))
        interface[f"json {output}"] = sorted(keys)
    return interface


def _fields(annotation: Any, parents: tuple[type, ...] = ()) -> Iterator[str]:
    """Yield the dotted path of each field of the records that a type contains."""
    for argument in typing.get_args(annotation):
        yield from _fields(argument, parents)
    if annotation in parents:
        return
    if dataclasses.is_dataclass(annotation):
        names = [field.name for field in dataclasses.fields(annotation)]
    else:
        names = getattr(annotation, "__struct_fields__", ()) or getattr(annotation, "_fields", ())
    types = typing.get_type_hints(annotation) if names else {}
    for name in names:
        yield name
        yield from (f"{name}.{path}" for path in _fields(types[name], (*parents, annotation)))


def _written_keys(node: ast.AST) -> Iterator[str]:
    match node:
        case ast.Dict():
            for key, value in zip(node.keys, node.values, strict=True):
                if isinstance(key, ast.Constant):
                    yield key.value
                    yield from (f"{key.value}.{path}" for path in _written_keys(value))
                else:
                    yield from _written_keys(value)
            return
        case ast.Subscript(slice=ast.Constant(value=str(key)), ctx=ast.Store()) if key.islower():
            yield key
        case ast.DictComp(generators=[ast.comprehension(iter=ast.Tuple(elts=keys))]):
            yield from (key.value for key in keys if isinstance(key, ast.Constant))
    for child in ast.iter_child_nodes(node):
        yield from _written_keys(child)
