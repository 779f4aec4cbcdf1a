"""Which credentials are for an image; pure (upstream pkg/credentialprovider/keyring.go)."""

from __future__ import annotations

import base64
import binascii
import fnmatch
import hashlib
import json
import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import Enum
from typing import Protocol

from argosy.node_agent.runtime.interface import Auth
from argosy.objects import meta
from argosy.objects.types import JsonObject

DEFAULT_REGISTRY = "docker.io"
DEFAULT_KEYS = ("index.docker.io", "registry-1.docker.io", DEFAULT_REGISTRY)
"""What secrets call it; the first is Docker's own way."""


class Holder(Enum):
    """Whose a credential is, and so what is pulled with it."""

    SECRET = "secret"  # noqa: S105  # a kind of object
    ACCOUNT = "service account"
    NODE = "node"


@dataclass(frozen=True)
class Credential:
    auth: Auth
    uid: str = ""
    """Of the Secret or service account that it is from."""
    namespace: str = ""
    name: str = ""
    holder: Holder = Holder.SECRET

    @property
    def digest(self) -> str:
        """Tells credentials apart without saying them."""
        parts = (self.auth.username, self.auth.password, self.auth.identity_token)
        return hashlib.sha256(json.dumps(parts).encode()).hexdigest()


class Keyring(Protocol):
    """Credentials that are no pod's pull secrets."""

    async def find(self, pod: JsonObject, reference: str) -> list[Credential]:
        """Those for an image, best first."""

    def forget(self, pod_uid: str) -> None: ...


def repository(reference: str) -> str:
    """An image's whole name without tag and digest: `docker.io/library/busybox`."""
    name = reference.partition("@")[0]
    folder, slash, last = name.rpartition("/")
    name = folder + slash + last.partition(":")[0]
    first, slash, rest = name.partition("/")
    if not slash or not ("." in first or ":" in first or first == "localhost"):
        first, rest = DEFAULT_REGISTRY, name
    if first in DEFAULT_KEYS:
        return f"{DEFAULT_REGISTRY}/{rest if '/' in rest else f'library/{rest}'}"
    return f"{first}/{rest}"


def entries(secret: JsonObject) -> list[tuple[str, Credential]]:
    """(place, credential) of a dockerconfigjson or dockercfg secret; a place is a host, perhaps with a path.

    Raises ValueError.
    """
    data = secret.get("data") or {}
    if ".dockerconfigjson" in data:
        listed = json.loads(base64.b64decode(data[".dockerconfigjson"])).get("auths") or {}
    elif ".dockercfg" in data:
        listed = json.loads(base64.b64decode(data[".dockercfg"]))
    else:
        return []
    return logins(listed, Credential(Auth(), meta.uid(secret), meta.namespace(secret), meta.name(secret)))


def logins(auths: JsonObject, whose: Credential) -> list[tuple[str, Credential]]:
    """The same of Docker's table of logins by server. Raises ValueError."""
    return [(place_of(server), replace(whose, auth=_auth(server, entry))) for server, entry in auths.items()]


def place_of(server: str) -> str:
    """`https://registry/v2/` is `registry`."""
    host, slash, path = re.sub(r"^https?://", "", server).partition("/")
    path = re.sub(r"^v[12]/", "", path)
    return f"{host}{slash}{path}" if path else host


def _auth(server: str, entry: JsonObject) -> Auth:
    """Raises ValueError."""
    user, password = str(entry.get("username", "")), str(entry.get("password", ""))
    if entry.get("auth"):
        try:
            # Some tools write it without padding, and more of that than is needed does no harm.
            user, colon, password = base64.b64decode(f"{entry['auth']}==").decode().partition(":")
        except (binascii.Error, UnicodeDecodeError) as error:
            raise ValueError(f"auth of {server}: {error}") from None
        if not colon:
            raise ValueError(f"auth of {server} must be formatted as base64(username:password)")
    # No server, as upstream: containerd would hold it against the mirror's host, and refuse one with a port.
    return Auth(user, password, "", str(entry.get("identitytoken", "")))


def find(listed: Iterable[tuple[str, Credential]], reference: str) -> list[Credential]:
    """Those for an image, the longest paths first; for Docker's registry also what stands under its old names."""
    image, known = repository(reference), list(listed)
    found = [(place, credential) for place, credential in known if matches(place, image)]
    if not found and image.startswith(f"{DEFAULT_REGISTRY}/"):
        found = [(place, credential) for place, credential in known if place in DEFAULT_KEYS]
    return [credential for _, credential in sorted(found, key=lambda pair: pair[0], reverse=True)]


def matches(place: str, image: str) -> bool:
    """Each part of the host may be a glob, and stands for one part: `*.example.com` is no `a.b.example.com`."""
    (host, port, path), (wanted_host, wanted_port, wanted_path) = _split(place), _split(image)
    parts, wanted = host.split("."), wanted_host.split(".")
    if port != wanted_port or len(parts) != len(wanted) or not wanted_path.startswith(path):
        return False
    return all(
        fnmatch.fnmatchcase(part, pattern.replace("[^", "[!")) for pattern, part in zip(parts, wanted, strict=True)
    )


def _split(place: str) -> tuple[str, str, str]:
    """(host, port, path)"""
    address, slash, path = place.partition("/")
    host, colon, port = address.rpartition(":")
    return (host, port, slash + path) if colon and port.isdecimal() else (address, "", slash + path)
