"""Finds the images that a template's nodes have pulled by tag, and asks their registries what a tag means now.

A copy's nodes would not pull such an image again, so it is an input that may change. The registry is asked without
credentials. A tag that cannot be checked in that way keeps the template from being reused.
"""

import http.client
import json
import re
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import urlencode, urlsplit

from argosy._wire.loopback import is_loopback

if TYPE_CHECKING:
    from argosy.testing.clusters import Cluster

TIMEOUT_S: Final = 10.0
MAX_TOKEN_BYTES: Final = 1 << 20
_MANIFEST_TYPES: Final = (
    "application/vnd.docker.distribution.manifest.v2+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.oci.image.index.v1+json",
)


class PulledTag(NamedTuple):
    """An image name with a tag, and what a node got for it."""

    name: str
    digests: frozenset[str]
    is_direct: bool
    """Whether a new cluster would get it from the registry that this machine reaches under its name."""


def list_pulled(cluster: Cluster) -> Iterator[PulledTag]:
    """Yield the tags that each node of a running cluster has pulled. Raises CommandFailed."""
    from argosy.deploy.config.registry_hosts import DEFAULT_HOST_DIR, HOSTS_DIR
    from argosy.deploy.spec.cluster import require_config
    from argosy.deploy.spec.layout import Layout

    config = require_config(Layout(cluster.name))
    if not config.nodes and not config.node_groups:
        return
    own = {f"{host}:{config.local_registry_port}" for host in ("localhost", "127.0.0.1")}
    for node in json.loads(cluster.argosy("image list", "-o", "json"))["nodes"]:
        if pulled := select_pulled(node["images"]):
            script = f"[ ! -d {HOSTS_DIR} ] || ls {HOSTS_DIR}"
            listed = cluster.argosy("node exec", node["name"], "--", "sh", "-c", script).split()
            mirrored = {re.sub(r"_(\d+)_$", r":\1", each) for each in listed}
            for name, digests in pulled.items():
                is_indirect = DEFAULT_HOST_DIR in mirrored or name.partition("/")[0] in mirrored | own
                yield PulledTag(name, digests, not is_indirect)


def select_pulled(images: Sequence[Mapping[str, Any]]) -> dict[str, frozenset[str]]:
    """Return the digests of each pulled tag among a node's images, as `argosy image list -o json` has them."""
    found = {}
    for image in images:
        for name in image["names"]:
            # Only a pull puts REPOSITORY@DIGEST into `digests`. A load puts it into `loaded_digests`.
            prefix = f"{name.rpartition(':')[0]}@"
            if digests := [each.removeprefix(prefix) for each in image["digests"] if each.startswith(prefix)]:
                found[name] = frozenset(digests)
    return found


def resolve(name: str) -> str:
    """Return the digest that `REGISTRY/REPOSITORY:TAG` has now, or an empty string if the registry does not say."""
    from argosy.deploy.spec.layout import registry_endpoint

    registry, _, path = name.partition("/")
    repository, _, tag = path.rpartition(":")
    try:
        scheme = "http" if _is_local(f"//{registry}") else "https"
        url = f"{registry_endpoint(f'{scheme}://{registry}')}/v2/{repository}/manifests/{tag}"
        # Docker Hub does not count HEAD requests against its limit on pulls.
        request = urllib.request.Request(url, headers={"Accept": ", ".join(_MANIFEST_TYPES)}, method="HEAD")  # noqa: S310
        try:
            return _read_digest(request)
        except urllib.error.HTTPError as refusal:
            with refusal:
                token = _fetch_token(refusal.headers.get("WWW-Authenticate", ""))
        request.add_unredirected_header("Authorization", f"Bearer {token}")
        return _read_digest(request)
    except OSError, ValueError, http.client.HTTPException:
        return ""


def _read_digest(request: urllib.request.Request) -> str:
    with _open(request) as response:
        return response.headers.get("Docker-Content-Digest", "")


def _fetch_token(challenge: str) -> str:
    """Return the anonymous token that even public registries require. Raises OSError or ValueError."""
    fields = dict(re.findall(r'(\w+)="([^"]*)"', challenge))
    realm = fields.pop("realm", "")
    if not realm.startswith(("https://", "http://")):
        raise ValueError("the registry offers no token")
    query = urlencode({key: fields[key] for key in ("service", "scope") if key in fields})
    with _open(urllib.request.Request(f"{realm}{'&' if '?' in realm else '?'}{query}")) as response:  # noqa: S310
        body = json.loads(response.read(MAX_TOKEN_BYTES))
    return str(body.get("token") or body.get("access_token")) if isinstance(body, dict) else ""


def _open(request: urllib.request.Request) -> http.client.HTTPResponse:
    proxies = urllib.request.ProxyHandler({} if _is_local(request.full_url) else None)
    response: http.client.HTTPResponse = urllib.request.build_opener(proxies).open(request, timeout=TIMEOUT_S)
    return response


def _is_local(url: str) -> bool:
    return is_loopback(urlsplit(url).hostname or "")
