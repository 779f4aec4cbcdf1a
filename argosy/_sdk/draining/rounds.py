"""Evicts a node's pods in rounds until none is left, as k8s.io/kubectl's `pkg/drain` does.

It respects PDBs, and leaves DaemonSet and static pods.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.caller import RequestSender
from argosy._sdk.draining.evictions import describe_loss, evict_pod, is_exempt_from_drain

POLL_S: Final = 0.5
MAX_PODS_IN_MESSAGE: Final = 3


async def list_pods(api: RequestSender, name: str) -> list[JsonObject]:
    """Return the pods of a node. Raises ApiError."""
    pods = api.resource("", "v1", "pods")
    return list((await pods.list(namespace="", labels="", fields=f"spec.nodeName={name}")).items)


async def evict_round(
    api: RequestSender, going: Sequence[JsonObject], on_evicted: Callable[[JsonObject], object]
) -> str:
    """Try once to evict these pods, and return what still blocks the drain, or an empty string if there are none."""
    refusals = []
    for pod in (pod for pod in going if not meta.is_deleting(pod)):
        refusals.append(await evict_pod(api, pod))
        if not refusals[-1]:
            on_evicted(pod)
    if refused := next(filter(None, refusals), ""):
        return refused
    shown = ", ".join(meta.key(pod) for pod in going[:MAX_PODS_IN_MESSAGE])
    return f"{len(going)} pods have not terminated, such as {shown}" if going else ""


async def repeat(attempt: Callable[[], Awaitable[str]], name: str, timeout_s: float) -> str:
    """Repeat a round until it finds nothing that blocks the drain. Return the message of a timeout, if one occurs."""
    left = "its pods have not been listed yet"
    try:
        async with asyncio.timeout(timeout_s):
            while left:
                try:
                    left = await attempt()
                except errors.ApiError as error:
                    if error.reason == "WouldLoseData":
                        raise
                    left = error.message
                if left:
                    await asyncio.sleep(POLL_S)
    except TimeoutError:
        return f"the drain of {name} timed out after {timeout_s:g} s: {left}"
    return ""


async def drain(
    api: RequestSender, name: str, cordon: Callable[[], Awaitable[object]], *, accept_loss: bool, timeout_s: float
) -> list[str]:
    """Cordon and empty a node, and return the keys of the evicted pods. This implements `Nodes.drain`."""
    evicted: dict[str, None] = {}

    async def list_going() -> list[JsonObject]:
        going = [pod for pod in await list_pods(api, name) if not is_exempt_from_drain(pod)]
        if not accept_loss and (losses := "; ".join(filter(None, map(describe_loss, going)))):
            message = (
                f"the drain of {name} would delete {errors.shorten(losses, 2000)}; pass accept_loss=True to go on"
            )
            raise errors.status_error(409, "WouldLoseData", message)
        return going

    async def attempt() -> str:
        return await evict_round(api, await list_going(), lambda pod: evicted.setdefault(meta.key(pod)))

    await list_going()  # A refusal leaves the node as it is.
    await cordon()
    if message := await repeat(attempt, name, timeout_s):
        raise errors.timeout(message)
    return list(evicted)
