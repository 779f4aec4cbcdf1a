"""Lists the objects of a running cluster for `--from-cluster`. It sends only discovery and list requests."""

import asyncio
from dataclasses import dataclass, field
from typing import Final

from argosy._base.config_file.documents import Document
from argosy._base.verdict import Doubt
from argosy._faults.manifests.fields import SCALER_KINDS, WORKLOAD_KINDS
from argosy._faults.simulation.inputs.model_file import FlagDocument
from argosy._faults.simulation.inputs.objects import CUSTOM_KINDS, MAX_OBJECTS, find_owner_kind
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import ScenarioError
from argosy._kube.kinds import KINDS
from argosy._kube.objects.errors import ApiError
from argosy._sdk import discovery
from argosy._sdk.client import Client

TIMEOUT_S: Final = 300
_PAGE_SIZE: Final = 500
_OPTIONAL_KINDS: Final = ("Namespace", "ServiceAccount", "StorageClass", "RuntimeClass")
_KINDS: Final = (
    *(*WORKLOAD_KINDS, *SCALER_KINDS, *_OPTIONAL_KINDS, "Node", "Service", "PodDisruptionBudget"),
    *("PriorityClass", "LimitRange", "ResourceQuota", "PersistentVolumeClaim"),
)
"""The built-in kinds that are read. Secrets and ConfigMaps are not among them, because they can hold credentials."""


@dataclass
class Snapshot:
    """The objects of a cluster, and what is missing from them."""

    documents: list[Document] = field(default_factory=list)
    assumptions: list[Note] = field(default_factory=list)
    doubts: list[Doubt] = field(default_factory=list)


def read_cluster(kubeconfig: str, context: str, namespace: str) -> Snapshot:
    """Read one namespace, or all if it is empty, from the cluster that kubectl would use. Raises ScenarioError."""

    async def read() -> Snapshot:
        async with asyncio.timeout(TIMEOUT_S), Client.connect(kubeconfig, context=context, patience_s=0) as client:
            client.reports_warnings = False
            return await _take_snapshot(client, namespace)

    try:
        return asyncio.run(read())
    except (ApiError, TimeoutError) as error:
        reason = error.message if isinstance(error, ApiError) else f"it took more than {TIMEOUT_S} s"
        raise ScenarioError(
            f"--from-cluster cannot read the cluster: {reason}. Check --context, or choose a namespace with -n"
        ) from None


async def _take_snapshot(client: Client, namespace: str) -> Snapshot:
    found = Snapshot()
    text = "Admission webhooks and policies are not read, so sidecars that they inject are missing."
    found.assumptions.append(Note("cluster", text))
    if namespace:
        text = f"Outside {namespace}, only DaemonSets are read, so the nodes have more room than they really have."
        found.assumptions.append(Note("cluster", f"{text} Leave out -n to read all namespaces."))
    forbidden = []
    for resource in (await discovery.discover(client)).resources:
        is_built_in = resource.kind in _KINDS and KINDS.get_by_kind(resource.group, resource.kind)
        if not is_built_in and (resource.group, resource.kind) not in CUSTOM_KINDS:
            continue
        own = namespace if resource.namespaced else ""
        for scope in dict.fromkeys(("", own) if resource.kind == "DaemonSet" else (own,)):
            try:
                await _list_objects(client, resource, scope, found.documents)
                break
            except ApiError as error:
                if error.code != 403 or resource.kind == "Deployment":
                    raise
                if resource.kind in _OPTIONAL_KINDS:
                    found.assumptions.append(Note(resource.plural, "You may not list them, so defaults are used."))
                else:
                    forbidden.append(resource.plural)
    if forbidden:
        reason = f"You may not list the cluster's {', '.join(sorted(set(forbidden)))}, so they are missing."
        found.doubts.append(Doubt(reason, "Get that permission, or pass manifests with -f instead."))
    return found


async def _list_objects(client: Client, kind: discovery.ApiResource, namespace: str, found: list[Document]) -> None:
    """Add the objects that no simulated controller creates to `found`."""
    resource = client.resource(kind.group, kind.version, kind.plural)
    token = ""
    while True:
        page = await resource.list(namespace=namespace, limit=_PAGE_SIZE, continue_=token)
        found += [
            FlagDocument("--from-cluster", {**obj, "apiVersion": kind.api_version, "kind": kind.kind})
            for obj in page.items
            if find_owner_kind(obj) not in WORKLOAD_KINDS
        ]
        if len(found) > MAX_OBJECTS:
            raise ScenarioError(f"the cluster has more than {MAX_OBJECTS:,} objects; choose a namespace with -n")
        if not (token := page.continue_):
            return
