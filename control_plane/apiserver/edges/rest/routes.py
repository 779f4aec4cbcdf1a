"""Caches the result of parsing a request's method, URL and headers, since clients repeat the same requests.

The user is not part of a cached route: every request is still authenticated and authorized.
"""

from __future__ import annotations

from functools import partial
from typing import Final, NamedTuple

from aiohttp import web

from argosy.control_plane.apiserver.edges.rest import bodies, rendering
from argosy.control_plane.apiserver.edges.rest.negotiate import MediaChoice
from argosy.control_plane.apiserver.edges.rest.requests import WRITES
from argosy.control_plane.apiserver.state.request import Request, User
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.types.memo import Memo

MOST: Final = 1024
MOST_CHARS: Final = 1024
_Key = tuple[str, str, str, str, str]


class Route(NamedTuple):
    first: Request
    """The template from `requests.build`. Only copies of it go through the pipeline."""
    wanted: MediaChoice
    limit_s: float | None
    is_plain: bool
    """True if objects are returned unconverted, in compact JSON or protobuf."""

    def request(self, http: web.BaseRequest, user: User) -> Request:
        first = self.first
        return Request(
            user,
            first.verb,
            first.served,
            first.namespace,
            first.name,
            first.subresource,
            read_body=partial(bodies.read, http, user.name) if first.verb in WRITES else None,
            content_type=first.content_type,
            patch_type=first.patch_type,
            options=first.options,
            write=first.write,
            delete_options=first.delete_options,
            user_agent=first.user_agent,
        )


class Routes:
    def __init__(self, resources: Resources) -> None:
        self._resources = resources
        self._generation = resources.generation
        self._known = Memo[_Key, Route](MOST)

    def known(self, http: web.BaseRequest) -> Route | None:
        if self._generation != self._resources.generation:
            self._generation = self._resources.generation
            self._known.clear()
        return self._known.get(_key(http))

    def learn(self, http: web.BaseRequest, request: Request, limit_s: float | None) -> Route:
        """Negotiate the response format, and cache and return the route.

        Raises ApiError 400 or 406 if negotiation fails.
        """
        wanted, key = rendering.wanted_of(http, request), _key(http)
        route = Route(request, wanted, limit_s, rendering.is_plain(http, wanted))
        if self._generation == self._resources.generation and sum(map(len, key)) <= MOST_CHARS:
            self._known.keep(key, route)
        return route


def _key(http: web.BaseRequest) -> _Key:
    """Return the cache key, which must cover everything that `requests.build` and `learn` read from the request."""
    header = http.headers.get
    return http.method, http.raw_path, header("Accept", ""), header("Content-Type", ""), header("User-Agent", "")
