"""The asyncio client for an Argosy cluster. It offers the operations of the Kubernetes API over gRPC.

async with Client.from_cluster() as client:
    pod = await client.pods.get("web-0", namespace="default")
    async for event in client.pods.follow(namespace="default"): ...
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Sequence
from typing import TYPE_CHECKING, Final

import orjson

from argosy.objects import errors
from argosy.objects.types import JsonObject
from argosy.pb import api_pb2 as pb
from argosy.sdk.builtin_resources import BuiltinResources
from argosy.sdk.conflicts import retry_conflicts as retry_conflicts
from argosy.sdk.resource import Event as Event
from argosy.sdk.resource import EventType as EventType
from argosy.sdk.resource import ObjectList as ObjectList
from argosy.sdk.resource import PatchType as PatchType
from argosy.sdk.resource import Resource as Resource
from argosy.sdk.resource import object_of
from argosy.sdk.traffic import WriteTracker
from argosy.wire.grpc_network import GrpcNetwork
from argosy.wire.rpc import Channel, Code, Network, RpcError, Tls

if TYPE_CHECKING:
    from argosy.sdk.connection import ClusterAccess
    from argosy.sdk.pods import Pods

SERVICE: Final = "/argosy.v1.Api/"
STATUS_KEY: Final = "argosy-status-bin"
CALL_TIMEOUT_S: Final = 30.0
PATIENCE_S: Final = 15.0
"""The default retry period. It covers a restart of the API server, which takes a few seconds."""
RETRY_MIN_S: Final = 0.1
RETRY_MAX_S: Final = 1.0


def api_error(error: RpcError) -> errors.ApiError:
    """Convert a gRPC error into an ApiError, using the server's Status if the error carries one."""
    body = error.metadata.get(STATUS_KEY)
    if isinstance(body, bytes):
        return errors.ApiError(orjson.loads(body))
    if error.code in (Code.UNAVAILABLE, Code.CANCELLED):
        return errors.unavailable(error.message)
    if error.code is Code.DEADLINE_EXCEEDED:
        return errors.timeout(error.message)
    if error.code is Code.UNAUTHENTICATED:
        return errors.unauthorized()
    if error.code is Code.RESOURCE_EXHAUSTED:
        return errors.too_large(error.message)
    return errors.internal(error.message)


