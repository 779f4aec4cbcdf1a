"""Provides the storage classes and claims that the objects name, and volumes that several nodes can mount."""

from collections.abc import Collection, Iterator
from typing import Final

from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference, StandIn, count_replicas
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import meta, storage
from argosy._kube.objects.storage import SHARED_VOLUMES_DIR
from argosy._kube.objects.types import JsonObject

MAX_SHARED_REPLICAS: Final = 50
_PVC: Final = "PersistentVolumeClaim"
_SHARED_MODES: Final = ("ReadWriteMany", "ReadOnlyMany")


def provide_volumes(inventory: Inventory, withheld: Collection[Reference]) -> Iterator[StandIn]:
    """Yield the missing StorageClasses and PVCs, and a PV for each claim that the local provisioner would refuse."""
    claims = dict(list_claims(inventory))
    for reference, _ in list_claim_uses(inventory):
        if inventory.lacks(reference) and reference not in claims and reference not in withheld:
            # Nothing says that production's is tied to one node, so neither is this one.
            claims[reference] = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
            yield StandIn.build("v1", reference, "which is empty", spec=claims[reference])
    for _, spec in inventory.list_pod_specs():
        for volume in dig(spec, "volumes", default=[]):
            yield from _provide_class(inventory, dig(volume, "ephemeral", "volumeClaimTemplate", "spec"))
    for reference, spec in claims.items():
        yield from _provide_class(inventory, spec)
        volume = dig(spec, "volumeName", default="")
        is_shared = any(mode in _SHARED_MODES for mode in dig(spec, "accessModes", default=[]))
        if inventory.lacks(Reference("PersistentVolume", volume)) if volume else is_shared:
            yield from _provide_shared(inventory, reference, spec, volume)


def list_claim_uses(inventory: Inventory) -> Iterator[tuple[Reference, JsonObject]]:
    """Yield each PVC that a pod names, with its workload. A StatefulSet's template replaces a volume of its name."""
    for workload, spec in inventory.list_pod_specs():
        templates = {
            dig(each, "metadata", "name", default="")
            for each in dig(workload, "spec", "volumeClaimTemplates", default=[])
        }
        for volume in dig(spec, "volumes", default=[]):
            name = dig(volume, "persistentVolumeClaim", "claimName", default="")
            if name and dig(volume, "name", default="") not in templates:
                yield Reference(_PVC, name, inventory.locate(workload)), workload


def list_claims(inventory: Inventory) -> Iterator[tuple[Reference, JsonObject]]:
    """Yield each PVC that is rendered or that a StatefulSet gets, with its spec."""
    for each in inventory.select(_PVC):
        yield inventory.identify(each), dig(each, "spec", default={})
    for each in inventory.select("StatefulSet", group="apps"):
        for template in dig(each, "spec", "volumeClaimTemplates", default=[]):
            for index in range(min(MAX_SHARED_REPLICAS, max(1, count_replicas(each)))):
                name = f"{dig(template, 'metadata', 'name')}-{meta.name(each)}-{index}"
                yield Reference(_PVC, name, inventory.locate(each)), dig(template, "spec", default={})


def _provide_class(inventory: Inventory, claim: JsonObject) -> Iterator[StandIn]:
    if inventory.lacks(reference := Reference("StorageClass", dig(claim, "storageClassName", default=""))):
        yield StandIn.build(
            "storage.k8s.io/v1",
            reference,
            "whose volumes stay on one node",
            provisioner=storage.LOCAL_PATH_PROVISIONER,
            allowVolumeExpansion=True,
            volumeBindingMode=storage.WAIT_FOR_FIRST_CONSUMER,
        )


def _provide_shared(inventory: Inventory, claim: Reference, spec: JsonObject, name: str) -> Iterator[StandIn]:
    class_name = dig(spec, "storageClassName")
    if not name and any(
        dig(each, "spec", "storageClassName") == class_name for each in inventory.select("PersistentVolume")
    ):
        return  # The user's own volume may be meant for it.
    name = name or f"{claim.namespace}-{claim.name}"
    volume = {
        "accessModes": dig(spec, "accessModes", default=[]),
        "capacity": {"storage": dig(spec, "resources", "requests", "storage") or "1Gi"},
        "storageClassName": storage.LOCAL_PATH_CLASS if class_name is None else class_name,
        "claimRef": {"namespace": claim.namespace, "name": claim.name},
        "hostPath": {"path": f"{SHARED_VOLUMES_DIR}/{name}"},
    }
    yield StandIn.build("v1", Reference("PersistentVolume", name), "a directory that all nodes share", spec=volume)
