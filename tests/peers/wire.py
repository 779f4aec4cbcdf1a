"""Compares what lies around objects: errors, lists, watch streams, content negotiation and calls to webhooks.

Unlike the random cases, these requests are fixed, and a `null` differs from a missing field or an empty list.
"""

from __future__ import annotations

import asyncio
import base64
import json
import re
import ssl
from collections.abc import Iterator
from typing import Any

from aiohttp import web

from argosy.host import real_host
from argosy.wire import pki
from tests.peers.answers import differences, normalize
from tests.peers.comparison import PATCHES, TABLE, Comparison, Server, load_client_certificate

SPACE = "peers-wire"
MAPS = f"/api/v1/namespaces/{SPACE}/configmaps"
DEPLOYMENTS = f"/apis/apps/v1/namespaces/{SPACE}/deployments"
HOOKS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
JSON = "application/json"
METADATA = f"{JSON};as=PartialObjectMetadata;v=v1;g=meta.k8s.io"
ACCEPTS = (
    JSON, "*/*", "application/yaml", "application/vnd.kubernetes.protobuf", "application/cbor",
    "text/html", f"text/html,{JSON};q=0.5", f"application/yaml;q=0.1,{JSON}", TABLE, METADATA,
    f"{JSON};as=PartialObjectMetadataList;v=v1;g=meta.k8s.io", f"{JSON};as=Table;v=v2;g=meta.k8s.io",
)  # fmt: skip
QUERIES = (
    "limit=1", "limit=x", "continue=x", "resourceVersionMatch=Exact", "resourceVersion=0&resourceVersionMatch=Exact",
    "sendInitialEvents=true", "labelSelector=no%3Done", "timeoutSeconds=x", "watch=1&resourceVersion=x",
    "watch=1&sendInitialEvents=true", "watch=1&resourceVersionMatch=Exact", "watch=1&fieldSelector=a%3Db",
)  # fmt: skip
WATCH = "watch=1&resourceVersion=0&timeoutSeconds=1&labelSelector=in%3Dlist"
STREAMED_LIST = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
ROUTER_STATUSES = (405, 406, 415)
"""Upstream's HTTP router words these errors, so only their codes are compared."""
OLD_ETCD = "RequestWatchProgress is disabled"
"""Upstream's error for a streamed list if its etcd is too old, in which case there is nothing to compare with."""
MAX_TRIES = 100
_OWN_VALUES = re.compile(r'("(?:continue|resourceVersion)": ?")[^"]+')
Request = tuple[str, str, Any, str, str]
"""The method, path, body, Content-Type and Accept header."""


def fixed_requests() -> Iterator[Request]:
    """Yield the requests in order. The first ones create what the others read."""
    for name in ("a", "b"):
        yield "POST", MAPS, {"metadata": {"name": name, "labels": {"in": "list"}}}, JSON, JSON
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i:1"}]}}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
    yield "POST", DEPLOYMENTS, {"metadata": {"name": "a"}, "spec": spec}, JSON, JSON
    for accept in ACCEPTS:
        for path in (f"{MAPS}/a", f"{MAPS}/missing", f"{MAPS}?labelSelector=in%3Dlist", f"{MAPS}?{WATCH}"):
            yield "GET", path, None, JSON, accept
    for accept in (JSON, TABLE, METADATA):
        yield "GET", f"{MAPS}?{WATCH}&{STREAMED_LIST}", None, JSON, accept
    for query in QUERIES:
        yield "GET", f"{MAPS}?{query}", None, JSON, JSON
    for path in (f"{MAPS}/a", f"{DEPLOYMENTS}/a/scale"):
        for change in ({"kind": "Deployment"}, {"kind": "Nothing"}, {"apiVersion": "apps/v1"}):
            for content in (PATCHES["merge"], PATCHES["strategic"]):
                yield "PATCH", path, change, content, JSON
    for body, content in (("{", JSON), ("", JSON), ("[]", JSON), ("a", "text/plain"), ({"kind": "Secret"}, JSON)):
        for method, path in (("POST", MAPS), ("PUT", f"{MAPS}/a"), ("PATCH", f"{MAPS}/a")):
            yield method, path, body, content, JSON
    for method, path in (("POST", f"{MAPS}/a"), ("PUT", MAPS), ("GET", f"{MAPS}/a/status"), ("GET", "/api/v1/x")):
        yield method, path, None, JSON, JSON


def mark_nulls(value: Any) -> Any:
    """Replace each null and empty list with text, which the comparison does not ignore."""
    if isinstance(value, dict):
        return {key: mark_nulls(item) for key, item in value.items()}
    if isinstance(value, list):
        return [mark_nulls(item) for item in value] or "[]"
    return "null" if value is None else value


