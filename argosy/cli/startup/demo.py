"""Deploys the demo of `argosy up --demo`: one Deployment and its two Services."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING, Any

from argosy.base import places
from argosy.cli.options import own_name
from argosy.cli.progress import Progress

if TYPE_CHECKING:
    from argosy.client import Client
    from argosy.deploy.spec.cluster import ClusterConfig
    from argosy.deploy.spec.layout import Layout
    from argosy.objects.types import JsonObject

NAMESPACE = "production"
TIMEOUT_S = 120.0
EXAMPLES = Path(places.PACKAGES, "argosy", "deploy", "examples")
FILES = ("api-server.yaml", "api-server-services.yaml")
PLURALS = {"Namespace": ("", "v1", "namespaces"), "Deployment": ("apps", "v1", "deployments")}
PLURALS["Service"] = ("", "v1", "services")


def run(layout: Layout, config: ClusterConfig, progress: Progress) -> None:
    """Create the demo's objects, wait for its pods and print commands to try. Raises NotUp or ApiError."""
    from argosy.deploy.lifecycle import bring_up
    from argosy.deploy.lifecycle.credentials import kubeconfig

    async def show() -> None:
        api = bring_up.client(layout, config)
        try:
            for obj in _objects():
                await _ensure(api, obj)
            with progress.step("the demo's 3 pods are Ready"):
                await bring_up.until(lambda: _ready(api), "the demo's pods are not Ready", TIMEOUT_S)
        finally:
            await api.close()

    asyncio.run(show())
    context = kubeconfig.context_name(layout.name)
    which = places.which(layout.name)
    crash = f"    {own_name()} node crash {config.nodes[-1].name}{which}\n" if len(config.nodes) > 1 else ""
    print(
        f"""
Up after {progress.total_s():.1f} s. kubectl's context is {context!r}. Try:
    kubectl get pods -n production -o wide
    kubectl set image -n production deployment/api-server api=myregistry/api:v2.2.0
    kubectl rollout status -n production deployment/api-server
    kubectl exec -n production deployment/api-server -- wget -qO- http://api-server.production
{crash}    {own_name()} status{which}
    {own_name()} down{which}"""
    )


def _objects() -> list[JsonObject]:
    from argosy import yaml_io

    found: list[Any] = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}]
    for name in FILES:
        found += [document.data for document in yaml_io.parse((EXAMPLES / name).read_bytes()) if document.data]
    return found


async def _ensure(api: Client, obj: JsonObject) -> None:
    from argosy.objects.errors import ApiError

    group, version, plural = PLURALS[obj["kind"]]
    try:
        await api.resource(group, version, plural).create(obj)
    except ApiError as error:
        if error.reason != "AlreadyExists":
            raise


async def _ready(api: Client) -> bool | None:
    deployment = await api.deployments.get("api-server", namespace=NAMESPACE)
    return True if deployment.get("status", {}).get("readyReplicas", 0) >= deployment["spec"]["replicas"] else None
