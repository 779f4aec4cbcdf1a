"""Converts k3s' `registries.yaml` format into containerd's configuration.

Mirrors and TLS settings become a `hosts.toml` per registry, and credentials go into containerd's own configuration.
Both are saved in one root-only file, from which nodes are configured at boot.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

from argosy.config_file.documents import Document, Path
from argosy.config_file.schema import Boolean, Field, Findings, Many, Record, Table, Text, check
from argosy.deploy.config.registry_hosts import CERTS, DEFAULT_FOLDER, DOCKER, endpoint, host_name, settings
from argosy.deploy.config.registry_hosts import host as host_lines

WHOLE_NAME: Final = re.compile(r"\^?(\(\.[*+]\)|\.[*+])\$?")
"""Matches the rewrite patterns that capture the whole image name, which can be implemented as a path prefix."""


_URL: Final = Text(check=endpoint, example="URL")
MIRROR: Final = Record(
    (
        Field("endpoint", Many(_URL), "Tried in order, before the registry itself."),
        Field("rewrite", Table(Text()), "Path prefixes only: `^(.*)$: proxy/$1`."),
    )
)
AUTH: Final = Record(
    (
        Field("username", Text(), ""),
        Field("password", Text(), ""),
        Field("auth", Text(), "Base64 of `USERNAME:PASSWORD`."),
        Field("identity_token", Text(), "Exchanged for an access token."),
        Field("token", Text(), "Alias of `identity_token`."),
    )
)
TLS: Final = Record(
    (
        Field("ca_file", Text(example="file"), "CA certificate."),
        Field("cert_file", Text(example="file"), "Client certificate."),
        Field("key_file", Text(example="file"), "Client key."),
        Field("insecure_skip_verify", Boolean(), "Accept any certificate.", "false"),
    )
)
CONFIG: Final = Record((Field("auth", AUTH, ""), Field("tls", TLS, "")))
REGISTRIES: Final = Record(
    (
        Field("mirrors", Table(MIRROR, host_name), "Mirrors by registry; `*` matches all others."),
        Field("configs", Table(CONFIG, host_name), "Settings by endpoint host."),
    )
)


def read(document: Document) -> dict[str, Any]:
    """Validate a registries.yaml and return its data. Raises Mistake if it is invalid."""
    found = Findings(document)
    data = check(found, REGISTRIES, document.data) or {}
    found.close()
    return dict(data)


def files(document: Document, data: Mapping[str, Any], at: Path = ()) -> dict[str, Any]:
    """Convert registry settings to containerd's format: `files` by path on the node, and `auth` by registry host.
    Raises Mistake for a setting that containerd does not support.
    """
    found = Findings(document)
    result: dict[str, str] = {}
    mirrors, configs = data.get("mirrors", {}), data.get("configs", {})
    tls = {
        host: _tls(found, (*at, "configs", host, "tls"), host, config.get("tls", {}), result)
        for host, config in configs.items()
    }
    for host in dict.fromkeys((*mirrors, *(host for host in configs if tls[host]))):
        mirror = mirrors.get(host) or ({} if host == "*" else mirrors.get("*", {}))
        prefix = _rewrite(found, (*at, "mirrors", host, "rewrite"), mirror.get("rewrite", {}))
        lines = settings(tls, host)
        for url in mirror.get("endpoint", ()):
            lines += host_lines(endpoint(url), prefix, tls)
        if lines:
            result[f"{CERTS}/{DEFAULT_FOLDER if host == '*' else host}/hosts.toml"] = "".join(lines)
    found.close()
    auth = {host: _auth(config["auth"]) for host, config in configs.items() if config.get("auth")}
    if DOCKER[0] in auth:
        auth.setdefault(DOCKER[1], auth[DOCKER[0]])
    return {"files": result, "auth": auth}


def _tls(found: Findings, path: Path, host: str, given: Mapping[str, Any], result: dict[str, str]) -> dict[str, Any]:
    """Return a host's TLS settings for `hosts.toml`, and add the files that they name to `result`."""

    def copied(key: str) -> str:
        try:
            with open(found.document.beside(given[key]), encoding="ascii") as file:
                text = file.read()
        except (OSError, UnicodeDecodeError) as error:
            found.mistake((*path, key), f"{given[key]}: {getattr(error, 'strerror', None) or 'is not in PEM'}")
            return ""
        folder = DEFAULT_FOLDER if host == "*" else host
        target = f"{CERTS}/{folder}/{key.removesuffix('_file')}.pem"
        result[target] = text
        return target

    lines: dict[str, Any] = {}
    if given.get("insecure_skip_verify"):
        lines["skip_verify"] = True
    if given.get("ca_file"):
        lines["ca"] = copied("ca_file")
    if bool(given.get("cert_file")) != bool(given.get("key_file")):
        found.mistake(path, "cert_file and key_file must be set together")
    elif given.get("cert_file"):
        lines["client"] = [[copied("cert_file"), copied("key_file")]]
    return lines


def _rewrite(found: Findings, path: Path, rules: Mapping[str, str]) -> str:
    """Return the path prefix for a rewrite rule. containerd supports no other kind of rewrite."""
    if not rules:
        return ""
    pattern, target = next(iter(rules.items()))
    prefix = re.fullmatch(r"([A-Za-z0-9._/-]+)/\$[{]?[01][}]?", target)
    if len(rules) > 1 or not WHOLE_NAME.fullmatch(pattern) or prefix is None:
        found.mistake(
            path, "containerd supports only rewrites that add a path prefix to every name (^(.*)$: proxy/$1)"
        )
        return ""
    return prefix[1].strip("/")


def _auth(given: Mapping[str, str]) -> dict[str, str]:
    """Convert credentials to the format of containerd's configuration."""
    token = given.get("identity_token") or given.get("token")
    known = {key: given[key] for key in ("username", "password", "auth") if given.get(key)}
    return {**known, **({"identitytoken": token} if token else {})}
