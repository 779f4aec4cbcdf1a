"""The asyncio client for the Kubernetes API. It uses gRPC with Argosy, and REST with any other cluster.

async with Client.connect() as client:
    pod = await client.pods.get("web-0", namespace="default")
    async for event in client.pods.follow(namespace="default"): ...
"""

import asyncio
import contextlib
import os
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, Literal

import orjson

from argosy._base.pb import api_pb2 as pb
from argosy._kube.objects import errors
from argosy._kube.objects.types import JsonObject
from argosy._sdk import retries
from argosy._sdk.builtin_resources import BuiltinResources
from argosy._sdk.caller import CALL_TIMEOUT_S, SERVICE, STATUS_KEY, Response
from argosy._sdk.handles.cron_jobs import CronJobs
from argosy._sdk.handles.jobs import Jobs
from argosy._sdk.handles.nodes import Nodes
from argosy._sdk.resource import Resource
from argosy._sdk.traffic import WriteTracker
from argosy._wire.grpc_forks import is_grpc_usable
from argosy._wire.grpc_network import GrpcNetwork
from argosy._wire.rpc import Channel, Code, Network, RpcError, Tls

if TYPE_CHECKING:
    from argosy._sdk.config.search import KubeconfigSource
    from argosy._sdk.config.server import ServerConfig
    from argosy._sdk.connection import ClusterAccess
    from argosy._sdk.jobs.launcher import Launcher
    from argosy._sdk.manifests.reading import Source
    from argosy._sdk.pods import Pods
    from argosy._sdk.raw_response import Params, RawResponse
    from argosy._sdk.scopes import ResourceScopes
    from argosy._sdk.transport.channel import ClusterChannel
    from argosy._wire.streaming.pipe import Pipe
    from argosy.typed import handles

WARNINGS_KEY: Final = "argosy-warnings-bin"
PATIENCE_S: Final = 15.0
"""The default retry period. It covers a restart of the API server, which takes a few seconds."""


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
    if error.code in (Code.UNIMPLEMENTED, Code.PERMISSION_DENIED):
        # Argosy sends a Status with these codes, so the response came from an older release or another server.
        message = f"the server does not offer this gRPC call ({error.message}); use the transport auto or rest"
        return errors.status_error(501, "NotImplemented", message)
    return errors.internal(error.message)


