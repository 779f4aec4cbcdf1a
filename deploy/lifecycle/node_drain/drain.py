"""Drains a node for `argosy node remove` and `argosy upgrade`, so that no request is lost.

It follows k8s.io/kubectl's `pkg/drain`: it cordons the node and evicts pods, respecting PDBs and leaving DaemonSet
and static pods. It refuses pods without a controller or with an emptyDir, unless their loss is accepted.
"""

import contextlib
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

from argosy._base.errors import UserError
from argosy._kube.objects import load_balancer as lb
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.draining import rounds
from argosy._sdk.draining.evictions import describe_loss, is_exempt_from_drain, is_finished
from argosy._sdk.draining.rounds import POLL_S as POLL_S
from argosy._sdk.draining.rounds import list_pods as list_pods
from argosy.deploy.lifecycle import bring_up
from argosy.deploy.lifecycle.node_drain import cordon
from argosy.deploy.lifecycle.node_drain.node_losses import LossError


class DrainError(UserError):
    """A node could not be drained; the message says what is left on it."""


@dataclass(frozen=True)
class Drain:
    """The settings of a command's drains, and what they have destroyed."""

    timeout_s: float
    accept_loss: bool = False
    keeps_finished_pods: bool = False
    """Whether Succeeded and Failed pods stay, with their logs, because the node comes back."""
    lost: list[str] = field(default_factory=list)
    """The losses of the evictions so far. It is also complete after a drain that failed."""


@contextlib.asynccontextmanager
async def drained(api: Client, name: str, drain: Drain) -> AsyncIterator[None]:
    """Cordon and drain a node before the block, and undo the cordon if the drain or the block fails.

    A node that is not Ready is skipped, as it cannot stop pods. Raises as `evict_pods` does, CordonError or ApiError.
    """
    node = await _ready_node(api, name)
    if node is None:
        yield
        return
    await cordon.patch_node(api, name, cordon.CORDON, drain.timeout_s)
    async with cordon.undone_on_failure(api, name, cordon.build_undo(node), drain.timeout_s):
        await evict_pods(api, name, drain)
        yield


async def evict_pods(api: Client, name: str, drain: Drain) -> None:
    """Evict a cordoned node's pods, and wait until only daemons run there and no traffic goes to the evicted pods.

    It ends early if the node is no longer Ready. Raises DrainError or LossError.
    """
    if message := await rounds.repeat(lambda: _evict_and_check(api, name, drain), name, drain.timeout_s):
        raise DrainError(message)


async def _ready_node(api: Client, name: str) -> JsonObject | None:
    found = (await api.nodes.list(fields=f"metadata.name={name}")).items
    return found[0] if found and bring_up.is_ready(found[0]) else None


async def _evict_and_check(api: Client, name: str, drain: Drain) -> str:
    """Try once to evict the pods of the node `name`, and return a description of what still blocks its drain.

    That may be a rejected eviction, a terminating pod, or traffic that still goes to the node. Return an empty string
    if nothing does. Raises ApiError or LossError.
    """
    if await _ready_node(api, name) is None:
        return ""
    pods = await list_pods(api, name)
    going = [
        pod for pod in pods if not (is_exempt_from_drain(pod) or (drain.keeps_finished_pods and is_finished(pod)))
    ]
    # The command has checked this before, but a pod may have arrived since.
    if not drain.accept_loss and (losses := list(filter(None, map(describe_loss, going)))):
        raise LossError(f"the drain of {name}", losses)

    def record_loss(pod: JsonObject) -> None:
        if (loss := describe_loss(pod)) and loss not in drain.lost:
            drain.lost.append(loss)

    if left := await rounds.evict_round(api, going, record_loss):
        return left
    staying = {meta.uid(pod) for pod in pods}
    for piece in (await api.endpointslices.list()).items:
        for endpoint in piece.get("endpoints") or ():
            pod = endpoint.get("targetRef") or {}
            if endpoint.get("nodeName") == name and pod.get("kind") == "Pod" and pod.get("uid") not in staying:
                return f"EndpointSlice {meta.key(piece)} still has an endpoint there"
    return await _balancer_addresses(api, name)


async def _balancer_addresses(api: Client, name: str) -> str:
    """Describe the load balancer addresses that the node still holds, or return an empty string."""
    leases = api.leases
    found = await leases.list(namespace=lb.LEASE_NAMESPACE, fields=f"metadata.name={lb.lease_name(name)}")
    held = ", ".join(sorted(address for lease in found.items for address in lb.held_addresses(lease)))
    return f"it still holds the load balancer addresses {held}" if held else ""
