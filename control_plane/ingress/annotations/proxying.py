"""Parses the annotations for how nginx proxies to a route's pods: protocol, timeouts, sizes and buffers.

The defaults match ingress-nginx and are set once in nginx_config.HEAD. This module emits only a route's overrides.
"""

from __future__ import annotations

import hashlib
import re
import ssl
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.ingress.annotations.reader import BUFFER, SIZE, Reader
from argosy.control_plane.ingress.nginx_text import TemplateError, fill
from argosy.control_plane.ingress.secret_files import AUTHORITY, CERTIFICATE

SCHEMES: Final = {
    "HTTP": "http", "HTTPS": "https", "AUTO_HTTP": "$scheme", "GRPC": "grpc", "GRPCS": "grpcs",
}  # fmt: skip
NEXT: Final = (
    "error", "timeout", "invalid_header", "http_500", "http_502", "http_503", "http_504", "http_403", "http_404",
    "http_429", "non_idempotent", "off",
)  # fmt: skip
BUFFERS, BUFFER_SIZE = 4, "4k"
LEAST_BUFFERS: Final = 3
"""With fewer buffers, nginx cannot send one while it reads into the next."""
_UNITS: Final = {"k": 1 << 10, "m": 1 << 20, "g": 1 << 30}
_KEY: Final = re.compile(r"[\w${}.:/-]+", re.ASCII)
_HASHED: Final = re.compile(r"host|uri|args|request_uri|(binary_)?remote_addr|(http|cookie|arg)_\w+", re.ASCII)
"""Matches the request variables that `upstream-hash-by` may use."""
_WORD: Final = r"[\w.~/:-]+"
_PAIR: Final = re.compile(rf"off|(?!~)(?!off\s){_WORD}\s+(?!~){_WORD}", re.ASCII)
_PLACE: Final = re.compile(r"(?!~)[\w.~/:,?&=-]+", re.ASCII)
_CIPHERS: Final = re.compile(r"[A-Za-z0-9+:_!@=.-]+")
_NAME: Final = re.compile(r"[A-Za-z0-9._-]+")
_PROTOCOLS: Final = re.compile(r"TLSv1\.[23](\s+TLSv1\.[23])*")


@dataclass(frozen=True)
class Proxying:
    scheme: str = "http"
    lines: tuple[str, ...] = ()
    """The nginx directives for the route."""
    names_service: bool = False
    """Whether the pods' certificates are verified against their Service's name."""
    hashed: str = ""
    """The hash key. Requests with the same key go to the same pod."""

    @property
    def pool(self) -> str:
        """A key that is equal for routes that may share upstream connections.

        nginx reuses any open connection, regardless of its protocol or how its certificate was verified.
        """
        if self.scheme == "http" and not self.hashed:
            return ""
        made = [line for line in self.lines if "_ssl_" in line]
        return hashlib.sha256(f"{self.scheme} {made} {self.names_service} {self.hashed}".encode()).hexdigest()[:16]

    @property
    def module(self) -> str:
        """The nginx module that does the proxying, which is also the prefix of its directives."""
        return "grpc" if self.scheme.startswith("grpc") else "proxy"


def read(reader: Reader) -> Proxying:
    protocol = reader.text("backend-protocol", "HTTP").upper()
    if protocol not in SCHEMES:
        reader.refuse("backend-protocol", f"{protocol!r} is not supported, only {', '.join(SCHEMES)}")
        return Proxying()
    scheme = SCHEMES[protocol]
    module = Proxying(scheme).module
    lines = [*_limits(reader, module), *_bodies(reader)]
    if module == "proxy":
        lines += [*_buffers(reader), *_answers(reader)]
    tls, names_service = _tls(reader, module) if scheme != "http" and scheme != "grpc" else ([], False)
    return Proxying(scheme, (*lines, *tls), names_service, _hashed(reader))


def _hashed(reader: Reader) -> str:
    text = reader.matching("upstream-hash-by", "", _KEY, "hash key of text and nginx variables")
    known = {name: f"${{{name}}}" for name in re.findall(r"\w+", text, re.ASCII) if _HASHED.fullmatch(name)}
    try:
        return fill(text, known)
    except TemplateError as error:
        reader.refuse("upstream-hash-by", f"{error}: only request variables are allowed")
        return ""


def _limits(reader: Reader, module: str) -> Iterator[str]:
    for name, default in (("connect", 5), ("send", 60), ("read", 60)):
        seconds = reader.number(f"proxy-{name}-timeout", default, least=1)
        if seconds != default:
            yield f"{module}_{name}_timeout {seconds}s"
    if text := reader.text("proxy-next-upstream"):
        if wrong := sorted(set(text.split()) - set(NEXT)):
            reader.complain("proxy-next-upstream", f"{wrong[0]!r} is not one of {', '.join(NEXT)}")
        else:
            yield f"{module}_next_upstream {' '.join(dict.fromkeys(text.split()))}"
    if seconds := reader.number("proxy-next-upstream-timeout", 0):
        yield f"{module}_next_upstream_timeout {seconds}s"
    if (tries := reader.number("proxy-next-upstream-tries", 3)) != 3:
        yield f"{module}_next_upstream_tries {tries}"