class Client(BuiltinResources):
    """An asyncio client for one Argosy cluster, which fails over between its API servers.

    Create one with `from_kubeconfig` or `from_cluster`, use it in a single event loop, and close it, usually with
    `async with`. Each built-in resource is an attribute with its plural name, such as `client.deployments`.

    A failed request raises `ApiError` with the server's Status, or with code 503 if no server was reachable and 504
    on a timeout. Reads are retried for `patience_s` seconds while no server is reachable. Writes are sent only once,
    because a write without a response may have been applied. A request that is rejected with 429 and a retry delay
    was not applied, so it is retried within the same period.

    If `token` is given, it is sent as a bearer token. Otherwise the client certificate identifies the user.
    """

    def __init__(
        self,
        network: Network,
        addresses: Sequence[str],
        tls: Tls | None = None,
        *,
        token: str = "",
        field_manager: str = "argosy",
        patience_s: float = 0.0,
    ) -> None:
        if not addresses:
            raise ValueError("at least one API server address is required")
        self._channels: list[Channel] = [network.dial(address, tls) for address in addresses]
        self._current = 0
        self._metadata = {"authorization": f"Bearer {token}"} if token else {}
        self._field_manager = field_manager
        self.patience_s = patience_s
        self.traffic = WriteTracker()
        self._closed = False
        self._server_reachable = asyncio.Event()
        """Cleared when a server is unreachable, and set again by any response."""
        self._server_reachable.set()

    @staticmethod
    def from_cluster(
        name: str = "argosy", *, field_manager: str = "argosy", patience_s: float = PATIENCE_S
    ) -> Client:
        """Connect as administrator to a cluster that `argosy up` or `argosy server` started on this machine.

        Raises ApiError 503 if there is no such cluster, and PermissionError if this user cannot read its key.
        """
        from argosy.sdk import connection as connecting

        return _connect(connecting.local_cluster_access(name), field_manager, patience_s)

    @staticmethod
    def from_kubeconfig(
        path: str = "", *, context: str = "", field_manager: str = "argosy", patience_s: float = PATIENCE_S
    ) -> Client:
        """Connect to the cluster of a kubeconfig context.

        `path` defaults to the first existing file in `$KUBECONFIG`, or `~/.kube/config`, and `context` to the current
        context. The cluster must be an Argosy cluster, and the user must have a client certificate. A cluster on this
        machine is reached through its Unix sockets, any other at the gRPC port, which is the HTTPS port plus one.
        Raises ValueError if the kubeconfig cannot be used.
        """
        from argosy.sdk import connection as connecting

        return _connect(connecting.kubeconfig_access(path, context), field_manager, patience_s)

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def resource(self, group: str, version: str, plural: str) -> Resource:
        """Return the handle for a resource without checking that it exists. `group` is empty for the core group."""
        return Resource(self, group, version, plural)

    @property
    def pods(self) -> Pods:
        """The handle for pods, which can also read logs and run commands."""
        from argosy.sdk.pods import Pods

        return Pods(self, "", "v1", "pods")

    def kind(self, name: str) -> Resource:
        """Return the handle for a built-in resource, such as `Deployment`, `deployments`, `deploy` or
        `deployments.apps`.

        Raises ApiError 404 for any other name. Use `find` for custom resources.
        """
        from argosy import discovery

        return discovery.builtin(self, name)

    async def find(self, name: str) -> Resource:
        """Return the handle for any resource that the cluster serves, including custom resources.

        `name` is a kind or a plural, singular or short name, optionally followed by `.GROUP`. Raises ApiError 404 if
        the cluster does not serve it.
        """
        from argosy import discovery

        return await discovery.find(self, name)

    async def resource_of(self, obj: JsonObject) -> Resource:
        """Return the handle for an object's apiVersion and kind. Raises ApiError 404 if the cluster does not serve
        it.
        """
        from argosy import discovery

        return await discovery.resource_of(self, obj)

    async def get_raw(self, path: str) -> JsonObject:
        """Send a GET request for a discovery document (`/api`, `/apis`) or for a path of an aggregated API."""
        return object_of(await self.call("GetRaw", pb.RawRequest(path=path).SerializeToString(), read=True))

    async def close(self) -> None:
        """Close the connections. Requests in flight fail with ApiError 503."""
        self._closed = True
        for channel in self._channels:
            await channel.close()

    async def pause(self, seconds: float) -> None:
        """Sleep before a retry. If no API server was reachable, wake as soon as one responds to another request."""
        if self._server_reachable.is_set():
            await asyncio.sleep(seconds)
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._server_reachable.wait()

    def is_closed(self) -> bool:
        """Return whether `close` has been called."""
        return self._closed

    def write_options(
        self, dry_run: bool = False, field_manager: str = "", field_validation: str = ""
    ) -> pb.WriteOptions:
        """Build the options of a write request, using the client's field manager by default."""
        manager = field_manager or self._field_manager
        return pb.WriteOptions(field_manager=manager, field_validation=field_validation, dry_run=dry_run)

    async def call(self, method: str, request: bytes, *, read: bool) -> bytes:
        """Make a unary gRPC call, switching to the next API server if the current one is unreachable.

        Reads are retried until `patience_s` has passed, as is any request that the server rejects with a retry delay.
        """
        if read:
            return await self._call(method, request, read=True)
        self.traffic.record_write_start()
        try:
            return await self._call(method, request, read=False)
        finally:
            self.traffic.record_write_end()

    async def _call(self, method: str, request: bytes, *, read: bool) -> bytes:
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + self.patience_s
        tried, backoff_s = 0, RETRY_MIN_S
        while True:
            index = self._current
            try:
                response = await self._channels[index].unary(
                    SERVICE + method, request, timeout_s=CALL_TIMEOUT_S, metadata=self._metadata
                )
                self._server_reachable.set()
                return response
            except RpcError as error:
                if STATUS_KEY in error.metadata or error.code not in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED):
                    failure = api_error(error)
                    retry_after_s = errors.retry_after_s(failure)
                    if not retry_after_s or self._closed or loop.time() + retry_after_s > deadline_s:
                        raise failure from None
                    await asyncio.sleep(retry_after_s)
                    continue
                # # Switch away from a server that hangs too, but do not retry: it may still process the request.
                self._switch_server(index)
                tried += 1
                if not read or self._closed or error.code is not Code.UNAVAILABLE:
                    raise api_error(error) from None
                if tried % len(self._channels):
                    continue
                if loop.time() + backoff_s > deadline_s:
                    raise api_error(error) from None
            await asyncio.sleep(backoff_s)
            backoff_s = min(RETRY_MAX_S, 2 * backoff_s)

    async def stream(
        self, method: str, request: bytes | AsyncIterator[bytes], *, retry: bool = False
    ) -> AsyncIterator[bytes]:
        """Make a streaming gRPC call. With `retry`, which is only for reads, try each server until one responds."""
        attempts = len(self._channels) if retry else 1
        for attempt in range(attempts):
            index = self._current
            has_responded = False
            try:
                async for message in self._channels[index].stream(SERVICE + method, request, metadata=self._metadata):
                    has_responded = True
                    self._server_reachable.set()
                    yield message
            except RpcError as error:
                if error.code is not Code.UNAVAILABLE or STATUS_KEY in error.metadata:
                    raise api_error(error) from None
                self._switch_server(index)
                if has_responded or attempt + 1 == attempts:
                    raise api_error(error) from None
            else:
                return

    def _switch_server(self, failed: int) -> None:
        self._server_reachable.clear()
        if self._current == failed:
            self._current = (failed + 1) % len(self._channels)


def _connect(access: ClusterAccess, field_manager: str, patience_s: float) -> Client:
    network, addresses = GrpcNetwork(), access.addresses
    return Client(
        network, addresses, access.tls, token=access.token, field_manager=field_manager, patience_s=patience_s
    )
