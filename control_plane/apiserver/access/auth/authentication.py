"""Authenticate a request by client certificate or bearer token, or treat it as anonymous."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from argosy.control_plane.apiserver.access.auth.bootstrap_tokens import BootstrapTokenAuthenticator
from argosy.control_plane.apiserver.access.auth.tokens import ServiceAccountTokens, TokenError
from argosy.control_plane.apiserver.state.request import ANONYMOUS, User
from argosy.objects import errors


class Authenticator:
    def __init__(
        self,
        tokens: ServiceAccountTokens | None,
        bootstrap: BootstrapTokenAuthenticator,
        static_tokens: Mapping[str, User],
        audiences: Sequence[str],
        *,
        anonymous: bool,
    ) -> None:
        """Set up the authenticators.

        `static_tokens` maps static tokens to users. Static and bootstrap tokens are valid for `audiences`, the API
        server's own. `anonymous` allows requests without credentials.
        """
        self._tokens = tokens
        self._bootstrap = bootstrap
        self._static_tokens = static_tokens
        self._audiences = tuple(audiences)
        self._anonymous = anonymous

    def authenticate(self, certificate: User | None, authorization: str) -> User:
        """Return the user of a request, or the anonymous user if it has no credentials.

        Raises ApiError 401 if the token is invalid, or if it is missing and anonymous access is disabled.
        """
        if certificate is not None:
            return certificate
        scheme, _, token = authorization.partition(" ")
        if scheme.lower() == "bearer" and (token := token.strip()):
            try:
                return self.authenticate_token(token)[0]
            except TokenError:
                raise errors.unauthorized() from None
        if not self._anonymous:
            raise errors.unauthorized()
        return ANONYMOUS

    def authenticate_token(self, token: str, audiences: Sequence[str] = ()) -> tuple[User, list[str]]:
        """Return the token's user and those of `audiences` that it is valid for.

        `audiences` defaults to the API server's own. Raises TokenError if the token is invalid.
        """
        user = self._static_tokens.get(token) or self._bootstrap.authenticate(token)
        if user is not None:
            common = [item for item in audiences or self._audiences if item in self._audiences]
            if not common:
                raise TokenError
            return user, common
        if self._tokens is None or token.count(".") != 2:
            raise TokenError
        return self._tokens.verify(token, audiences)
