"""Build the claims of ServiceAccount tokens, and verify such tokens.

A token is bound to audiences, a lifetime and usually a pod. Verification checks the bound objects against the cache.
Claims and rules follow pkg/serviceaccount/claims.go and KEP-1205.
"""

import base64
import math
from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from argosy._base.host import Host
from argosy._kube.objects import meta
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.apiserver.access.auth.signing_keys import Signer
from argosy.control_plane.apiserver.access.auth.x509 import AUTHENTICATED_GROUP
from argosy.control_plane.apiserver.state.cache.resource_cache import ResourceCache
from argosy.control_plane.apiserver.state.request import User
from argosy.control_plane.apiserver.state.resources import ResourceRegistry

PRIVATE_CLAIM: Final = "kubernetes.io"
LEGACY_ISSUER: Final = "kubernetes/serviceaccount"
LEGACY_CLAIM_PREFIX: Final = "kubernetes.io/serviceaccount/"
SERVICE_ACCOUNT_USER_PREFIX: Final = "system:serviceaccount:"
POD_UID_KEY: Final = "authentication.kubernetes.io/pod-uid"
MAX_CACHED_TOKENS: Final = 2048
MAX_TOKEN_CHARS: Final = 16 << 10
MIN_EXPIRATION_S: Final = 600
"""The shortest lifetime that a TokenRequest may ask for."""
CLOCK_SKEW_LEEWAY_S: Final = 10
DELETION_GRACE_S: Final = 60
"""How long a token stays valid after the deletionTimestamp of a bound object that still exists."""


class TokenError(Exception):
    """The token is invalid. The message gives the reason, which 401 responses do not disclose."""


@dataclass(frozen=True)
class BoundObject:
    """The Pod, Secret or Node that a token is bound to."""

    kind: str = ""
    name: str = ""
    uid: str = ""
    node_name: str = ""
    node_uid: str = ""


def service_account_user(
    namespace: str, name: str, uid: str = "", extra: dict[str, tuple[str, ...]] | None = None
) -> User:
    """Return the user that a ServiceAccount authenticates as, with its standard name and groups."""
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}", AUTHENTICATED_GROUP)
    return User(f"{SERVICE_ACCOUNT_USER_PREFIX}{namespace}:{name}", groups, uid, extra or {})


@dataclass(frozen=True)
class _VerifiedClaims:
    """The claims of a token whose signature has been verified."""

    user: User
    audiences: tuple[str, ...]
    not_before_s: float
    expires_s: float
    bound: tuple[tuple[ResourceCache, str, Any], ...]
    """The cache, key and UID of each object whose deletion invalidates the token."""
    holder: str = ""
    """For a legacy token, the key of its Secret. The token is valid only while that Secret holds it."""