def _bodies(reader: Reader) -> Iterator[str]:
    if (size := reader.matching("proxy-body-size", "1m", SIZE, "size")) != "1m":
        yield f"client_max_body_size {size}"
    if size := reader.matching("client-body-buffer-size", "", BUFFER, "buffer size"):
        yield f"client_body_buffer_size {size}"
    if reader.choice("proxy-request-buffering", "on", ("on", "off")) == "off":
        yield "proxy_request_buffering off"


def _buffers(reader: Reader) -> Iterator[str]:
    """Yield the buffer directives. Report and skip inconsistent sizes, which nginx would reject."""
    if reader.choice("proxy-buffering", "off", ("on", "off")) == "on":
        yield "proxy_buffering on"
    size = reader.matching("proxy-buffer-size", BUFFER_SIZE, BUFFER, "buffer size")
    if _bytes(size) < 1 << 10:
        reader.complain("proxy-buffer-size", f"{size!r} is less than 1k")
        size = BUFFER_SIZE
    count = reader.number("proxy-buffers-number", BUFFERS, least=LEAST_BUFFERS, most=64)
    if (size, count) != (BUFFER_SIZE, BUFFERS):
        yield f"proxy_buffer_size {size}"
        yield f"proxy_buffers {count} {size}"
    if busy := reader.matching("proxy-busy-buffers-size", "", BUFFER, "buffer size"):
        if _bytes(size) <= _bytes(busy) <= _bytes(size) * (count - 1):
            yield f"proxy_busy_buffers_size {busy}"
        else:
            reader.complain(
                "proxy-busy-buffers-size",
                f"{busy!r} must be between the size of one buffer and that of all buffers but one",
            )
    if most := reader.matching("proxy-max-temp-file-size", "", SIZE, "size"):
        if _bytes(most) == 0 or _bytes(most) >= 2 * _bytes(size):
            yield f"proxy_max_temp_file_size {most}"
        else:
            reader.complain("proxy-max-temp-file-size", f"{most!r} is less than two buffers")


def _answers(reader: Reader) -> Iterator[str]:
    if (version := reader.choice("proxy-http-version", "1.1", ("1.0", "1.1"))) != "1.1":
        yield f"proxy_http_version {version}"
    for name in ("cookie-domain", "cookie-path"):
        if pair := reader.matching(
            f"proxy-{name}", "", _PAIR, "value: use `off`, or the text to replace followed by its replacement"
        ):
            yield f"proxy_{name.replace('-', '_')} {' '.join(pair.split())}"
    origin = reader.matching("proxy-redirect-from", "off", _PLACE, "address")
    target = reader.matching("proxy-redirect-to", "off", _PLACE, "address")
    if origin not in ("off", "default") and target != "off":
        yield f"proxy_redirect {origin} {target}"
    elif origin == "default":
        reader.complain("proxy-redirect-from", "'default' is not supported and will be ignored")


def _tls(reader: Reader, module: str) -> tuple[list[str], bool]:
    """Return the backend TLS directives, and whether certificates are verified against the Service's name."""
    lines: list[str] = []
    verify = reader.choice("proxy-ssl-verify", "off", ("on", "off")) == "on"
    if reader.text("proxy-ssl-secret"):
        if verify:
            lines.append(f"ssl_trusted_certificate {reader.file('proxy-ssl-secret', AUTHORITY)}")
        if pair := reader.optional_file("proxy-ssl-secret", CERTIFICATE):
            lines += [f"ssl_certificate {pair}", f"ssl_certificate_key {pair}"]
    elif verify:
        reader.refuse("proxy-ssl-verify", "requires a proxy-ssl-secret with a ca.crt to verify certificates")
    name = reader.matching("proxy-ssl-name", "", _NAME, "name")
    if verify:
        lines += ["ssl_verify on", f"ssl_verify_depth {reader.number('proxy-ssl-verify-depth', 1, most=100)}"]
    if name:
        lines.append(f"ssl_name {name}")
    if reader.choice("proxy-ssl-server-name", "off", ("on", "off")) == "on":
        lines.append("ssl_server_name on")
    if ciphers := reader.matching("proxy-ssl-ciphers", "", _CIPHERS, "list of ciphers"):
        try:
            # nginx rejects its whole configuration if OpenSSL finds no cipher in the list.
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers(ciphers)
        except ssl.SSLError:
            reader.complain("proxy-ssl-ciphers", f"{ciphers!r} selects no cipher that OpenSSL knows")
        else:
            lines.append(f"ssl_ciphers {ciphers}")
    if protocols := reader.matching("proxy-ssl-protocols", "", _PROTOCOLS, "list of TLSv1.2 and TLSv1.3"):
        lines.append(f"ssl_protocols {' '.join(protocols.split())}")
    return [f"{module}_{line}" for line in lines], verify and not name


def _bytes(size: str) -> int:
    unit = _UNITS.get(size[-1].lower(), 1)
    return int(size if unit == 1 else size[:-1]) * unit
