"""Lists all stand-ins that some objects need, in an order in which they can be created."""

from collections.abc import Collection, Iterator

from argosy._base.host import Host
from argosy._faults.check.temporary.stand_ins.contents import provide_contents
from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference, StandIn
from argosy._faults.check.temporary.stand_ins.kinds import GroupKind, define_kinds
from argosy._faults.check.temporary.stand_ins.routes import provide_routes
from argosy._faults.check.temporary.stand_ins.volumes import provide_volumes
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import meta


def list_stand_ins(
    inventory: Inventory,
    served: Collection[GroupKind],
    host: Host,
    runtime: str,
    withheld: Collection[Reference] = (),
) -> list[StandIn]:
    """Return what the objects refer to and do not have. `runtime` is the nodes' usual handler.

    The `withheld` PVCs are left out here, so that they get no volume either.
    """
    found = [
        *define_kinds(inventory, served),
        *_provide_for_pods(inventory, runtime),
        *provide_routes(inventory),
        *provide_volumes(inventory, withheld),
        *provide_contents(inventory, host),
    ]
    names = [meta.namespace(each) for each in (*inventory.objects, *(each.obj for each in found))]
    wanted = (Reference("Namespace", name) for name in names)
    namespaces = [StandIn.build("v1", each, "which is empty") for each in wanted if inventory.lacks(each)]
    return list({each.reference: each for each in (*namespaces, *found)}.values())


def _provide_for_pods(inventory: Inventory, runtime: str) -> Iterator[StandIn]:
    for workload, spec in inventory.list_pod_specs():
        name = dig(spec, "serviceAccountName", default="") or dig(spec, "serviceAccount", default="")
        account = Reference("ServiceAccount", name, inventory.locate(workload))
        if inventory.lacks(account) and name != "default":
            yield StandIn.build("v1", account, "without permissions")
        priority = Reference("PriorityClass", dig(spec, "priorityClassName", default=""))
        if inventory.lacks(priority) and not priority.name.startswith("system-"):
            value = dig(spec, "priority", default=0)
            yield StandIn.build("scheduling.k8s.io/v1", priority, f"with the value {value}", value=value)
        if inventory.lacks(reference := Reference("RuntimeClass", dig(spec, "runtimeClassName", default=""))):
            yield StandIn.build("node.k8s.io/v1", reference, f"served by {runtime}", handler=runtime)
