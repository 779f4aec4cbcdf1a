"""The Python client of an Argosy cluster: the operations of the Kubernetes API over gRPC.

    async with Client.from_cluster() as client:
        pod = await client.pods.get("web-0", namespace="default")
        async for event in client.pods.follow(namespace="default"): ...

Every call raises `ApiError` (argosy.objects.errors) with the server's Status, or one with code 503 when no server
could be reached and 504 when it did not answer in time. Reads are tried on every server, and again for the client's
`patience_s`; writes are sent once, for the one that failed may have been done. What a server put off, with a 429 and
a time to come again, it did not do: that is asked again, within the same patience, be it a read or a write.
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
from argosy.sdk.traffic import Traffic
from argosy.wire.grpc_network import GrpcNetwork
from argosy.wire.rpc import Channel, Code, Network, RpcError, Tls

if TYPE_CHECKING:
    from argosy.sdk.connection import ClusterAccess
    from argosy.sdk.pods import Pods

SERVICE: Final = "/argosy.v1.Api/"
STATUS_KEY: Final = "argosy-status-bin"
CALL_TIMEOUT_S: Final = 30.0
PATIENCE_S: Final = 15.0
"""An API server that is started again answers within a few seconds."""
RETRY_MIN_S: Final = 0.1
RETRY_MAX_S: Final = 1.0


def api_error(error: RpcError) -> errors.ApiError:
    """The Status that a failed call carries, or one made from its gRPC code."""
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
    """One cluster, through any of its API servers. Use it within one event loop, and close it (`async with` does).

    `token`, where given, is sent as a bearer token; otherwise the certificate in `tls` names the user. `patience_s`
    is how long reads are tried again while no server answers, calls while a server puts them off, and followed
    watches made anew.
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
            raise ValueError("at least one API server address is needed")
        self._channels: list[Channel] = [network.dial(address, tls) for address in addresses]
        self._current = 0
        self._metadata = {"authorization": f"Bearer {token}"} if token else {}
        self._field_manager = field_manager
        self.patience_s = patience_s
        self.traffic = Traffic()
        self._closed = False
        self._answered = asyncio.Event()
        """Cleared when a server cannot be reached."""
        self._answered.set()

    @staticmethod
    def from_cluster(
        name: str = "argosy", *, field_manager: str = "argosy", patience_s: float = PATIENCE_S
    ) -> Client:
        """The cluster of that name that `argosy up` or `argosy server` started on this machine, as its administrator.

        Raises ApiError 503 when there is none, PermissionError for who may not read its key (root may).
        """
        from argosy.sdk import connection as connecting

        return _connect(connecting.of_cluster(name), field_manager, patience_s)

    @staticmethod
    def from_kubeconfig(
        path: str = "", *, context: str = "", field_manager: str = "argosy", patience_s: float = PATIENCE_S
    ) -> Client:
        """The cluster and user of a kubeconfig's context; without `path` of the first of $KUBECONFIG, else of
        ~/.kube/config, without `context` the current one.

        A cluster of this machine is reached by its Unix sockets, any other at the port after the API's, where Argosy
        serves gRPC; so it must be an Argosy cluster, and the user must have a client certificate (gRPC asks everybody
        for one). Raises ValueError for a kubeconfig that cannot be used, and says why.
        """
        from argosy.sdk import connection as connecting

        return _connect(connecting.of_kubeconfig(path, context), field_manager, patience_s)

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def resource(self, group: str, version: str, plural: str) -> Resource:
        return Resource(self, group, version, plural)

    @property
    def pods(self) -> Pods:
        """With logs and commands."""
        from argosy.sdk.pods import Pods

        return Pods(self, "", "v1", "pods")

    def kind(self, name: str) -> Resource:
        """A built-in kind by any of its names: `Deployment`, `deployments`, `deploy`, `deployments.apps`.

        Raises ApiError 404 for others; `find` asks the cluster for those.
        """
        from argosy import discovery

        return discovery.builtin(self, name)

    async def find(self, name: str) -> Resource:
        """Whatever the cluster serves, custom resources too, by kind, plural, singular or short name, with
        `.GROUP` after it where that is needed to tell several apart. Raises ApiError 404 when it serves no such."""
        from argosy import discovery

        return await discovery.find(self, name)

    async def resource_of(self, obj: JsonObject) -> Resource:
        """The resource of an object, by its apiVersion and kind. Raises ApiError 404 when the cluster serves none."""
        from argosy import discovery

        return await discovery.resource_of(self, obj)

    async def get_raw(self, path: str) -> JsonObject:
        """GET a path that is no resource's: of an aggregated API, such as /apis/custom.metrics.k8s.io/v1beta2/…, or
        /api and /apis, the discovery documents (argosy.discovery reads them)."""
        return object_of(await self.call("GetRaw", pb.RawRequest(path=path).SerializeToString(), read=True))

    async def close(self) -> None:
        """Calls that are under way end with ApiError 503."""
        self._closed = True
        for channel in self._channels:
            await channel.close()

    async def pause(self, seconds: float) -> None:
        """Before another try: so long, but where no server could be reached only until one answers any other call."""
        if self._answered.is_set():
            await asyncio.sleep(seconds)
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._answered.wait()

    def is_closed(self) -> bool:
        return self._closed

    def write_options(
        self, dry_run: bool = False, field_manager: str = "", field_validation: str = ""
    ) -> pb.WriteOptions:
        manager = field_manager or self._field_manager
        return pb.WriteOptions(field_manager=manager, field_validation=field_validation, dry_run=dry_run)

    async def call(self, method: str, request: bytes, *, read: bool) -> bytes:
        """One unary call. A server that is away is left for the next one; reads are tried on each, and again until
        the client's patience is over; so is whatever a server asks to be asked later."""
        if read:
            return await self._call(method, request, read=True)
        self.traffic.began()
        try:
            return await self._call(method, request, read=False)
        finally:
            self.traffic.ended()

    async def _call(self, method: str, request: bytes, *, read: bool) -> bytes:
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + self.patience_s
        tried, pause_s = 0, RETRY_MIN_S
        while True:
            index = self._current
            try:
                answer = await self._channels[index].unary(
                    SERVICE + method, request, timeout_s=CALL_TIMEOUT_S, metadata=self._metadata
                )
                self._answered.set()
                return answer
            except RpcError as error:
                if STATUS_KEY in error.metadata or error.code not in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED):
                    failure = api_error(error)
                    later_s = errors.retry_after_s(failure)
                    if not later_s or self._closed or loop.time() + later_s > deadline_s:
                        raise failure from None
                    await asyncio.sleep(later_s)
                    continue
                # One that hangs is as bad as one that is gone, but what it was asked may still be done.
                self._move_on(index)
                tried += 1
                if not read or self._closed or error.code is not Code.UNAVAILABLE:
                    raise api_error(error) from None
                if tried % len(self._channels):
                    continue
                if loop.time() + pause_s > deadline_s:
                    raise api_error(error) from None
            await asyncio.sleep(pause_s)
            pause_s = min(RETRY_MAX_S, 2 * pause_s)

    async def stream(
        self, method: str, request: bytes | AsyncIterator[bytes], *, retry: bool = False
    ) -> AsyncIterator[bytes]:
        """One streaming call. With `retry`, which is for reads, each server is tried until one answers."""
        attempts = len(self._channels) if retry else 1
        for attempt in range(attempts):
            index = self._current
            answered = False
            try:
                async for message in self._channels[index].stream(SERVICE + method, request, metadata=self._metadata):
                    answered = True
                    self._answered.set()
                    yield message
            except RpcError as error:
                if error.code is not Code.UNAVAILABLE or STATUS_KEY in error.metadata:
                    raise api_error(error) from None
                self._move_on(index)
                if answered or attempt + 1 == attempts:
                    raise api_error(error) from None
            else:
                return

    def _move_on(self, failed: int) -> None:
        self._answered.clear()
        if self._current == failed:
            self._current = (failed + 1) % len(self._channels)


def _connect(access: ClusterAccess, field_manager: str, patience_s: float) -> Client:
    network, addresses = GrpcNetwork(), access.addresses
    return Client(
        network, addresses, access.tls, token=access.token, field_manager=field_manager, patience_s=patience_s
    )
