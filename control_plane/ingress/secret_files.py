"""Files that nginx needs of Secrets: certificates, authorities and passwords. Pure: nginx_process.py writes them."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from typing import Final, NamedTuple

from argosy.objects.types import JsonObject

SECRETS: Final = "type!=helm.sh/release.v1,type!=kubernetes.io/service-account-token"
"""Any may have certificates or passwords, but for these, of which there are many and large ones."""
CERTIFICATE: Final = "certificate"
"""`tls.crt` and `tls.key`, of a Secret of any type."""
AUTHORITY: Final = "authority"
"""`ca.crt`: whose certificates are trusted."""
PASSWORDS: Final = "passwords"
"""`auth`: a file as htpasswd writes it."""
PASSWORD_MAP: Final = "password-map"  # noqa: S105  # a kind of file
"""Each key a user, its value the hashed password."""
READ_BY_WORKERS: Final = (PASSWORDS, PASSWORD_MAP)
"""nginx opens these for each request, when it is not root any more."""


class SecretFile(NamedTuple):
    kind: str
    namespace: str
    secret: str


def content(want: SecretFile, secret: JsonObject | None) -> bytes:
    """Empty: the Secret is missing or does not have it."""
    data: Mapping[str, str] = (secret or {}).get("data") or {}
    try:
        if want.kind == CERTIFICATE:
            return b"\n".join(_decoded(data, name) for name in ("tls.crt", "tls.key"))
        if want.kind == AUTHORITY:
            return _decoded(data, "ca.crt")
        if want.kind == PASSWORDS:
            return _decoded(data, "auth")
        return b"".join(name.encode() + b":" + _decoded(data, name).strip() + b"\n" for name in sorted(data))
    except (KeyError, ValueError):
        return b""


def _decoded(data: Mapping[str, str], name: str) -> bytes:
    return base64.b64decode(str(data[name]), validate=True)
