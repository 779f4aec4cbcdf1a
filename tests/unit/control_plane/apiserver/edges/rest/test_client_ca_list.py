"""The API server names its client CAs in the TLS handshake."""

import contextlib
import ssl
from pathlib import Path

import pytest

from argosy._base.host import real_host
from argosy._wire import pki
from argosy._wire.server_tls import optional_client_auth_context
from argosy.control_plane.apiserver.edges.rest import client_ca_list

CLIENT_CA = "the-ca-of-clients"


@pytest.fixture
def context(tmp_path: Path) -> ssl.SSLContext:
    pki.CertificateAuthority.create("the-ca-of-servers", real_host()).issue("api", server=True).write(
        str(tmp_path / "api")
    )
    (tmp_path / "ca.crt").write_bytes(pki.CertificateAuthority.create(CLIENT_CA, real_host()).certificate)
    return optional_client_auth_context(
        str(tmp_path / "api.crt"), str(tmp_path / "api.key"), str(tmp_path / "ca.crt")
    )


def server_hello(context: ssl.SSLContext) -> bytes:
    """Return the server's first messages in TLS 1.2, which sends them unencrypted."""
    client = ssl.create_default_context()
    client.maximum_version = ssl.TLSVersion.TLSv1_2
    hello, response = ssl.MemoryBIO(), ssl.MemoryBIO()
    for side in (client.wrap_bio(ssl.MemoryBIO(), hello, False, "api"), context.wrap_bio(hello, response, True)):
        with contextlib.suppress(ssl.SSLWantReadError):
            side.do_handshake()
    return response.read()


def test_the_certificate_request_names_the_client_ca(context: ssl.SSLContext, tmp_path: Path) -> None:
    assert CLIENT_CA.encode() not in server_hello(context)
    client_ca_list.advertise_client_cas(context, str(tmp_path / "ca.crt"))
    assert CLIENT_CA.encode() in server_hello(context)


@pytest.mark.parametrize("offset", [0, 8], ids=["not a pointer", "a pointer to something else"])
def test_unexpected_ssl_context_layout_logs_a_warning_without_crashing(
    offset: int,
    context: ssl.SSLContext,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    monkeypatch.setattr(client_ca_list, "_SSL_CTX_OFFSET", offset)  # These offsets hold the refcount and the type.
    client_ca_list.advertise_client_cas(context, str(tmp_path / "ca.crt"))
    assert "client CAs" in caplog.text
    assert CLIENT_CA.encode() not in server_hello(context)
