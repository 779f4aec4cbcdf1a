"""Authenticate the ID tokens of OIDC issuers. This module is imported only if an issuer is configured.

Verification is synchronous and uses the keys at hand. Callers first await `fetch_missing_keys`, so that the first
token that is signed with a new key is accepted.
"""

from __future__ import annotations

import asyncio
import json
from collections import OrderedDict
from dataclasses import dataclass
from typing import Final, NoReturn

import jwt

from argosy.control_plane.apiserver.access.auth import oidc_config
from argosy.control_plane.apiserver.access.auth.oidc_claims import ClaimMapper
from argosy.control_plane.apiserver.access.auth.oidc_id_token import parse_standard_claims
from argosy.control_plane.apiserver.access.auth.oidc_keys import IssuerKeys, UnknownKeyError
from argosy.control_plane.apiserver.access.auth.tokens import MAX_CACHED_TOKENS, TokenError
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.state.request import User
from argosy.host import Clock
from argosy.objects.types import JsonObject
from argosy.wire.http import HttpClient

CACHE_TTL_S: Final = 10.0
NOT_BEFORE_LEEWAY_S: Final = 60.0
MAX_ID_TOKEN_CHARS: Final = 64 << 10
RETRY_INTERVAL_S: Final = 10.0
REFRESH_INTERVAL_S: Final = 3600.0
"""How long a key that the issuer has withdrawn may still be accepted."""


@dataclass(frozen=True)
class _Issuer:
    audiences: list[str]
    keys: IssuerKeys
    mapper: ClaimMapper


class OidcAuthenticator:
    """Authenticates users by verifying ID tokens from the OIDC issuers that the API server is configured to trust."""

    def __init__(self, config: Config, http: HttpClient, clock: Clock) -> None:
        """Set up the OIDC issuers that the API server's flags or authentication configuration file name.

        Raises ValueError if the configuration is invalid, and OSError if a file is unreadable.
        """
        algorithms = oidc_config.ALGORITHMS if config.authentication_config else config.oidc_signing_algs
        self._issuers = {
            entry["issuer"]["url"]: _Issuer(
                entry["issuer"]["audiences"], IssuerKeys(entry["issuer"], algorithms, http, clock), ClaimMapper(entry)
            )
            for entry in oidc_config.read_issuers(config)
        }
        self._clock = clock
        self._verified: OrderedDict[str, tuple[User, float]] = OrderedDict()

    async def run(self) -> None:
        """Keep every issuer's keys fresh until cancelled. An unreachable issuer does not delay the server's start."""
        await asyncio.gather(*(_refresh_periodically(issuer.keys) for issuer in self._issuers.values()))

    async def fetch_missing_keys(self, token: str) -> None:
        """Fetch the signing keys of an ID token's OIDC issuer again if none of the known keys verifies the token."""
        try:
            self.authenticate(token)
        except UnknownKeyError:
            await self._issuers[_issuer_url(_parse(token)[1])].keys.refresh()
        except TokenError:
            return  # The caller's own call of `authenticate` reports it.

    def authenticate(self, token: str) -> User | None:
        """Return the token's user, or None if it is not from a configured issuer. Raises TokenError if invalid."""
        now = self._clock.now()
        if (cached := self._verified.get(token)) and now < cached[1]:
            return cached[0]
        header, claims = _parse(token)
        issuer = self._issuers.get(_issuer_url(claims))
        if issuer is None:
            return None
        issuer.keys.check_signature(token, header)
        standard = parse_standard_claims(claims)
        if now >= standard.expires_s:
            raise TokenError("oidc: the token has expired or has no expiry")
        if standard.not_before_s > now + NOT_BEFORE_LEEWAY_S:
            raise TokenError("oidc: the token is not valid yet")
        if not any(item in issuer.audiences for item in standard.audiences):
            raise TokenError(f"oidc: expected an audience in {issuer.audiences}")
        user = issuer.mapper.build_user(claims)
        self._verified[token] = user, min(standard.expires_s, now + CACHE_TTL_S)
        if len(self._verified) > MAX_CACHED_TOKENS:
            self._verified.popitem(last=False)
        return user


def _parse(token: str) -> tuple[JsonObject, JsonObject]:
    """Return a token's header and claims without verifying them. Both are empty if it is not a JWT."""
    if len(token) > MAX_ID_TOKEN_CHARS:
        return {}, {}
    try:
        parts = jwt.PyJWS().decode_complete(token, options={"verify_signature": False})
        claims = json.loads(parts["payload"].decode(), parse_constant=_reject_constant)
    except (jwt.PyJWTError, ValueError, RecursionError):
        return {}, {}
    return (parts["header"], claims) if isinstance(claims, dict) else ({}, {})


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


def _issuer_url(claims: JsonObject) -> str:
    """Return the issuer that a token names, or an empty string. Google's tokens may omit the scheme."""
    url = next((value for name, value in reversed(claims.items()) if name.casefold() == "iss"), "")
    if url == "accounts.google.com":
        return f"https://{url}"
    return url if isinstance(url, str) else ""


async def _refresh_periodically(keys: IssuerKeys) -> None:
    try:
        while True:
            await keys.refresh()
            await asyncio.sleep(REFRESH_INTERVAL_S if keys.is_loaded else RETRY_INTERVAL_S)
    finally:
        keys.cancel_refresh()
