"""A client for the kubelet's streaming API: logs, SPDY sessions for exec and attach, and upgraded connections.

It does not depend on the protocol that the API client speaks. `routes.py` uses it for REST, and gRPC uses `open_log`
and `open_exec`.
"""

import contextlib
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence

from argosy._kube.objects import errors as status
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._wire.http_pool import PooledHttpClient
from argosy._wire.streaming import remotecommand
from argosy._wire.streaming.exec_session import ExecSession, open_exec_streams, spdy_headers
from argosy._wire.streaming.http1 import HeaderList, HttpFailure, Response
from argosy._wire.streaming.remotecommand import (
    ExecOptions,
)
from argosy.control_plane.apiserver.edges.streaming import pods
from argosy.control_plane.apiserver.edges.streaming.dial import KubeletDialer


def error_from_kubelet(code: int, text: str, pod: JsonObject, subresource: str) -> ApiError:
    """Convert a kubelet's error response to the ApiError for the client."""
    text = text.strip()
    if code == 400:
        return status.bad_request(text)
    if code == 404:
        name = pod["metadata"]["name"]
        message = f"the server could not find the requested resource ( pods/{subresource} {name})"
        details = {"name": name, "kind": f"pods/{subresource}", "causes": [_cause(text)]}
        return status.status_error(404, "NotFound", message, details)
    if code in (401, 403):
        return status.internal(f"the kubelet rejected the API server's request: {text}")
    return status.internal(text or f"the kubelet responded with status {code}")


def _cause(text: str) -> JsonObject:
    return {"reason": "UnexpectedServerResponse", "message": text}


async def get_from_kubelet(
    dialer: KubeletDialer,
    node: JsonObject,
    pod: JsonObject,
    path: str,
    subresource: str,
    pool: PooledHttpClient | None = None,
) -> Response:
    """Send a GET to the kubelet and return the response, which the caller must close. Raises ApiError unless 200."""
    response = await dialer.send(node, "GET", path, pool=pool)
    if response.status != 200:
        text = await response.error_text()
        response.close()
        raise error_from_kubelet(response.status, text, pod, subresource)
    return response


async def upgrade_connection(
    dialer: KubeletDialer,
    node: JsonObject,
    pod: JsonObject,
    path: str,
    subresource: str,
    headers: HeaderList,
    method: str,
) -> Response:
    """Ask a kubelet to upgrade an HTTP connection to a streaming protocol, such as SPDY, and return its response.

    The caller must close the response. Raises ApiError unless the status is 101 Switching Protocols.
    """
    response = await dialer.send(node, method, path, headers)
    if response.status != 101:
        text = await response.error_text()
        response.close()
        raise error_from_kubelet(response.status, text, pod, subresource)
    return response


async def open_log(
    dialer: KubeletDialer,
    pod: JsonObject,
    node: JsonObject | None,
    query: Mapping[str, Sequence[str]],
    on_open: Callable[[], None] = lambda: None,
) -> AsyncGenerator[bytes]:
    """Yield a container's log as it arrives, or nothing if the pod has no node.

    `query` holds PodLogOptions as REST query parameters. Close the iterator to stop following. Raises ApiError if the
    options are invalid, the Node is gone, or the kubelet rejects the request. `on_open` is called if it accepts.
    """
    path = pods.kubelet_log_path(pod, query)
    pods.check_node_exists(pod, node)
    if node is None:
        return
    response = await get_from_kubelet(dialer, node, pod, path, "log")
    try:
        on_open()
        with contextlib.suppress(HttpFailure):
            async for chunk in response.body():
                yield chunk
    finally:
        response.close()


async def open_exec(
    dialer: KubeletDialer, pod: JsonObject, node: JsonObject, options: ExecOptions, *, command: bool = True
) -> ExecSession:
    """Start a command in a container, or attach to it if `command` is false. The caller must `close` the result.

    Raises ApiError if the options are invalid or the kubelet rejects the request.
    """
    options = pods.validate_exec_options(pod, options, command=command)
    subresource = "exec" if command else "attach"
    path = pods.kubelet_exec_path(pod, options, command=command)
    response = await upgrade_connection(
        dialer, node, pod, path, subresource, spdy_headers(remotecommand.SPDY_PROTOCOLS), "POST"
    )
    return await open_exec_streams(
        response.pipe(), options, response.header(remotecommand.PROTOCOL_VERSION_HEADER.lower())
    )
