"""Chooses which `argosy why` diagnoses a failing test shows. It shows few, so that the root cause stands out."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Final

from argosy.base import places
from argosy.client import Client
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.testing import kubectl_get
from argosy.why import Explanation, live

MOST_SHOWN: Final = 5
MOST_ASKED: Final = 20
"""The most objects that are diagnosed individually. With more, their namespace is diagnosed instead."""
READ_S: Final = 5.0
SETTLE_S: Final = 2.0
_PODS: Final = kubectl_get.Query((kubectl_get.Target("pods"),), namespace="")


async def of_read(client: Client, cluster: str, queries: Sequence[kubectl_get.Query]) -> list[str]:
    """Diagnose the objects that a check read. Raises ApiError or TimeoutError if they cannot be read.

    If they are healthy or missing, the cause is usually nearby, so diagnose their namespace instead.
    """
    context, found = places.context_name(cluster), []
    async with asyncio.timeout(READ_S):
        objects = [obj for query in queries for obj in await _objects(client, query)]
    if len(objects) <= MOST_ASKED:
        found = await asyncio.gather(*(live.why(client, obj, cluster=cluster, context=context) for obj in objects))
    if not any(each.findings for each in found):
        namespaces = {query.namespace for query in queries}
        namespace = namespaces.pop() if len(namespaces) == 1 else ""
        found = await live.unwell(client, namespace or None, cluster=cluster, context=context)
    return _few(each for each in found if each.findings)


async def _objects(client: Client, query: kubectl_get.Query) -> list[JsonObject]:
    try:
        found = (await kubectl_get.answer(client, query)).object
    except ApiError as error:
        if error.code != 404:
            raise
        return []
    return [found] if query.is_for_one else list(found["items"])


async def of_cluster(client: Client, cluster: str, said: str) -> list[str]:
    """Diagnose the whole cluster, omitting what the failure message `said` already covers.

    A test often notices a container's exit before the pod's status shows it. So if everything looks healthy, wait
    briefly for a pod to change and check again.
    """
    ask = partial(live.unwell, client, None, cluster=cluster, context=places.context_name(cluster))
    found = await ask()
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(SETTLE_S):
            while not found:
                seen = (await kubectl_get.answer(client, _PODS)).seen
                found = await ask()
                if not found:
                    await kubectl_get.outdated(seen, SETTLE_S)
    return _few(each for each in found if not _is_told(each, said))


def _is_told(explanation: Explanation, said: str) -> bool:
    """Return whether `said` already contains this diagnosis or all of its causes."""
    causes = [f"Cause: {finding.subject}" for finding in explanation.findings]
    return str(explanation).partition("\n")[0].partition(": ")[0] in said or (
        bool(causes) and all(cause in said for cause in causes)
    )


def _few(explanations: Iterable[Explanation]) -> list[str]:
    texts = [str(each) for each in explanations]
    more = len(texts) - MOST_SHOWN
    return texts[:MOST_SHOWN] + (
        [f"{more} more unhealthy {'object is' if more == 1 else 'objects are'} not shown."] if more > 0 else []
    )
