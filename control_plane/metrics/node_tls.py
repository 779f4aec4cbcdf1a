"""TLS towards nodes, whose certificates name their address or say which node they are.

Where a machine's address is proof of nothing, as it is also the API server's, say, its node's certificate names none
(`argosy.control_plane.controllers.access.certificates`). The cluster's authority lets only nodes be called so.
"""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from typing import Any

from argosy.ip_families import canonical
from argosy.objects.certificate_requests import NODE_PREFIX
from argosy.wire.renewed_tls import RenewedContext


class _Session(ssl.SSLObject):
    def do_handshake(self) -> None:
        super().do_handshake()
        shown: Mapping[str, Any] = self.getpeercert() or {}
        subject = {value for part in shown.get("subject", ()) for _, value in part}
        names = {canonical(value) for _, value in shown.get("subjectAltName", ())}
        if self.server_hostname not in names and not any(str(name).startswith(NODE_PREFIX) for name in subject):
            raise ssl.SSLError(f"the certificate is no node's, and not valid for {self.server_hostname}")


def context(ca: str, certificate: str, key: str) -> ssl.SSLContext:
    """By PEM files; without a certificate we show none. Raises OSError, ssl.SSLError among them."""
    made = RenewedContext(ssl.PROTOCOL_TLS_CLIENT)
    made.check_hostname = False
    made.sslobject_class = _Session
    made.load_verify_locations(ca)
    if certificate:
        made.show(certificate, key)
    return made
