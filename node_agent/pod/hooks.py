"""Runs postStart and preStop lifecycle handlers: exec, HTTP or sleep (upstream pkg/kubelet/lifecycle)."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Sequence
from urllib.parse import quote, urlsplit

from argosy.node_agent.pod.context import PodContext
from argosy.node_agent.runtime.interface import RuntimeFailure
from argosy.objects.types import JsonObject
from argosy.wire.http import HttpError, Request

HTTP_TIMEOUT_S = 60.0
EXEC_TIMEOUT_S = 3600.0
"""The timeout of exec hooks. The pod's grace period cuts a preStop hook short before that."""
USER_AGENT = "kube-lifecycle/1.36"
_PATH_CHARS = "/:@!$&'()*+,;=~"
_NO_ESCAPE = re.compile("%(?![0-9A-Fa-f]{2})")
_NOT_TLS = "wrong version number"
"""OpenSSL's error text when a server responds in plain text."""


class HookError(Exception):
    """A lifecycle handler failed."""


def resolve_port(container: JsonObject, port: object) -> int:
    """Resolve a probe's or hook's port, given as a number or a port name. Raises ValueError for an unknown name."""
    if isinstance(port, int):
        return port
    for item in container.get("ports") or []:
        if item.get("name") == port:
            return int(item["containerPort"])
    text = str(port)
    if text.isdecimal():
        return int(text)
    raise ValueError(f'couldn\'t find port: "{text}" in container "{container["name"]}"')


def build_url(action: JsonObject, port: int, default_host: str) -> str:
    host = str(action.get("host") or default_host)
    shown = f"[{host}]" if ":" in host else host
    path = encode_url_path(str(action.get("path") or "/"))
    scheme = str(action.get("scheme") or "HTTP").lower()
    return f"{scheme}://{shown}:{port}{path if path.startswith('/') else '/' + path}"


def encode_url_path(path: str) -> str:
    """Percent-encode a path and its optional query, keeping existing escapes (upstream `formatURL`)."""
    name, mark, query = path.partition("#")[0].partition("?")
    if _NO_ESCAPE.search(name):
        return quote(path)
    return quote(name, safe=f"{_PATH_CHARS}%") + mark + quote(query, safe=f'{_PATH_CHARS}%?[]|^`{{}}"<>\\')


def build_headers(action: JsonObject, user_agent: str) -> dict[str, str]:
    """Return the request headers by name. An entry with an empty value removes a default header."""
    result = {"user-agent": user_agent, "accept": "*/*"}
    for header in action.get("httpHeaders") or []:
        name, value = str(header["name"]).lower(), str(header.get("value") or "")
        if value:
            result[name] = value.encode().decode("latin-1")  # Headers are sent as Latin-1.
        else:
            result.pop(name, None)
    return result


async def _send_http_hook(
    context: PodContext, pod: JsonObject, action: JsonObject, container: JsonObject, pod_ips: Sequence[str]
) -> None:
    """Send an HTTP hook's request; any response is a success. Raises HttpError, or ValueError for a bad port."""
    url = build_url(action, resolve_port(container, action.get("port")), pod_ips[0] if pod_ips else "")
    headers = build_headers(action, USER_AGENT)
    try:
        await context.http.send(Request("GET", url, headers), timeout_s=HTTP_TIMEOUT_S, max_body_bytes=10 << 10)
    except HttpError as error:
        if not url.startswith("https:") or _NOT_TLS not in str(error):
            raise
        headers.pop("authorization", None)
        plain = Request("GET", "http:" + url.removeprefix("https:"), headers)
        await context.http.send(plain, timeout_s=HTTP_TIMEOUT_S, max_body_bytes=10 << 10)
        where = urlsplit(url).netloc
        message = f"request to HTTPS lifecycle hook {where} got HTTP response, retry with HTTP succeeded"
        context.recorder.event(pod, "Warning", "LifecycleHTTPFallback", message)


async def run_handler(
    context: PodContext,
    pod: JsonObject,
    handler: JsonObject,
    container: JsonObject,
    container_id: str,
    pod_ips: Sequence[str],
) -> None:
    """Run a lifecycle handler. Raises HookError if it fails. Cancellation abandons the handler."""
    if handler.get("exec"):
        command = [str(word) for word in handler["exec"].get("command") or []]
        try:
            result = await context.runtime.exec_sync(container_id, command, EXEC_TIMEOUT_S)
        except RuntimeFailure as failure:
            raise HookError(f"Exec lifecycle hook ({command}) failed - error: {failure.message}") from None
        if result.exit_code != 0:
            output = (result.stdout + result.stderr).decode("utf-8", "replace")[:1024]
            raise HookError(f"command '{' '.join(command)}' exited with {result.exit_code}: {output}")
    elif handler.get("httpGet"):
        try:
            await _send_http_hook(context, pod, handler["httpGet"], container, pod_ips)
        except (HttpError, ValueError) as error:
            raise HookError(f"HTTP lifecycle hook failed - error: {error}") from None
    elif handler.get("sleep"):
        await asyncio.sleep(float(handler["sleep"].get("seconds", 0)))
    else:
        raise HookError(f"invalid handler: {', '.join(sorted(handler)) or 'empty'}")
