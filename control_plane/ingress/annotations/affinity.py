"""Implements cookie-based session affinity: the `affinity` and `session-cookie-*` annotations.

The cookie holds an opaque hash that identifies the pod. A client without a cookie, or whose pod is gone, gets a
random pod. In either `affinity-mode`, a session therefore moves only when its pod goes away, not when pods are added.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.ingress.annotations.reader import AnnotationReader
from argosy.control_plane.ingress.nginx_text import quote

BACKUP_POD_COUNT: Final = 2
"""The number of backup pods for a session. Together with its own pod, they match nginx's number of tries."""
_NAME: Final = re.compile(r"[A-Za-z0-9_.~-]{1,64}")
_PATH: Final = re.compile(r"/[\w.~/:-]*", re.ASCII)
_DOMAIN: Final = re.compile(r"[A-Za-z0-9.-]+")
_SECONDS: Final = re.compile(r"0|-?[1-9][0-9]{0,9}")


@dataclass(frozen=True)
class AffinityCookie:
    """The settings of the cookie that keeps a client's requests on the same pod (session affinity)."""

    name: str = "INGRESSCOOKIE"
    path: str = ""
    """The cookie's path. If empty, it is derived from the route's path."""
    attributes: str = ""
    secure: bool = False
    """Whether the cookie is always marked Secure, rather than only over HTTPS."""


@dataclass(frozen=True)
class SessionAffinity:
    """The affinity settings of a route. Routes with the same pods and cookie share one set of nginx blocks."""

    cookie: AffinityCookie
    path: str
    addresses: tuple[str, ...]
    upstream: str

    @property
    def key(self) -> str:
        """A hash of these settings, used in the names of their nginx upstreams and variables."""
        return _digest(repr(self))


def parse_affinity(reader: AnnotationReader) -> AffinityCookie | None:
    """Parse an Ingress's cookie affinity annotations, or return None if affinity is off or of an unsupported type."""
    kind = reader.get_str("affinity")
    if not kind:
        return None
    if kind != "cookie":
        reader.reject("affinity", f"{kind!r} is not supported, only cookie")
        return None
    reader.get_enum("affinity-mode", "balanced", ("balanced", "persistent"))
    attributes = ""
    age = reader.get_matching("session-cookie-max-age", "", _SECONDS, "number of seconds")
    # nginx cannot compute a future date for Expires, and browsers prefer Max-Age anyway.
    age = age or reader.get_matching("session-cookie-expires", "", _SECONDS, "number of seconds")
    if age:
        attributes += f"; Max-Age={age}"
    if domain := reader.get_matching("session-cookie-domain", "", _DOMAIN, "domain"):
        attributes += f"; Domain={domain}"
    if same := reader.get_enum("session-cookie-samesite", "", ("None", "Lax", "Strict")):
        attributes += f"; SameSite={same}"
    if reader.get_bool("session-cookie-change-on-failure"):
        reader.warn("session-cookie-change-on-failure", "not supported: the cookie changes only when its pod is gone")
    return AffinityCookie(
        reader.get_matching("session-cookie-name", AffinityCookie.name, _NAME, "cookie name"),
        reader.get_matching("session-cookie-path", "", _PATH, "path"),
        attributes,
        reader.get_bool("session-cookie-secure"),
    )


def default_cookie_path(path: str) -> str:
    """Return the Path attribute of the session affinity cookie for an Ingress path.

    This is normally `path` itself. If `path` has a character that a cookie path cannot hold, it is cut after the last
    "/" before that character.
    """
    found = _PATH.match(path)
    whole = found is not None and found[0] == path
    return path if whole else (found[0] if found else "/").rpartition("/")[0] + "/"


def render_affinity_blocks(sessions: SessionAffinity, keepalive_connections: int) -> Iterator[str]:
    """Yield the nginx upstreams and maps that implement cookie-based session affinity for one route.

    They define `$pod_KEY`, the pod that serves the request, and `$cookie_KEY`, the cookie to set. KEY is
    `sessions.key`.
    """
    key, cookie = sessions.key, sessions.cookie
    pods = {_digest(f"{sessions.upstream} {address}"): address for address in sessions.addresses}
    for number, (pod, address) in enumerate(pods.items()):
        yield f"  upstream {key}_{pod} {{"
        yield f"    server {address} max_fails=0;"
        yield from (f"    server {other} backup;" for other in _others(sessions.addresses, number))
        yield f"    keepalive {keepalive_connections};"
        yield "  }"
    name = re.escape(cookie.name)
    yield f"  map $http_cookie $asked_{key} {{"
    yield f'    default ""; {quote(f"~(?:^|; ?){name}=([0-9a-f]{{16}})(?:;|$)")} $1;'
    yield "  }"
    yield f'  split_clients "$request_id" $new_{key} {{'
    share = f"{10000 // len(pods) / 100:.2f}%"
    yield from (f"    {share if number else '*'} {pod};" for number, pod in reversed(list(enumerate(pods))))
    yield "  }"
    yield f"  map $asked_{key} $pod_{key} {{"
    yield f"    default $new_{key};"
    yield from (f"    {pod} {pod};" for pod in pods)
    yield "  }"
    mark = "; Secure" if cookie.secure else "$secure_mark"
    value = f"{cookie.name}=$pod_{key}; Path={sessions.path}{cookie.attributes}; HttpOnly{mark}"
    yield f'  map "$asked_{key} $pod_{key}" $cookie_{key} {{ default {quote(value)}; "~^(.+) \\1$" ""; }}'


def _others(addresses: Sequence[str], number: int) -> list[str]:
    after = [*addresses[number + 1 :], *addresses[:number]]
    return after[:BACKUP_POD_COUNT]


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]
