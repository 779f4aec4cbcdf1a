"""The client's handle for nodes, which adds cordoning and draining to the usual operations."""

from argosy._kube.objects.types import JsonObject
from argosy._sdk.resource import Resource


class Nodes(Resource):
    """The type of `client.nodes`: a `Resource` that can also cordon and drain a node."""

    async def cordon(self, name: str) -> JsonObject:
        """Keep new pods off a node, as `kubectl cordon` does, and return the node. Its pods keep running."""
        return await self.patch(name, {"spec": {"unschedulable": True}})

    async def uncordon(self, name: str) -> JsonObject:
        """Let new pods be scheduled on a node again, and return the node."""
        return await self.patch(name, {"spec": {"unschedulable": None}})

    async def drain(self, name: str, *, accept_loss: bool = False, timeout_s: float = 300.0) -> list[str]:
        """Cordon a node and evict its pods, as `kubectl drain` does. Return their keys once they are gone.

        Evictions respect PDBs, and DaemonSet and static pods stay. Raises ApiError 409 if the drain would delete
        emptyDir volumes or pods without a controller, unless `accept_loss` is true. Raises 504 after `timeout_s`,
        with what blocks the drain, and the node then stays cordoned.
        """
        from argosy._sdk.draining import rounds

        return await rounds.drain(
            self.client, name, lambda: self.cordon(name), accept_loss=accept_loss, timeout_s=timeout_s
        )