async def observe(server: Server, request: Request) -> dict[str, Any]:
    """Send a request, and return its status, its Content-Type and, for JSON, each document of its body."""
    status, headers, content = await server.send(*request)
    seen: dict[str, Any] = {"status": status, "type": headers.get("Content-Type")}
    if str(seen["type"]).startswith(JSON) and status not in ROUTER_STATUSES:
        text = _OWN_VALUES.sub(r"\1own", content.decode())
        documents = [text] if text.startswith("{\n") else text.splitlines()
        seen["body"] = {str(at): normalize(mark_nulls(json.loads(each))) for at, each in enumerate(documents)}
    return seen


async def observe_webhook(server: Server) -> list[Any]:
    """Register a webhook on loopback, and return the calls that it receives and the responses that they cause."""
    seen: list[Any] = []
    verdict: dict[str, Any] = {"allowed": True}

    async def review(call: web.Request) -> web.Response:
        body = await call.json()
        asked = {**body["request"], "userInfo": None}
        headers = {name: call.headers.get(name) for name in ("Accept", "Content-Type", "Transfer-Encoding")}
        seen.append({"target": call.path_qs, **headers, **normalize(mark_nulls({**body, "request": asked}))})
        head = {"apiVersion": body["apiVersion"], "kind": body["kind"]}
        return web.json_response({**head, "response": {"uid": asked["uid"], **verdict}})

    app = web.Application()
    app.router.add_post("/check", review)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    authority = pki.CertificateAuthority.create("peers", real_host())
    identity = authority.issue("webhook", hosts=["127.0.0.1"], server=True)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    parts = {"client-certificate-data": identity.certificate, "client-key-data": identity.key}
    load_client_certificate(context, {name: base64.b64encode(pem).decode() for name, pem in parts.items()})
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
    try:
        url = f"https://127.0.0.1:{runner.addresses[0][1]}/check"
        await server.ask("POST", HOOKS, build_webhook(url, authority.certificate))
        hooked = {"metadata": {"name": "hooked", "labels": {"hook": "yes"}}}
        for _ in range(MAX_TRIES):
            await server.ask("POST", f"{MAPS}?dryRun=All", hooked)
            if seen:
                break
            await asyncio.sleep(0.1)
        await server.ask("POST", f"{MAPS}?fieldManager=m", hooked)
        change: Request = ("PATCH", f"{MAPS}/hooked", {"data": {"a": "b"}}, PATCHES["merge"], JSON)
        for status in (None, {"message": "no"}, {"code": 200, "reason": "Why"}, {"code": 418, "message": "tea"}):
            verdict.update(allowed=False, status=status)
            seen.append(await observe(server, change))
        verdict.update(allowed=True, status=None)
        await server.ask("DELETE", f"{MAPS}/hooked")
    finally:
        await server.ask("DELETE", f"{HOOKS}/{SPACE}")
        await runner.cleanup()
    return seen


def build_webhook(url: str, ca_pem: bytes) -> dict[str, Any]:
    hook = {
        "name": "check.example.com",
        "clientConfig": {"url": url, "caBundle": base64.b64encode(ca_pem).decode()},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": ["configmaps"]}],
        "objectSelector": {"matchLabels": {"hook": "yes"}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    return {"metadata": {"name": SPACE}, "webhooks": [hook]}


async def compare_wire(comparison: Comparison) -> None:
    """Send the fixed requests and the webhook's to both servers, and record every difference."""
    servers = (comparison.ours, comparison.peer)

    def record(what: str, ours: Any, theirs: Any) -> None:
        comparison.asked += 1
        if isinstance(ours, dict) and ours["status"] != theirs["status"]:
            ours, theirs = (
                f"{each['status']} {each.get('body', {}).get('0', {}).get('message')}" for each in (ours, theirs)
            )
        for text in differences(ours, theirs):
            comparison.found[f"{what} {text.partition(': ')[0]}"] += 1
            print(f"{what}\n  {text}", flush=True)

    for server in servers:
        await server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": SPACE}})
    try:
        for request in fixed_requests():
            seen = await asyncio.gather(*(observe(server, request) for server in servers))
            if OLD_ETCD in str(seen[1]):
                print(f"skipped, because the peer's etcd is too old: {request[1]}")
            else:
                record(" ".join(map(str, request)), *seen)
        record("webhook", *[await observe_webhook(server) for server in servers])
    finally:
        for server in servers:
            for path in (MAPS, DEPLOYMENTS):
                await server.ask("DELETE", path)
