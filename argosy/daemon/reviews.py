"""What a server asks the API server about its own clients: whose token this is, and what a user may do.

Answers are kept for a while, and only so many of them, as a client that comes every few seconds is always the same.
Used by the node agent, the scheduler, the controllers and aggregated API servers. Source of the rules:
k8s.io/apiserver `plugin/pkg/authenticator/token/webhook` and `plugin/pkg/authorizer/webhook`.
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
"""May do everything, so nobody is asked about them."""
KUBELET_CLIENT: Final = "kube-apiserver-kubelet-client"
"""Who the API server is to nodes."""
AUTHENTICATED: Final = "system:authenticated"
DELEGATED_S: Final = 10.0
"""How long upstream's servers keep either answer, but for the kubelet (`DelegatingAuthenticationOptions`)."""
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
"""Who shows neither certificate nor token."""


class _Kept(Generic[T]):
    """Answers until they are too old; the oldest goes when there are too many."""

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
        """None for a token that the cluster does not take. Raises ApiError when it gives no answer."""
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
        """(whether they may, why) for what is no resource. Raises ApiError when the cluster gives no answer."""
        return await self._ask(user, "nonResourceAttributes", {"verb": verb, "path": path})

    async def resource(self, user: User, attributes: Mapping[str, str]) -> tuple[bool, str]:
        """The same for `resourceAttributes`."""
        return await self._ask(user, "resourceAttributes", attributes)

    async def _ask(self, user: User, kind: str, attributes: Mapping[str, str]) -> tuple[bool, str]:
        """Who cannot be judged is not let in."""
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
    """Whom the subject of a verified client certificate names, as ssl gives it; None where it names nobody."""
    pairs = [pair for part in subject for pair in part] if isinstance(subject, tuple) else []
    names = [value for key, value in pairs if key == "commonName"]
    groups = tuple(value for key, value in pairs if key == "organizationName")
    return User(names[0], (*groups, AUTHENTICATED)) if names and names[0] else None


def bearer_token(header: str) -> str:
    """Of an `Authorization` header; empty when it has none."""
    scheme, _, token = header.partition(" ")
    return token.strip() if scheme.lower() == "bearer" else ""
