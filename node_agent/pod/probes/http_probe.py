"""The HTTP GET probe. Statuses 200 to 399 succeed, and redirects are followed only on the same host."""

from __future__ import annotations

from urllib.parse import urljoin, urlsplit

from argosy.node_agent.pod.hooks import build_headers, build_url, resolve_port
from argosy.node_agent.pod.probes.probe import ProbeOutcome, ProbeResult, ProbeTarget
from argosy.objects.types import JsonObject
from argosy.wire.http import HttpClient, HttpError, Request

USER_AGENT = "kube-probe/1.36"
MAX_BODY_BYTES = 10 << 10
MAX_REDIRECTS = 10


async def probe_http(http: HttpClient, action: JsonObject, subject: ProbeTarget, timeout_s: float) -> ProbeResult:
    try:
        port = resolve_port(subject.container, action.get("port"))
    except ValueError as error:
        return ProbeResult(ProbeOutcome.UNKNOWN, str(error))
    url = build_url(action, port, subject.pod_ips[0] if subject.pod_ips else "")
    headers = build_headers(action, USER_AGENT)
    first_host = urlsplit(url).hostname
    for _ in range(MAX_REDIRECTS):
        try:
            response = await http.send(
                Request("GET", url, headers), timeout_s=timeout_s, max_body_bytes=MAX_BODY_BYTES
            )
        except HttpError as error:
            return ProbeResult(ProbeOutcome.FAILURE, f'Get "{url}": {_as_go(str(error), url)}')
        location = response.headers.get("location")
        if response.status in (301, 302, 303, 307, 308) and location:
            target = urljoin(url, location)
            if urlsplit(target).hostname != first_host:
                return ProbeResult(
                    ProbeOutcome.WARNING, f"Probe terminated redirects, Response body: {_text(response.body)}"
                )
            url = target
            continue
        if 200 <= response.status < 400:
            return ProbeResult(ProbeOutcome.SUCCESS, _text(response.body))
        return ProbeResult(ProbeOutcome.FAILURE, f"HTTP probe failed with statuscode: {response.status}")
    return ProbeResult(ProbeOutcome.FAILURE, f'Get "{url}": stopped after {MAX_REDIRECTS} redirects')


def _as_go(message: str, url: str) -> str:
    """Word a connection error as Go does, since that is the text people search for."""
    text = message.removeprefix(f"{url}: ")
    if text in ("connection refused", "no route to host", "network is unreachable"):
        parts = urlsplit(url)
        return f"dial tcp {parts.netloc}: connect: {text}"
    return text


def _text(body: bytes) -> str:
    return body.decode("utf-8", "replace")
