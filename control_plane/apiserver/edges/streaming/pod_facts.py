"""Serves a pod's facts: what its kubelet has observed, and which of its requests the API servers have refused."""

from typing import Final

import msgspec
from aiohttp import web

from argosy._diagnosis.pod_facts import FACTS_PATH
from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._wire.streaming.http1 import HttpFailure
from argosy.control_plane.apiserver.assembly import ServerComponents
from argosy.control_plane.apiserver.edges.streaming import kubelet_client, pods
from argosy.control_plane.apiserver.edges.streaming.dial import KubeletDialer
from argosy.control_plane.apiserver.edges.streaming.request_state import audit_and_flow_headers

MAX_FACTS_BYTES: Final = 4 << 20


async def serve_pod_facts(
    request: web.BaseRequest, pod: JsonObject, node: JsonObject, dialer: KubeletDialer, parts: ServerComponents
) -> web.Response:
    """Respond to a request that is authorized to read the pod's logs. Raises ApiError if its kubelet fails."""
    path = pods.kubelet_path(FACTS_PATH, pod)
    response = await kubelet_client.get_from_kubelet(dialer, node, pod, path, "log", parts.http)
    try:
        # The kubelet may be of another release, so its fields pass through unread.
        facts = msgspec.json.decode(await response.read(MAX_FACTS_BYTES), type=dict[str, object])
    except (HttpFailure, ValueError) as error:
        raise errors.internal(f"cannot read the kubelet's facts about pod {meta.name(pod)}: {error}") from None
    finally:
        response.close()
    account = meta.spec(pod).get("serviceAccountName", "")
    facts["refusals"] = await parts.refusals.report(
        meta.uid(pod), meta.namespace(pod), account, parts.authorization.authorize
    )
    headers = {"Cache-Control": "no-cache, private", **audit_and_flow_headers(request)}
    return web.Response(body=msgspec.json.encode(facts), content_type="application/json", headers=headers)
