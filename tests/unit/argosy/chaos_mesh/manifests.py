"""Builds Chaos Mesh objects for tests."""

from __future__ import annotations

from argosy.chaos_mesh import api

WEB = {"mode": "all", "selector": {"labelSelectors": {"app": "web"}}}
DELAY = {"action": "delay", "direction": "to", "delay": {"latency": "90ms"}}
DISK = {"action": "fault", "volumePath": "/data", "errno": 5, "percent": 100}
HTTP = {"target": "Request", "port": 80}


def chaos_object(kind: str, spec: dict, name: str = "x") -> dict:
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": f"{api.GROUP}/{api.VERSION}", "kind": kind, "metadata": metadata, "spec": spec}


def experiment(kind: str, **spec: object) -> dict:
    """Build an experiment that selects all pods with app=web, unless `spec` says otherwise."""
    return chaos_object(kind, {**WEB, **spec})


def schedule(template: dict, cron: str = "@every 10s", **spec: object) -> dict:
    field = api.TEMPLATE_FIELDS[template["kind"]]
    return chaos_object("Schedule", {"schedule": cron, "type": template["kind"], field: template["spec"], **spec})
