"""How containerd is told where images come from: a `hosts.toml` for each registry, and passwords.

`argosy up` keeps it in one file of the cluster's state, from which nodes are given theirs when they boot.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import urlsplit

from argosy.deploy.config import toml
from argosy.deploy.linux.files import write_private
from argosy.deploy.spec.layout import Layout

CERTS: Final = "/etc/containerd/certs.d"
"""The folder of those files on a node."""
DEFAULT_FOLDER: Final = "_default"
"""There, for registries that have none."""
DOCKER: Final = ("docker.io", "registry-1.docker.io")
"""Docker's registry by its name in images, and by that of its server."""


def endpoint(text: str) -> str:
    """A mirror's URL; without a scheme it is https, or http on loopback."""
    url = (
        text if "://" in text else f"{'http' if text.startswith(('localhost', '127.', '[::1')) else 'https'}://{text}"
    )
    parts = urlsplit(url)
    try:
        is_fine = parts.scheme in ("http", "https") and bool(parts.hostname) and (parts.port or 1) > 0
    except ValueError:
        is_fine = False
    if not is_fine or parts.query or parts.fragment or parts.username or re.search(r"[\s\"\\]", url):
        raise ValueError(f"{text!r}: a URL such as https://mirror.example:5000 is wanted")
    return url.rstrip("/")


def host_name(text: str) -> str:
    """A registry as images name it; `*`: all others."""
    if text != "*" and not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9.-]*(:\d{1,5})?|\[[0-9a-fA-F:]+\](:\d{1,5})?", text):
        raise ValueError(f"{text!r}: a registry's name is wanted, such as docker.io or registry.example:5000")
    return text


def save(layout: Layout, given: Mapping[str, Any]) -> None:
    """What `files` gives. It holds passwords: nobody but root reads it."""
    write_private(_file(layout), json.dumps(given, indent=1, sort_keys=True))


def load(layout: Layout) -> dict[str, Any]:
    """What `save` wrote. Raises OSError, ValueError."""
    try:
        with open(_file(layout), encoding="utf-8") as file:
            found: dict[str, Any] = json.load(file)
        return found
    except FileNotFoundError:
        return {"files": {}, "auth": {}}


def _file(layout: Layout) -> str:
    return f"{layout.state}/registries.json"


def hosts(url: str) -> str:
    """`hosts.toml` of a registry that is only to be had at `url`. A path there is that of the registry's API."""
    url = endpoint(url)
    parts = urlsplit(url)
    if parts.path and "/v2" not in parts.path:
        url = f"{parts.scheme}://{parts.netloc}/v2{parts.path}"
    base = f"{parts.scheme}://{parts.netloc}"
    return f"server = {toml.text(base)}\n" + "".join(host(url, "", {}))


def host(url: str, prefix: str, tls: Mapping[str, dict[str, Any]]) -> list[str]:
    parts = urlsplit(url)
    path = parts.path.rstrip("/")
    if prefix:
        path = f"{path or '/v2'}/{prefix}"
    overrides = path not in ("", "/v2")
    where = f"{parts.scheme}://{parts.netloc}{path if overrides else ''}"
    lines = [f"\n[host.{toml.text(where)}]\n", '  capabilities = ["pull", "resolve"]\n']
    if overrides:
        lines.append("  override_path = true\n")
    return lines + [f"  {line}" for line in settings(tls, parts.netloc)]


def settings(tls: Mapping[str, dict[str, Any]], name: str) -> list[str]:
    found = tls.get(name) or (tls.get(DOCKER[0]) if name == DOCKER[1] else None) or {}
    return [toml.dumps({key: value}) for key, value in found.items()]
