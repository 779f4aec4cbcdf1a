"""Finds the pods that request more than any node of production can have, such as 500 CPUs for 500m. This is pure.

The temporary cluster's nodes grant whatever is requested, so they would hide that mistake.
"""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from argosy._faults.check.temporary.stand_ins.inventory import Inventory, name_object
from argosy._faults.engine.evidence import Cause
from argosy._faults.manifests.fields import dig
from argosy._faults.manifests.placement import read_placement
from argosy._kube.objects import quantity
from argosy._kube.objects.types import JsonObject

RULE: Final = "request-exceeds-any-machine"


class _Bound(NamedTuple):
    amount: int
    """In the scheduler's units: thousandths of a CPU, or bytes."""
    text: str
    likely_suffix: str


_BOUNDS: Final = {
    # AWS's u-6tb1.112xlarge has 448, and Azure's M416 has 416. The few machines with up to 1,920 CPUs are made for
    # SAP HANA, and a bound that high would pass the most common mistake.
    "cpu": _Bound(448_000, "448 CPUs, apart from a few for in-memory databases", "m"),
    # AWS's u7in-32tb and Google's X4 have this much.
    "memory": _Bound(32 << 40, "32Ti of memory", "Mi"),
    # AWS's d3en.12xlarge has this much.
    "ephemeral-storage": _Bound(336 * 10**12, "336T of local disks", "Mi"),
}


def find_oversized(inventory: Inventory) -> Iterator[Cause]:
    """Yield a cause for each workload whose pods no machine could take."""
    for workload, spec in inventory.list_pod_specs():
        name = name_object(workload)
        requests = _read_requests(spec)
        excess = {key: bound for key, bound in _BOUNDS.items() if requests[key] > bound.amount}
        if not excess:
            continue
        asked = " and ".join(_format(key, requests[key]) for key in excess)
        offered = " and ".join(each.text for each in excess.values())
        advice = [text for key, bound in excess.items() for text in _suggest(spec, key, bound)]
        yield Cause(
            RULE,
            name,
            f"each pod of {name} requests {asked}, so none can be scheduled: the largest machines of the clouds "
            f"have {offered}",
            "; ".join(advice) or "lower the requests of its containers, and check their units, as in cpu: 500m",
        )


def _read_requests(spec: JsonObject) -> dict[str, int]:
    """Return a pod's requests. `read_placement` does not take an init container's limits for its requests."""
    alone = ({"containers": [each]} for each in dig(spec, "initContainers", default=[]))
    found = [read_placement("", each).requests for each in (spec, *alone)]
    return {key: max(each.get(key, 0) for each in found) for key in _BOUNDS}


def _format(resource: str, amount: int) -> str:
    if resource == "cpu":
        return f"{amount / 1000:.10g} CPUs"
    return f"{quantity.format_bytes(amount)} of {resource}"


def _suggest(spec: JsonObject, resource: str, bound: _Bound) -> Iterator[str]:
    """Yield what each container that exceeds the bound by itself is likely to mean."""
    for container in (*dig(spec, "initContainers", default=[]), *dig(spec, "containers", default=[])):
        if _read_requests({"containers": [container]})[resource] <= bound.amount:
            continue
        # A limit is also the request, unless there is one.
        field = "limits" if dig(container, "resources", "requests", resource) is None else "requests"
        written = str(dig(container, "resources", field, resource))
        if match := re.fullmatch(r"(\d{1,5})(?:\.0)?[A-Za-z]*", written):
            place = f"resources.{field}.{resource} of the container {dig(container, 'name')}"
            yield f"write {match[1]}{bound.likely_suffix} instead of {written} in {place}, if that is what you mean"