class ServiceAccountTokens:
    """The issuer and verifier of ServiceAccount tokens, which `signer` signs."""

    def __init__(
        self, host: Host, resources: ResourceRegistry, signer: Signer, issuer: str, audiences: Sequence[str]
    ) -> None:
        self.signer = signer
        self._host = host
        self._accounts = resources.require("", "serviceaccounts").cache
        self._pods = resources.require("", "pods").cache
        self._secrets = resources.require("", "secrets").cache
        self._nodes = resources.require("", "nodes").cache
        self.issuer = issuer
        self.audiences = tuple(audiences)
        self._verified: OrderedDict[str, _VerifiedClaims] = OrderedDict()
        self._verified_with = signer.keys

    def build_claims(
        self,
        namespace: str,
        name: str,
        uid: str,
        audiences: Sequence[str],
        expiration_s: int,
        bound: BoundObject,
        *,
        extended_s: int = 0,
    ) -> JsonObject:
        """Return the claims of a new token that should be replaced within `expiration_s`.

        It expires at that time, unless `extended_s` gives it a longer lifetime.
        """
        now = int(self._host.clock.now())
        private: JsonObject = {"namespace": namespace, "serviceaccount": {"name": name, "uid": uid}}
        if bound.kind:
            private[bound.kind.lower()] = {"name": bound.name, "uid": bound.uid}
        if bound.node_name and bound.kind == "Pod":
            private["node"] = {"name": bound.node_name, **({"uid": bound.node_uid} if bound.node_uid else {})}
        if extended_s:
            private["warnafter"] = now + expiration_s
        return {
            "aud": list(audiences or self.audiences),
            "exp": now + (extended_s or expiration_s),
            "iat": now,
            "iss": self.issuer,
            "jti": self._host.rng.uuid(),
            PRIVATE_CLAIM: private,
            "nbf": now,
            "sub": f"{SERVICE_ACCOUNT_USER_PREFIX}{namespace}:{name}",
        }

    def build_legacy_claims(self, namespace: str, name: str, uid: str, secret: BoundObject) -> JsonObject:
        """Return the claims of a legacy token, which is stored in `secret` and has no expiry and no audience.

        Besides upstream's claims (pkg/serviceaccount/legacy.go) it has the Secret's UID, so that a new Secret with
        the same name gets a different token.
        """
        named = {"namespace": namespace, "service-account.name": name, "service-account.uid": uid}
        named |= {"secret.name": secret.name, "secret.uid": secret.uid}
        claims = {LEGACY_CLAIM_PREFIX + key: value for key, value in named.items()}
        return claims | {"iss": LEGACY_ISSUER, "sub": f"{SERVICE_ACCOUNT_USER_PREFIX}{namespace}:{name}"}

    def read_key_id(self, token: str) -> str:
        """Return the ID of the key that a token of this issuer names, without verifying it, or else ""."""
        import jwt

        if token in self._verified or len(token) > MAX_TOKEN_CHARS:
            return ""
        try:
            issuer = jwt.decode(token, options={"verify_signature": False}).get("iss")
            return str(jwt.get_unverified_header(token).get("kid", "")) if issuer == self.issuer else ""
        except jwt.PyJWTError:
            return ""

    def verify(self, token: str, audiences: Sequence[str] = ()) -> tuple[User, list[str]]:
        """Verify a ServiceAccount token, and return (its user, those of `audiences` for which it is valid).

        `audiences` defaults to the API server's own. Raises TokenError if the token is invalid or matches no
        audience.
        """
        if self._verified_with is not self.signer.keys:  # A key may have been withdrawn.
            self._verified.clear()
            self._verified_with = self.signer.keys
        found = self._verified.get(token) or self._decode(token)
        now = self._host.clock.now()
        if now >= found.expires_s or now + CLOCK_SKEW_LEEWAY_S < found.not_before_s:
            raise TokenError("expired or not yet valid")
        common = [item for item in audiences or self.audiences if item in found.audiences]
        if not common:
            raise TokenError("wrong audience")
        for cache, key, uid in found.bound:
            self._check_bound_object(cache, key, uid)
        if found.holder:
            self._check_held(found.holder, token)
        return found.user, common

    def _check_held(self, secret_key: str, token: str) -> None:
        """Raise TokenError unless the Secret contains the token and is not being deleted."""
        entry = self._secrets.get(secret_key)
        held = (entry.obj.get("data") or {}).get("token") if entry and not meta.is_deleting(entry.obj) else None
        if held != base64.b64encode(token.encode()).decode():
            raise TokenError(f"the Secret {secret_key} no longer holds the token")

    def _decode(self, token: str) -> _VerifiedClaims:
        """Verify the token's signature and issuer, then cache and return its claims."""
        if len(token) > MAX_TOKEN_CHARS:
            raise TokenError("too long")
        claims = self._check_signature(token)
        if claims.get("iss") == LEGACY_ISSUER and PRIVATE_CLAIM not in claims:
            holder = "/".join(str(claims.get(LEGACY_CLAIM_PREFIX + part)) for part in ("namespace", "secret.name"))
            found = replace(self._interpret(_from_legacy_claims(claims, self.audiences)), holder=holder)
        elif claims.get("iss") == self.issuer:
            found = self._interpret(claims)
        else:
            raise TokenError("Invalid issuer")
        self._verified[token] = found
        if len(self._verified) > MAX_CACHED_TOKENS:
            self._verified.popitem(last=False)
        return found

    def _check_signature(self, token: str) -> JsonObject:
        """Return the token's claims, or raise TokenError if none of the signer's keys verifies it."""
        import jwt

        options: Any = {"verify_exp": False, "verify_nbf": False, "verify_iat": False, "verify_aud": False}
        problem = ""
        for key in self.signer.keys:
            try:
                return jwt.decode(token, jwt.Key.load(key.public, key.algorithm), options=options)
            except jwt.PyJWTError as error:
                problem = str(error)
        raise TokenError(problem)

    def _interpret(self, claims: JsonObject) -> _VerifiedClaims:
        private = claims.get(PRIVATE_CLAIM)
        if not isinstance(private, dict):
            raise TokenError("no private claims")
        namespace = str(private.get("namespace", ""))
        account = private.get("serviceaccount") or {}
        name, uid = str(account.get("name", "")), str(account.get("uid", ""))
        if claims.get("sub") != f"{SERVICE_ACCOUNT_USER_PREFIX}{namespace}:{name}":
            raise TokenError("the token's subject does not match its service account")
        bound: list[tuple[ResourceCache, str, Any]] = [(self._accounts, f"{namespace}/{name}", uid)]
        extra: dict[str, tuple[str, ...]] = {}
        if claims.get("jti"):
            extra["authentication.kubernetes.io/credential-id"] = (f"JTI={claims['jti']}",)
        secret, pod, node = (private.get(kind) or {} for kind in ("secret", "pod", "node"))
        if secret:
            bound.append((self._secrets, f"{namespace}/{secret.get('name', '')}", secret.get("uid")))
        if pod:
            bound.append((self._pods, f"{namespace}/{pod.get('name', '')}", pod.get("uid")))
            extra["authentication.kubernetes.io/pod-name"] = (str(pod["name"]),)
            extra[POD_UID_KEY] = (str(pod["uid"]),)
        if node:
            if not pod:  # In a pod-bound token the node is only informational.
                bound.append((self._nodes, str(node.get("name", "")), node.get("uid")))
            extra["authentication.kubernetes.io/node-name"] = (str(node.get("name", "")),)
            if node.get("uid"):
                extra["authentication.kubernetes.io/node-uid"] = (str(node["uid"]),)
        given = claims.get("aud") or ()
        return _VerifiedClaims(
            service_account_user(namespace, name, uid, extra),
            (given,) if isinstance(given, str) else tuple(given),
            float(claims.get("nbf", 0)),
            float(claims.get("exp", 0)),
            tuple(bound),
        )

    def _check_bound_object(self, cache: ResourceCache, key: str, uid: Any) -> None:
        """Check that the object to which a ServiceAccount token is bound, such as a pod, still exists.

        Raises TokenError if `cache` has no object with this `key` and `uid`, or if the object's deletionTimestamp is
        more than DELETION_GRACE_S in the past.
        """
        entry = cache.get(key)
        if entry is None or meta.uid(entry.obj) != uid:
            raise TokenError(f"{cache.prefix}{key}, which the token is bound to, no longer exists")
        deleted = meta.metadata(entry.obj).get("deletionTimestamp")
        if deleted and parse_rfc3339(deleted) < self._host.clock.now() - DELETION_GRACE_S:
            raise TokenError(f"{cache.prefix}{key}, which the token is bound to, has been deleted")

    def jwks(self) -> JsonObject:
        """Return the published keys as a JSON Web Key Set (RFC 7517)."""
        return {"keys": [key.as_jwk() for key in self.signer.keys if key.is_published]}


def _from_legacy_claims(claims: JsonObject, audiences: Sequence[str]) -> JsonObject:
    """Convert the JWT claims of a legacy, Secret-based ServiceAccount token to the format of a bound token's claims.

    The result never expires and is valid for `audiences`.
    """

    def reference(prefix: str) -> JsonObject:
        return {part: claims.get(f"{LEGACY_CLAIM_PREFIX}{prefix}.{part}") for part in ("name", "uid")}

    private = {"serviceaccount": reference("service-account"), "secret": reference("secret")}
    namespace = claims.get(f"{LEGACY_CLAIM_PREFIX}namespace")
    return {
        "sub": claims.get("sub"),
        "aud": audiences,
        "exp": math.inf,
        PRIVATE_CLAIM: {"namespace": namespace, **private},
    }
