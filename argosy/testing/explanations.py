"""Chooses which `argosy why` diagnoses a failing test shows. It shows few, so that the root cause stands out."""

import asyncio
import contextlib
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Final

from argosy._base import well_known
from argosy._diagnosis.why import Explanation, FindingReason, live
from argosy._diagnosis.why.diagnosis import OLDER_NOTE
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy.testing import steps
from argosy.testing.kubectl import get as kubectl_get

MAX_DIAGNOSES_SHOWN: Final = 5
MAX_OBJECTS_DIAGNOSED: Final = 20
"""The most objects that are diagnosed individually. With more, their namespace is diagnosed instead."""
READ_TIMEOUT_S: Final = 5.0
STATUS_LAG_S: Final = 2.0
_PODS: Final = kubectl_get.GetQuery((kubectl_get.ResourceTarget("pods"),), namespace="")


async def diagnose_queried_objects(
    client: Client, cluster: str, queries: Sequence[kubectl_get.GetQuery]
) -> list[str]:
    """Return `argosy why` diagnoses of the objects that a test read with the `kubectl get` queries in `queries`.

    If those objects are healthy, missing or too many, diagnose their namespace instead, because the cause is usually
    another object there. Raises ApiError or TimeoutError if the objects cannot be read.
    """
    context, found = well_known.context_name(cluster), []
    async with asyncio.timeout(READ_TIMEOUT_S):
        objects = [obj for query in queries for obj in await _objects(client, query)]
    if len(objects) <= MAX_OBJECTS_DIAGNOSED:
        found = await asyncio.gather(*(live.why(client, obj, cluster=cluster, context=context) for obj in objects))
    if not any(each.findings for each in found):
        namespaces = {query.namespace for query in queries}
        namespace = namespaces.pop() if len(namespaces) == 1 else ""
        found = await live.unwell(client, namespace or None, cluster=cluster, context=context)
    return _format_first_few(each for each in found if each.findings)


async def _objects(client: Client, query: kubectl_get.GetQuery) -> list[JsonObject]:
    try:
        found = (await kubectl_get.run_query(client, query)).object
    except ApiError as error:
        if error.code != 404:
            raise
        return []
    return [found] if query.is_single_object else list(found["items"])


async def diagnose_cluster(client: Client, cluster: str, failure_message: str, begun_s: float = 0.0) -> list[str]:
    """Diagnose the whole cluster, omitting what `failure_message` already covers.

    Objects that the test, which began at `begun_s`, has not used come last, because they may be another test's.
    A test often fails before a pod's status shows why. So if its objects look healthy or are still starting, wait
    briefly for a pod to change and check again.
    """
    used = [each for step in list(steps.recorded_steps) for each in step.list_references()]
    diagnose = partial(live.unwell_after_test, client, cluster, begun_s, used)
    found = await diagnose()
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(STATUS_LAG_S):
            while _may_show_more(found):
                seen = (await kubectl_get.run_query(client, _PODS)).watch_points
                found = await diagnose()
                if _may_show_more(found):
                    await kubectl_get.wait_for_change(seen, STATUS_LAG_S)
    return _format_first_few(each for each in found if not _is_already_reported(each, failure_message))


def _may_show_more(found: Sequence[Explanation]) -> bool:
    own = [finding for each in found if OLDER_NOTE not in each.notes for finding in each.findings]
    return not any(each.gaps for each in found) and all(each.reason is FindingReason.IN_PROGRESS for each in own)


def _is_already_reported(explanation: Explanation, failure_message: str) -> bool:
    """Return whether `failure_message` already contains this diagnosis or all of its causes."""
    causes = [f"{finding.label}: {finding.subject}" for finding in explanation.findings]
    return str(explanation).partition("\n")[0].partition(": ")[0] in failure_message or (
        bool(causes) and all(cause in failure_message for cause in causes)
    )


def _format_first_few(explanations: Iterable[Explanation]) -> list[str]:
    texts = [str(each) for each in explanations]
    more = len(texts) - MAX_DIAGNOSES_SHOWN
    return texts[:MAX_DIAGNOSES_SHOWN] + (
        [f"{more} more unhealthy {'object is' if more == 1 else 'objects are'} not shown."] if more > 0 else []
    )
