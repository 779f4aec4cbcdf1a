"""Reads the `extenders` of a scheduler configuration: their URLs, managed resources and TLS settings."""

from __future__ import annotations

import base64
import ssl
import tempfile
from typing import Final

from argosy.config_file.documents import Path, read_text
from argosy.config_file.schema import Findings
from argosy.control_plane.scheduler.configuration.settings import ExtenderSettings
from argosy.objects import durations
from argosy.objects.types import JsonObject
from argosy.wire.http import parse_url, trusting_context, verifying_context

_PATH: Final = ("extenders",)


def read(found: Findings, written: list[JsonObject]) -> tuple[ExtenderSettings, ...]:
    """Return the extenders in calling order, ignorable ones last. PEM files are inlined into `written`."""
    result = [_extender(found, (*_PATH, at), item) for at, item in enumerate(written)]
    managed: set[str] = set()
    for at, extender in enumerate(result):
        if extender.bind_verb and any(other.bind_verb for other in result[:at]):
            found.mistake((*_PATH, at, "bindVerb"), "only one extender can bind")
        if twice := sorted(managed & extender.resources):
            found.mistake((*_PATH, at, "managedResources"), f"another extender already manages {twice[0]}")
        managed |= extender.resources
    return tuple(sorted(result, key=lambda extender: extender.ignorable))


def left_to_them(written: list[JsonObject]) -> list[str]:
    """Return the managed resources marked `ignoredByScheduler`, which the scheduler does not count."""
    listed = (resource for item in written for resource in item.get("managedResources", ()))
    return [resource["name"] for resource in listed if resource.get("ignoredByScheduler")]


def _extender(found: Findings, path: Path, item: JsonObject) -> ExtenderSettings:
    if item.get("prioritizeVerb") and not item.get("weight"):
        found.mistake((*path, "weight"), "must be at least 1 when prioritizeVerb is set")
    tls = None
    if parse_url(item["urlPrefix"]).is_tls:
        tls = _tls(found, (*path, "tlsConfig"), item)
    else:
        for name in ("enableHTTPS", "tlsConfig"):
            if item.get(name):
                found.note((*path, name), "has no effect, because urlPrefix begins with http://")
    return ExtenderSettings(
        url=item["urlPrefix"].rstrip("/"),
        filter_verb=item.get("filterVerb", ""),
        prioritize_verb=item.get("prioritizeVerb", ""),
        preempt_verb=item.get("preemptVerb", ""),
        bind_verb=item.get("bindVerb", ""),
        weight=item.get("weight", 0),
        timeout_s=durations.parse_go(item.get("httpTimeout", "0s")) or ExtenderSettings.timeout_s,
        knows_nodes=item.get("nodeCacheCapable", False),
        ignorable=item.get("ignorable", False),
        resources=frozenset(resource["name"] for resource in item.get("managedResources", ())),
        tls=tls,
        server_name=item.get("tlsConfig", {}).get("serverName", ""),
    )


def _tls(found: Findings, path: Path, item: JsonObject) -> ssl.SSLContext | None:
    written = item.get("tlsConfig", {})
    before = len(found.mistakes)
    ca, certificate, key = (_pem(found, path, written, part) for part in ("ca", "cert", "key"))
    if len(found.mistakes) > before:
        return None
    if ca and written.get("insecure"):
        found.mistake((*path, "insecure"), "cannot be combined with a CA; remove one of the two")
    if bool(certificate) != bool(key):
        found.mistake(path, "a client certificate and its key must be set together")
        return None
    is_unchecked = not ca and (written.get("insecure") or item.get("enableHTTPS"))
    if is_unchecked and not written.get("insecure"):
        found.note((*path[:-1], "enableHTTPS"), "without tlsConfig.caFile any certificate is trusted")
    try:
        context = trusting_context() if is_unchecked else verifying_context(ca)
        if certificate:
            # OpenSSL loads a chain only from a file. This one is readable only by its owner and is deleted at once.
            with tempfile.NamedTemporaryFile("w", encoding="ascii", suffix=".pem") as file:
                file.write(f"{certificate}\n{key}\n")
                file.flush()
                context.load_cert_chain(file.name, password=lambda: "")
    except (OSError, ValueError) as error:
        found.mistake(path, f"expected PEM certificates and a matching key without a password: {error}")
        return None
    return context


def _pem(found: Findings, path: Path, written: JsonObject, part: str) -> str:
    """Return the PEM text of `ca`, `cert` or `key`. As upstream, inline data takes precedence over a file.

    In `written`, a file's name is replaced by its content.
    """
    file, data = written.pop(f"{part}File", ""), written.get(f"{part}Data", "")
    try:
        if data or not file:
            return base64.b64decode("".join(data.split()), validate=True).decode("ascii", "ignore")
        text = read_text(found.document.beside(file)).encode("ascii", "ignore")
    except OSError as error:
        found.mistake((*path, f"{part}File"), f"{file}: {error.strerror}")
    except ValueError as error:
        found.mistake((*path, f"{part}{'Data' if data else 'File'}"), "must be valid base64" if data else str(error))
    else:
        if not text.strip():
            found.mistake((*path, f"{part}File"), f"{file} is empty")
        written[f"{part}Data"] = base64.b64encode(text).decode()
        return text.decode()
    return ""
