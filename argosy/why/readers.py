"""The API reads that `argosy.why.live` needs, over gRPC or HTTPS.

The SDK's client uses gRPC, which a cluster from `argosy up` serves on sockets that only root may open. A user who has
only a kubeconfig reads over HTTPS instead, as kubectl does.
"""

from __future__ import annotations

import ssl
import tempfile
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, Protocol, runtime_checkable
from urllib.parse import quote, urlencode

import orjson

from argosy.objects import errors
from argosy.objects.types import JsonObject
from argosy.why.rules.container import SHOWN_LOG_LINES
from argosy.why.snapshot import LogKey, ObjectLookup
from argosy.wire.http import HttpError, Request, verifying_tls_context
from argosy.wire.http_pool import PooledHttpClient

if TYPE_CHECKING:
    from argosy.client import Client
    from argosy.discovery import ApiResource
    from argosy.wire.rpc import Tls

TAIL_LINES: Final = 2 * SHOWN_LOG_LINES
"""Twice the number of lines shown, because blank lines are dropped."""
MAX_LOG_BYTES: Final = 256 << 10
MAX_LIST_BYTES: Final = 512 << 20
CALL_TIMEOUT_S: Final = 600.0
"""A generous timeout for one HTTPS request. Callers apply shorter timeouts of their own."""
_JSON: Final = "application/json"
_DISCOVERY: Final = f"{_JSON};g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
_OUTLINES: Final = f"{_JSON};g=meta.k8s.io;v=v1;as=PartialObjectMetadataList,{_JSON}"


@runtime_checkable
class ApiReader(Protocol):
    """Reads from the API. Every method raises ApiError on failure, with code 503 if no server is reachable."""

    async def get_raw(self, path: str) -> JsonObject:
        """Return a discovery document."""

    async def fetch_objects(
        self, api_resource: ApiResource, lookup: ObjectLookup, *, metadata_only: bool
    ) -> list[JsonObject]:
        """Return the objects that match a lookup. With `metadata_only`, a list returns only metadata."""

    async def fetch_log_tail(self, key: LogKey) -> list[str]:
        """Return the last lines of a container's log."""

    async def probe(self, path: str) -> None:
        """Send a GET request and discard the response."""

    async def aclose(self) -> None: ...


class GrpcReader:
    def __init__(self, client: Client) -> None:
        self._client = client

    async def get_raw(self, path: str) -> JsonObject:
        return await self._client.get_raw(path)

    async def fetch_objects(
        self, api_resource: ApiResource, lookup: ObjectLookup, *, metadata_only: bool
    ) -> list[JsonObject]:
        resource = self._client.resource(api_resource.group, api_resource.version, api_resource.plural)
        namespace = lookup.namespace if api_resource.namespaced else ""
        if lookup.name:
            return [await resource.get(lookup.name, namespace=namespace)]
        resource = resource.outlines() if metadata_only else resource
        return (await resource.list(namespace=namespace, labels=lookup.labels, fields=lookup.fields)).items

    async def fetch_log_tail(self, key: LogKey) -> list[str]:
        lines = self._client.pods.logs(
            key.pod,
            namespace=key.namespace,
            container=key.container,
            previous=key.previous,
            tail_lines=TAIL_LINES,
            limit_bytes=MAX_LOG_BYTES,
        )
        return [line async for line in lines]

    async def probe(self, path: str) -> None:
        await self._client.get_raw(path)

    async def aclose(self) -> None:
        await self._client.close()


class HttpsReader:
    """An `ApiReader` that uses the REST API. Creating it raises ValueError if the certificates are unusable."""

    def __init__(self, server: str, tls: Tls, token: str) -> None:
        self._server, self._server_name = server.rstrip("/"), tls.server_name
        self._headers = {"Authorization": f"Bearer {token}"} if token else {}
        self._http = PooledHttpClient()
        try:
            self._tls = verifying_tls_context(tls.ca.decode())
            if tls.certificate:
                with tempfile.NamedTemporaryFile() as file:  # ssl loads keys only from files.
                    file.write(tls.certificate + b"\n" + tls.key)
                    file.flush()
                    self._tls.load_cert_chain(file.name)
        except ssl.SSLError as error:
            raise ValueError(f"cannot use the kubeconfig's certificates for {server}: {error}") from None

    async def get_raw(self, path: str) -> JsonObject:
        return _decoded(await self._get(path, {}, _DISCOVERY))

    async def fetch_objects(
        self, api_resource: ApiResource, lookup: ObjectLookup, *, metadata_only: bool
    ) -> list[JsonObject]:
        inside = _path("namespaces", lookup.namespace) if api_resource.namespaced and lookup.namespace else ""
        path = f"/{'apis' if api_resource.group else 'api'}/{api_resource.api_version}{inside}/{api_resource.plural}"
        if lookup.name:
            return [_decoded(await self._get(path + _path(lookup.name), {}, _JSON))]
        query = {"labelSelector": lookup.labels, "fieldSelector": lookup.fields}
        return list(_decoded(await self._get(path, query, _OUTLINES if metadata_only else _JSON)).get("items") or ())

    async def fetch_log_tail(self, key: LogKey) -> list[str]:
        query = {"container": key.container, "previous": "true" * key.previous}
        query |= {"tailLines": str(TAIL_LINES), "limitBytes": str(MAX_LOG_BYTES)}
        body = await self._get("/api/v1" + _path("namespaces", key.namespace, "pods", key.pod, "log"), query, "*/*")
        return body.decode("utf-8", "replace").split("\n")

    async def probe(self, path: str) -> None:
        await self._get(path, {}, "*/*")

    async def aclose(self) -> None:
        await self._http.close()

    async def _get(self, path: str, query: Mapping[str, str], accept: str) -> bytes:
        query_string = urlencode({name: value for name, value in query.items() if value})
        request = Request(
            "GET", f"{self._server}{path}?{query_string}".rstrip("?"), {**self._headers, "Accept": accept}
        )
        try:
            response = await self._http.send(
                request,
                timeout_s=CALL_TIMEOUT_S,
                tls=self._tls,
                max_body_bytes=MAX_LIST_BYTES,
                server_name=self._server_name,
            )
        except HttpError as error:
            raise errors.unavailable(str(error).replace(request.url, self._server)) from None
        if response.status == 200:
            return response.body
        message = _decoded(response.body).get("message") if response.body.startswith(b"{") else ""
        raise errors.status_error(
            response.status, "", str(message or f"{self._server} responded with status {response.status}")
        )


def _path(*names: str) -> str:
    if {".", ".."} & set(names):
        raise errors.status_error(404, "NotFound", "this is not a valid object name")
    return "".join(f"/{quote(name, safe='')}" for name in names)


def _decoded(body: bytes) -> JsonObject:
    try:
        found = orjson.loads(body)
    except orjson.JSONDecodeError:
        found = None
    if not isinstance(found, dict):
        raise errors.internal("the server's response is not an API object")
    return found
