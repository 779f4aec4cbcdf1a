"""Delegates authentication and authorization to the API server, through TokenReview and SubjectAccessReview.

Results are kept briefly in bounded caches, because the same client tends to return every few seconds. The kubelet,
the scheduler, the controllers and aggregated API servers use this. Upstream: k8s.io/apiserver
`plugin/pkg/authenticator/token/webhook` and `plugin/pkg/authorizer/webhook`.
"""

from __future__ import annotations

import hashlib
from collections import OrderedDict
from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field
from typing import Final, Generic, TypeVar

from argosy.client import Client
from argosy.host import Clock
from argosy.objects.types import JsonObject

MASTERS: Final = "system:masters"
"""Members of this group may do everything, so they need no review."""
KUBELET_CLIENT: Final = "kube-apiserver-kubelet-client"
"""The user name with which the API server calls kubelets."""
AUTHENTICATED: Final = "system:authenticated"
DELEGATED_S: Final = 10.0
"""How long the result of a TokenReview or SubjectAccessReview is cached. This is the default of upstream's servers
other than the kubelet (`DelegatingAuthenticationOptions`).
"""
CACHED_TOKENS: Final = 1024
CACHED_ANSWERS: Final = 4096

T = TypeVar("T")


@dataclass(frozen=True)
class User:
    name: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


ANONYMOUS: Final = User("system:anonymous", ("system:unauthenticated",))
"""The user of a request with neither a certificate nor a token."""


class _Kept(Generic[T]):
    """A cache whose entries expire. When it is full, the oldest entry is evicted."""

    def __init__(self, clock: Clock, most: int) -> None:
        self._clock = clock
        self._most = most
        self._known: OrderedDict[Hashable, tuple[float, T]] = OrderedDict()

    def get(self, key: Hashable) -> tuple[T] | None:
        entry = self._known.get(key)
        return (entry[1],) if entry is not None and entry[0] > self._clock.monotonic() else None

    def put(self, key: Hashable, answer: T, for_s: float) -> None:
        self._known.pop(key, None)
        self._known[key] = (self._clock.monotonic() + for_s, answer)
        if len(self._known) > self._most:
            self._known.popitem(last=False)


class TokenReviews:
    def __init__(self, client: Client, clock: Clock, keep_s: float = DELEGATED_S) -> None:
        self._reviews = client.tokenreviews
        self._keep_s = keep_s
        self._kept: _Kept[User | None] = _Kept(clock, CACHED_TOKENS)

    async def user(self, token: str) -> User | None:
        """Return the token's user, or None if the token is rejected. Raises ApiError if the review fails."""
        key = hashlib.sha256(token.encode()).digest()
        known = self._kept.get(key)
        if known is not None:
            return known[0]
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "metadata": {}}
        status = (await self._reviews.create({**review, "spec": {"token": token}})).get("status") or {}
        user: User | None = None
        if status.get("authenticated"):
            found = status.get("user") or {}
            extra = {name: tuple(values) for name, values in (found.get("extra") or {}).items()}
            user = User(found.get("username") or "", tuple(found.get("groups") or ()), found.get("uid") or "", extra)
        self._kept.put(key, user, self._keep_s)
        return user


class AccessReviews:
    def __init__(
        self, client: Client, clock: Clock, allowed_s: float = DELEGATED_S, denied_s: float = DELEGATED_S
    ) -> None:
        self._reviews = client.subjectaccessreviews
        self._keep_s = {True: allowed_s, False: denied_s}
        self._kept: _Kept[tuple[bool, str]] = _Kept(clock, CACHED_ANSWERS)

    async def path(self, user: User, verb: str, path: str) -> tuple[bool, str]:
        """Return (allowed, reason) for a non-resource path. Raises ApiError if the review fails."""
        return await self._ask(user, "nonResourceAttributes", {"verb": verb, "path": path})

    async def resource(self, user: User, attributes: Mapping[str, str]) -> tuple[bool, str]:
        """Return (allowed, reason) for these `resourceAttributes`. Raises ApiError if the review fails."""
        return await self._ask(user, "resourceAttributes", attributes)

    async def _ask(self, user: User, kind: str, attributes: Mapping[str, str]) -> tuple[bool, str]:
        """Return a cached or new SubjectAccessReview result. A failed review raises, so it never grants access."""
        if MASTERS in user.groups:
            return True, ""
        who = (user.name, user.groups, user.uid, tuple(sorted(user.extra.items())))
        key = (who, kind, tuple(sorted(attributes.items())))
        known = self._kept.get(key)
        if known is not None:
            return known[0]
        spec: JsonObject = {kind: {name: value for name, value in attributes.items() if value}}
        spec |= {"user": user.name, "groups": list(user.groups)}
        if user.uid:
            spec["uid"] = user.uid
        if user.extra:
            spec["extra"] = {name: list(values) for name, values in user.extra.items()}
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "metadata": {}}
        status = (await self._reviews.create({**review, "spec": spec})).get("status") or {}
        answer = bool(status.get("allowed")), str(status.get("reason") or "")
        self._kept.put(key, answer, self._keep_s[answer[0]])
        return answer


def of_certificate(subject: object) -> User | None:
    """Return the user in a verified client certificate's subject (in ssl's format), or None without a CN."""
    pairs = [pair for part in subject for pair in part] if isinstance(subject, tuple) else []
    names = [value for key, value in pairs if key == "commonName"]
    groups = tuple(value for key, value in pairs if key == "organizationName")
    return User(names[0], (*groups, AUTHENTICATED)) if names and names[0] else None


def bearer_token(header: str) -> str:
    """Return the bearer token in an `Authorization` header, or an empty string."""
    scheme, _, token = header.partition(" ")
    return token.strip() if scheme.lower() == "bearer" else ""
