"""Creates the stand-ins in the temporary cluster, and keeps the list of them for the report."""

import asyncio
import os
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import Final

from argosy._base.host import real_host
from argosy._faults.check.temporary.helm import FIELD_MANAGER
from argosy._faults.check.temporary.sources import Part
from argosy._faults.check.temporary.stand_ins import addons, kinds, routes
from argosy._faults.check.temporary.stand_ins.catalog import list_stand_ins
from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference, StandIn, name_object
from argosy._faults.check.temporary.stand_ins.nodes import Nodes
from argosy._faults.engine.evidence import Cause
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.helm_hooks import list_hook_events
from argosy._kube.objects.types import JsonObject
from argosy._sdk import discovery
from argosy._sdk.client import Client
from argosy._sdk.manifests.applying import Applier
from argosy._sdk.manifests.reading import Manifest
from argosy._sdk.resource import Resource
from argosy.deploy.faults.targets.pods import HELM_RELEASE_ANNOTATION
from argosy.deploy.nodes.containerd import default_oci_runtime

MAX_NAMED: Final = 8
_OWN_CLASSES: Final = {Reference(kind, routes.OWN_CLASS) for kind in ("IngressClass", "GatewayClass")}


class Provider:
    """The stand-ins of one cluster. Its methods raise ApiError."""

    def __init__(self, client: Client, shared: Path) -> None:
        """`shared` is the directory that all nodes mount."""
        self._client, self._shared = client, shared
        self.provided: list[StandIn] = []
        self.deferred: dict[Reference, StandIn] = {}
        """Those that one of the application's programs may yet make unnecessary."""
        self.withheld: Collection[Reference] = ()
        """The objects that get no stand-in, because nothing says that production has them."""

    async def grant(self, nodes: Nodes) -> None:
        """Let the nodes offer the extended resources that pods request, such as GPUs."""
        if extended := {name: str(amount) for name, amount in nodes.granted.items() if "/" in name}:
            status = {"status": {"capacity": extended, "allocatable": extended}}
            for node in (await self._client.nodes.list()).items:
                await self._client.nodes.patch(meta.name(node), status, subresource="status")

    async def list_apis(self) -> list[str]:
        """Return what the cluster serves, in the forms that a chart may ask for."""
        found = (await discovery.discover_all_versions(self._client)).resources
        return sorted({name for each in found for name in (each.api_version, f"{each.api_version}/{each.kind}")})

    async def create_crds(self, part: Part) -> None:
        """Create a chart's CRDs as Helm is about to, because its templates may ask the cluster for them."""
        own = (each for each in part.crds if each.kind == kinds.CRD)
        absent = [each for each in own if not await self._find(each.obj)]
        await Applier(self._client).apply(absent, field_manager=FIELD_MANAGER)

    async def provide(self, part: Part, inventory: Inventory) -> None:
        """Create what a part needs before it is installed."""
        served = {(each.group, each.kind) for each in (await discovery.discover(self._client)).resources}
        runtime = await asyncio.to_thread(default_oci_runtime)
        wanted = list_stand_ins(inventory, served, real_host(), runtime, self.withheld)
        await self._prepare_namespaces(part, inventory, {each.reference.namespace for each in wanted})
        for obj in inventory.objects:
            if inventory.identify(obj) in _OWN_CLASSES and (resource := await self._find(obj)):
                await resource.delete(meta.name(obj))  # The add-on's would keep Helm from creating it.
        for each in wanted:
            if each.may_appear:
                self.deferred.setdefault(each.reference, each)
            else:
                await self._create(each)

    async def provide_deferred(self, references: Collection[Reference]) -> None:
        """Create these of the deferred stand-ins, unless the real ones have appeared."""
        for each in [each for each in self.deferred if each in references]:
            await self._create(self.deferred.pop(each))

    async def forget_appeared(self) -> None:
        """Give up the deferred stand-ins whose real objects have appeared."""
        for reference, each in list(self.deferred.items()):
            if await self._find(each.obj):
                del self.deferred[reference]

    async def has(self, reference: Reference) -> bool:
        """Return whether the cluster has an object of the core group."""
        return await self._find(StandIn.build("v1", reference, "").obj) is not None

    async def _prepare_namespaces(self, part: Part, inventory: Inventory, needed: Collection[str]) -> None:
        """Create the namespaces that must be there before the part, although it may bring them itself."""
        own = {meta.name(each): each for each in inventory.select("Namespace") if not list_hook_events(each)}
        later = {meta.name(each) for each in inventory.everything if each["kind"] == "Namespace"}
        for name in {inventory.namespace, *(later & set(needed))}:
            metadata: JsonObject = {"name": name}
            if part.chart and name in own:  # Helm adopts what is marked as its own.
                metadata["labels"] = {"app.kubernetes.io/managed-by": "Helm"}
                metadata["annotations"] = {
                    HELM_RELEASE_ANNOTATION: part.chart.release,
                    "meta.helm.sh/release-namespace": inventory.namespace,
                }
            obj = {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}
            await Applier(self._client).apply([Manifest("the check", obj)], field_manager="argosy-check")

    async def _find(self, obj: JsonObject) -> Resource | None:
        """Return an object's resource if the cluster has an object of that name."""
        try:
            resource = await self._client.resource_of(obj)
            await resource.get(meta.name(obj), namespace=meta.namespace(obj))
        except ApiError as error:
            if error.code != 404:
                raise
            return None
        return resource

    async def _create(self, stand_in: StandIn) -> None:
        if stand_in.reference in self.withheld or await self._find(stand_in.obj):
            return
        if stand_in.reference.kind == "PersistentVolume":
            (directory := self._shared / stand_in.reference.name).mkdir(exist_ok=True)
            os.chmod(directory, 0o777)  # noqa: S103  # A pod's fsGroup has no effect on a hostPath.
        await Applier(self._client).apply([Manifest("the check's stand-in", stand_in.obj)])
        self.provided.append(stand_in)


def list_gaps(inventory: Inventory, provided: Sequence[StandIn]) -> Iterator[str]:
    """Yield what the stand-ins have kept the check from covering."""
    if idle := [name_object(each) for each in kinds.list_idle(inventory, provided) if not kinds.runs_pods(each)]:
        more = f" and {len(idle) - MAX_NAMED} more" if len(idle) > MAX_NAMED else ""
        yield f"{', '.join(idle[:MAX_NAMED])}{more}: no controller acts on {'them' if idle[1:] else 'it'}"
    if addons.needs_addon(inventory, addons.VPA_GROUP):
        for each in inventory.select("VerticalPodAutoscaler"):
            yield f"the evictions by {name_object(each)}: it only sizes new pods here"
    yield from routes.list_differences(inventory)


def list_doubts(inventory: Inventory, provided: Sequence[StandIn]) -> list[Cause]:
    """Return a doubt for each workload that only a missing operator would have created."""
    return [
        kinds.doubt_missing_operator(each) for each in kinds.list_idle(inventory, provided) if kinds.runs_pods(each)
    ]