class Client(BuiltinResources[Resource]):
    """An asyncio client for one cluster, which may be Argosy or any other Kubernetes.

    Create one with `connect`, use it in a single event loop, and close it, usually with `async with`. Each built-in
    resource is an attribute with its plural name, such as `client.deployments`.

    A failed request raises `ApiError` with the server's Status, or with code 503 if no server was reachable and 504
    on a timeout. Reads are retried for `patience_s` seconds while no server is reachable. Writes are sent only once,
    because a write without a response may have been applied. A request that is rejected with 429 or 5xx and a retry
    delay is retried within the same period, except for a write that timed out.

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
        self._set_up([network.dial(address, tls) for address in addresses], field_manager, patience_s)
        self.server = ", ".join(addresses)
        """The API server's URL or gRPC addresses, for use in messages."""
        if token:
            self._metadata["authorization"] = f"Bearer {token}"
        self._connect_again: Callable[[str], Client] = lambda _: Client(network, addresses, tls, token=token)
        """Creates another client for the same server and user, given the preferred transport."""

    def _set_up(self, channels: Sequence[Channel | ClusterChannel], field_manager: str, patience_s: float) -> None:
        self._channels = channels
        self._cluster: ClusterChannel | None = None
        """The connection to the HTTPS port, which a client that was given gRPC addresses does not have."""
        self._local_cluster = ""
        self._scopes: ResourceScopes | None = None
        self._launcher: Launcher | None = None
        self._current = 0
        self._metadata: dict[str, str] = {}
        self.namespace = ""
        """The namespace for calls that name none: the kubeconfig context's, the pod's own, or `default`."""
        self.reports_warnings = False
        """Whether the server's warnings are issued as `ApiWarning`. The cluster's own components leave it off."""
        self._field_manager = field_manager
        self.patience_s = patience_s
        self.traffic = WriteTracker()
        self.parse_json: Callable[[bytes], JsonObject] = orjson.loads
        self._closed = False
        self._has_responded = False
        self._server_reachable = asyncio.Event()
        """Cleared when a server is unreachable, and set again by any response."""
        self._server_reachable.set()

    @staticmethod
    def connect(
        kubeconfig: KubeconfigSource = "",
        *,
        context: str = "",
        namespace: str = "",
        transport: Literal["", "auto", "grpc", "rest"] = "",
        as_user: str = "",
        as_groups: Sequence[str] = (),
        user_agent: str = "",
        field_manager: str = "argosy",
        patience_s: float = PATIENCE_S,
    ) -> Client:
        """Connect to the cluster that kubectl would use. Nothing is sent until the first request.

        The settings come from `kubeconfig`, which is a path, a dictionary or YAML text. By default they come from the
        merged files in `$KUBECONFIG`, from `~/.kube/config` or from the pod's service account. `context`,
        `namespace`, `as_user` and `as_groups` match kubectl's `--context`, `--namespace`, `--as` and `--as-group`.

        `transport` defaults to `$ARGOSY_TRANSPORT` or `auto`, which uses gRPC if the server is Argosy and REST
        otherwise. Raises ValueError if no cluster is configured or its settings cannot be used.

        Of the legacy `auth-provider` entries, only an OIDC `id-token` is used, and it is not refreshed. Rotated
        token, certificate and CA files are read again. Through a proxy or with `insecure-skip-tls-verify`, REST is
        used.
        """
        from argosy._sdk import connection as connecting

        config = connecting.server_config(kubeconfig, context, namespace, as_user, as_groups)
        return Client._for_server(config, transport, user_agent, field_manager, patience_s)

    @staticmethod
    def _for_server(
        config: ServerConfig, transport: str, user_agent: str, field_manager: str, patience_s: float
    ) -> Client:
        import msgspec

        from argosy._sdk.connection import default_user_agent
        from argosy._sdk.scopes import ResourceScopes
        from argosy._sdk.transport.channel import ClusterChannel

        client = Client.__new__(Client)
        scopes = ResourceScopes(client.get_raw)
        transport = transport or os.environ.get("ARGOSY_TRANSPORT", "").strip().lower() or "auto"
        channel = ClusterChannel(config, transport, user_agent or default_user_agent(), scopes)
        client._set_up([channel], field_manager, patience_s)
        client.server, client._cluster, client._scopes = config.url, channel, scopes
        client.namespace, client.reports_warnings = config.namespace, True
        client.parse_json = msgspec.json.decode  # It is faster than orjson, but components do not import it.
        client._connect_again = lambda preferred: Client._for_server(
            config, "rest" if "rest" in (preferred, channel.transport) else channel.transport, user_agent, "", 0
        )
        return client

    @staticmethod
    def from_cluster(
        name: str = "argosy", *, field_manager: str = "argosy", patience_s: float = PATIENCE_S
    ) -> Client:
        """Connect as administrator to a cluster that `argosy up` or `argosy server` started on this machine.

        Raises ApiError 503 if there is no such cluster, and PermissionError if this user cannot read its key.
        """
        from argosy._sdk import connection as connecting

        access = connecting.local_cluster_access(name)
        if not is_grpc_usable():
            return Client._for_server(connecting.local_server_config(name), "rest", "", field_manager, patience_s)
        return _connect(access, field_manager, patience_s)

    @staticmethod
    def from_kubeconfig(
        path: KubeconfigSource = "",
        *,
        context: str = "",
        field_manager: str = "argosy",
        patience_s: float = PATIENCE_S,
    ) -> Client:
        """Connect to the cluster of a kubeconfig context, as `connect` does, but never with a service account.

        An Argosy cluster on this machine is reached through its Unix sockets if this user may open them.
        """
        from argosy._sdk import connection as connecting
        from argosy._sdk.config.search import resolve_source

        config = resolve_source(path, context, os.environ, in_cluster=False)
        client = Client._for_server(config, "", "", field_manager, patience_s)
        if client.transport != "rest" and (access := connecting.socket_access(config)) is not None:
            client._channels = [GrpcNetwork().dial(address, access.tls) for address in access.addresses]
            client._metadata = {"authorization": f"Bearer {access.token}"} if access.token else {}
        return client

    def clone(self, *, transport: Literal["", "rest"] = "") -> Client:
        """Return a client with the same server, credentials and settings, but with connections of its own.

        Call it in the event loop that will use the new client. With `transport="rest"`, that client uses REST, unless
        this one knows only gRPC addresses.
        """
        other = self._connect_again(transport)
        other._field_manager = self._field_manager
        other._local_cluster = self._local_cluster
        other.patience_s = self.patience_s
        other.reports_warnings = self.reports_warnings
        other.namespace = self.namespace
        if self._scopes is not None and other._scopes is None:
            other.use_namespace(self.namespace)
        return other

    @property
    def transport(self) -> str:
        """The transport in use: `grpc` or `rest`, or `auto` until the first request has chosen one."""
        return self._cluster.transport if self._cluster is not None and self._cluster in self._channels else "grpc"

    @property
    def is_reachable(self) -> bool:
        """False from the moment a request finds no server until another one gets a response."""
        return self._server_reachable.is_set()

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def resource(self, group: str, version: str, plural: str) -> Resource:
        """Return the handle for a resource without checking that it exists. `group` is empty for the core group."""
        return Resource(self, group, version, plural)

    @property
    def pods(self) -> Pods:
        """The handle for pods, which can also read logs, run commands and copy files."""
        from argosy._sdk.pods import Pods

        return Pods(self, "", "v1", "pods")

    @property
    def jobs(self) -> Jobs:  # type: ignore[override]
        """The handle for Jobs, which can also run one to its end."""
        return Jobs(self, self._get_launcher)

    @property
    def cronjobs(self) -> CronJobs:  # type: ignore[override]
        """The handle for CronJobs, which can also run one now."""
        return CronJobs(self, "batch", "v1", "cronjobs")

    def _get_launcher(self) -> Launcher:
        from argosy._sdk.jobs.launcher import Launcher

        self._launcher = self._launcher or Launcher(self.jobs, self.pods, self.resource_of)
        return self._launcher

    @property
    def nodes(self) -> Nodes:  # type: ignore[override]
        """The handle for nodes, which can also cordon and drain one."""
        return Nodes(self, "", "v1", "nodes")

    @property
    def typed(self) -> handles.TypedResources:
        """The built-in resources with the static types of `argosy.typed`, such as `client.typed.deployments`."""
        return self  # type: ignore[return-value]  # Only type checkers see a difference.

    def kind(self, name: str) -> Resource:
        """Return the handle for a built-in resource, such as `Deployment`, `deployments`, `deploy` or
        `deployments.apps`.

        Raises ApiError 404 for any other name. Use `find` for custom resources.
        """
        from argosy._sdk import discovery

        return discovery.builtin(self, name)

    async def find(self, name: str) -> Resource:
        """Return the handle for any resource that the cluster serves, including custom resources.

        `name` is a kind or a plural, singular or short name, optionally followed by `.GROUP` or `.VERSION.GROUP`.
        Raises ApiError 404 if the cluster does not serve it.
        """
        from argosy._sdk import discovery

        return await discovery.find(self, name)

    async def resource_of(self, obj: JsonObject) -> Resource:
        """Return the handle for an object's apiVersion and kind. Raises ApiError 404 if the cluster does not serve
        it.
        """
        from argosy._sdk import discovery

        return await discovery.resource_of(self, obj)

    async def apply_file(
        self,
        *sources: Source | Iterable[Source],
        namespace: str = "",
        recursive: bool | None = None,
        field_manager: str = "",
        force: bool = False,
        timeout_s: float = 60.0,
    ) -> list[JsonObject]:
        """Apply the manifests in files, directories or YAML text with server-side apply, and return the objects.

        If a directory has manifests in subdirectories, `recursive` must say whether to include them. Hidden
        directories are never read. Namespaces and CRDs come first, and are waited for until they can be used.
        `namespace` is for objects that name none. `timeout_s` limits each wait, such as for a webhook that the
        manifests install.

        Raises ValueError or OSError before any request if a source is invalid or empty. Raises ApiError, whose
        message names the document and what was already applied, for the first object that is rejected.
        """
        from argosy._sdk.manifests import applying

        found = applying.read_sources(sources, recursive)
        return await applying.Applier(self, namespace, timeout_s).apply(
            found, field_manager=field_manager, force=force
        )

    async def delete_file(
        self,
        *sources: Source | Iterable[Source],
        namespace: str = "",
        recursive: bool | None = None,
        wait: bool = True,
        timeout_s: float = 60.0,
    ) -> None:
        """Delete the objects that `apply_file` would apply, and wait until they are gone. Missing ones are skipped.

        Custom objects go first, so that an operator in the same manifests can still finalize them. CRDs and
        Namespaces go last. Raises the errors of `apply_file`, and ApiError 504 for an object that stays.
        """
        from argosy._sdk.manifests import applying

        await applying.Applier(self, namespace, timeout_s).delete(
            applying.read_sources(sources, recursive), wait=wait
        )

    async def get_raw(self, path: str) -> JsonObject:
        """Send a GET request for any path, such as `/version`, and return the JSON object in the response.

        `/api` and `/apis` return aggregated discovery. Use `request` for other methods and content types.
        """
        from argosy._sdk import raw_response
        from argosy._sdk.decoding import decode_object

        request = pb.RawRequest(path=raw_response.encode_path(path))
        response = await self.call("GetRaw", request.SerializeToString(), read=True)
        assert isinstance(response, bytes)
        message = pb.Object.FromString(response)
        self.warn(message.warnings)
        return decode_object(message.json)

    async def request(
        self,
        method: str,
        path: str,
        *,
        params: Params | None = None,
        headers: Mapping[str, str] | None = None,
        body: bytes | str = b"",
        json: Any = None,
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> RawResponse:
        """Send any HTTP request to the API server and return the response, whatever its status.

        Pass the content as `body`, or as a value to encode in `json`. Its type is JSON unless `headers` has a
        Content-Type. Raises ApiError if there is no complete response within `timeout_s`, or if it exceeds 256 MiB.
        """
        from argosy._sdk import raw_response

        path = raw_response.encode_path(path, params)
        return await raw_response.send(self, method, path, headers, body, json, timeout_s)

    @contextlib.asynccontextmanager
    async def websocket(self, path: str, protocols: Sequence[str]) -> AsyncIterator[Pipe]:
        """Open a WebSocket to the API server. Raises ApiError if that fails."""
        try:
            async with self._https_channel().websocket(path, protocols) as pipe:
                yield pipe
        except RpcError as error:
            raise api_error(error) from None

    def _https_channel(self) -> ClusterChannel:
        """Return the connection to the HTTPS port, which attach and port-forward need even with gRPC."""
        if self._closed:
            raise errors.unavailable("the client is closed")
        if self._cluster is None:
            from argosy._sdk import connection as connecting

            if not self._local_cluster:
                raise errors.bad_request("attach and port-forward need a client from Client.connect")
            config = connecting.local_server_config(self._local_cluster)
            self._cluster = Client._for_server(config, "rest", "", "", 0)._https_channel()
        return self._cluster

    async def close(self) -> None:
        """Close the connections. Requests in flight fail with ApiError 503, and running Jobs are cancelled first."""
        if self._launcher is not None:
            await self._launcher.close()
        self._closed = True
        for channel in dict.fromkeys((*self._channels, self._cluster)):
            if channel is not None:
                await channel.close()

    def use_namespace(self, namespace: str) -> None:
        """Make a client that was given gRPC addresses treat calls without a namespace as one from `connect` does."""
        from argosy._sdk.scopes import ResourceScopes

        self._scopes = ResourceScopes(self.get_raw)
        self.namespace = namespace

    async def default_namespace(self, group: str, version: str, plural: str) -> str:
        """Return the client's namespace if a resource is namespaced, and otherwise an empty string."""
        if self._scopes is None or not await self._scopes.is_namespaced(group, version, plural):
            return ""
        return self.namespace

    async def kind_of(self, group: str, version: str, plural: str) -> str:
        """Return a resource's kind from cached discovery, or an empty string if it is not listed there."""
        return "" if self._scopes is None else await self._scopes.kind(group, version, plural)

    def warn(self, messages: Sequence[str]) -> None:
        """Issue the server's warnings as Python warnings, if this client reports them."""
        if self.reports_warnings:
            from argosy._sdk import server_warnings

            server_warnings.warn(messages)

    async def pause(self, seconds: float) -> None:
        """Sleep for `seconds` before retrying a request.

        If no API server is currently reachable, the sleep ends early as soon as any other request gets a response.
        """
        if self._server_reachable.is_set():
            await asyncio.sleep(seconds)
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                if self.transport == "rest":
                    # A proxy may break only watches, while other requests keep succeeding.
                    await asyncio.sleep(retries.MAX_REQUEST_DELAY_S)
                await self._server_reachable.wait()

    def is_closed(self) -> bool:
        """Return whether `close` has been called."""
        return self._closed

    def write_options(
        self, dry_run: bool = False, field_manager: str = "", field_validation: str = ""
    ) -> pb.WriteOptions:
        """Build the options of a write request, using the client's field manager by default."""
        manager = field_manager or self._field_manager
        validation = field_validation or ("Warn" if self.reports_warnings else "")
        return pb.WriteOptions(field_manager=manager, field_validation=validation, dry_run=dry_run)

    async def call(self, method: str, request: bytes, *, read: bool) -> Response:
        """Make a unary API call, switching to the next API server if the current one is unreachable.

        Reads are retried until `patience_s` has passed, as is any request that the server rejects with a retry delay.
        """
        if read:
            return await self._call(method, request, read=True)
        self.traffic.record_write_start()
        try:
            return await self._call(method, request, read=False)
        finally:
            self.traffic.record_write_end()

    def try_blocking_call(self, method: str, request: bytes) -> Response | None:
        """Make a unary API call by blocking this thread, and return the response.

        Return None if the call cannot be made without the event loop. Raises RpcError if it fails.
        """
        if self._cluster is None or self._cluster not in self._channels:
            return None
        return self._cluster.try_blocking_call(SERVICE + method, request, CALL_TIMEOUT_S)

    async def resume_call(self, method: str, request: bytes, error: RpcError, *, read: bool) -> Response:
        """Handle the failure of `try_blocking_call` as `call` would: retry the request, or raise ApiError."""
        # The channel renews a rejected credential only when it makes the call itself.
        return await self._call(method, request, read=read, error=None if api_error(error).code == 401 else error)

    async def _call(self, method: str, request: bytes, *, read: bool, error: RpcError | None = None) -> Response:
        """Send a request until it succeeds or may not be retried. `error` is from an earlier attempt."""
        now_s = asyncio.get_running_loop().time
        # Noticing that a working connection has died can take all of the patience, so that time does not count.
        began_s = None if self._has_responded and self._server_reachable.is_set() else now_s()
        attempts = None
        while True:
            index = self._current
            if error is None:
                try:
                    response = await self._channels[index].unary(
                        SERVICE + method, request, timeout_s=CALL_TIMEOUT_S, metadata=self._metadata
                    )
                except RpcError as caught:
                    error = caught
                else:
                    self._server_reachable.set()
                    self._has_responded = True
                    return response
            if attempts is None:
                deadline_s = (now_s() if began_s is None else began_s) + self.patience_s
                attempts = retries.RequestRetries(deadline_s, len(self._channels), read=read)
            if STATUS_KEY in error.metadata or error.code not in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED):
                failure = self._rejection(error)
                delay_s = attempts.after_rejection(failure, now_s())
            else:
                self._switch_server(index)
                failure = api_error(error)
                delay_s = attempts.after_no_response(failure, now_s())
            if delay_s is None or self._closed:
                raise failure
            if delay_s:
                await asyncio.sleep(delay_s)
            error = None

    async def stream(
        self, method: str, request: bytes | AsyncIterator[bytes], *, retry: bool = False
    ) -> AsyncGenerator[Response]:
        """Make a streaming call. With `retry`, which is only for reads, try each server until one responds.

        A single request that the server rejects with a retry delay is sent again until `patience_s` has passed.
        """
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + self.patience_s
        attempts_left = len(self._channels) if retry else 1
        while True:
            index = self._current
            has_responded = False
            channel = self._https_channel() if method == "Attach" else self._channels[index]
            messages = channel.stream(SERVICE + method, request, metadata=self._metadata)
            try:
                async with contextlib.aclosing(messages):  # type: ignore[type-var]
                    async for message in messages:
                        has_responded = True
                        self._server_reachable.set()
                        yield message
                return
            except RpcError as error:
                if error.code is Code.UNAVAILABLE and STATUS_KEY not in error.metadata:
                    self._switch_server(index)
                    attempts_left -= 1
                    if has_responded or not attempts_left:
                        raise api_error(error) from None
                else:
                    failure = self._rejection(error)
                    may_repeat = not has_responded and isinstance(request, bytes) and not self._closed
                    delay_s = retries.requested_delay_s(failure, read=retry or method == "Watch")
                    if not may_repeat or not delay_s or loop.time() + delay_s > deadline_s:
                        raise failure from None
                    await asyncio.sleep(delay_s)

    def _rejection(self, error: RpcError) -> errors.ApiError:
        """Convert a failure response into an ApiError, and issue its warnings."""
        if self.reports_warnings and STATUS_KEY in error.metadata:
            self._server_reachable.set()
            self.warn(orjson.loads(error.metadata.get(WARNINGS_KEY, "[]")))
        return api_error(error)

    def _switch_server(self, failed: int) -> None:
        self._server_reachable.clear()
        if self._current == failed:
            self._current = (failed + 1) % len(self._channels)


def _connect(access: ClusterAccess, field_manager: str, patience_s: float) -> Client:
    network, addresses = GrpcNetwork(), access.addresses
    client = Client(
        network, addresses, access.tls, token=access.token, field_manager=field_manager, patience_s=patience_s
    )
    client.reports_warnings, client._local_cluster = True, access.cluster_name
    client.use_namespace("default")
    return client
