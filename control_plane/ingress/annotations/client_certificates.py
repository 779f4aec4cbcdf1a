"""Implements client certificate authentication (`auth-tls-*`), which as in ingress-nginx covers a whole host."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.ingress.annotations.reader import Reader
from argosy.control_plane.ingress.nginx_text import quote
from argosy.control_plane.ingress.path_expressions import is_valid
from argosy.control_plane.ingress.secret_files import AUTHORITY

_PAGE: Final = re.compile(r"https?://[\w.-]+(:[0-9]{1,5})?(/[\w.-]+)*/?|(/[\w.-]+)+/?", re.ASCII)


@dataclass(frozen=True)
class ClientCertificates:
    lines: tuple[str, ...]
    """The nginx directives for the host's server block."""
    subject: str = ""
    """A regular expression that the certificate's subject must match."""
    passed: bool = False
    """Whether the certificate is passed on to the pods."""


def read(reader: Reader) -> ClientCertificates | None:
    """Parse the `auth-tls-*` annotations. If one is rejected, the whole host responds with 503."""
    verify = reader.choice("auth-tls-verify-client", "on", ("on", "off", "optional", "optional_no_ca"))
    if not reader.text("auth-tls-secret") or verify == "off":
        return None
    lines = [
        f"ssl_client_certificate {reader.file('auth-tls-secret', AUTHORITY)}",
        f"ssl_verify_client {verify}",
        f"ssl_verify_depth {reader.number('auth-tls-verify-depth', 1, least=1, most=100)}",
    ]
    page = reader.text("auth-tls-error-page")
    if page and not _PAGE.fullmatch(page):
        reader.complain("auth-tls-error-page", f"{page!r} is neither a URL nor a path")
    elif page:
        lines.append(f"error_page 495 496 = {page}")
    subject = reader.text("auth-tls-match-cn")
    if subject and not (subject.startswith("CN=") and is_valid(subject)):
        reader.refuse("auth-tls-match-cn", f"{subject!r} is not a regular expression that begins with CN=")
    return ClientCertificates(tuple(lines), subject, reader.flag("auth-tls-pass-certificate-to-upstream"))


def check(subject: str) -> str:
    """Return the directive that responds with 403 if the certificate's subject does not match."""
    return f"if ($ssl_client_s_dn !~ {quote(subject)}) {{ return 403; }}"
