"""From what a connection showed to a user: client certificate, bearer token, or nobody."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from argosy.control_plane.apiserver.access.auth.bootstrap_tokens import BootstrapTokens
from argosy.control_plane.apiserver.access.auth.tokens import TokenError, Tokens
from argosy.control_plane.apiserver.state.request import ANONYMOUS, User
from argosy.objects import errors


class Authentication:
    def __init__(
        self,
        tokens: Tokens | None,
        bootstrap: BootstrapTokens,
        listed: Mapping[str, User],
        audiences: Sequence[str],
        *,
        anonymous: bool,
    ) -> None:
        """`listed` are users by further tokens; those and joining ones are for `audiences`, the API's own.

        `anonymous`: whether callers who show nothing are answered."""
        self._tokens = tokens
        self._bootstrap = bootstrap
        self._listed = listed
        self._audiences = tuple(audiences)
        self._anonymous = anonymous

    def user(self, certificate: User | None, authorization: str) -> User:
        """The user of a request; anonymous when it shows nothing. Raises ApiError 401 for a bad token."""
        if certificate is not None:
            return certificate
        scheme, _, token = authorization.partition(" ")
        if scheme.lower() == "bearer" and (token := token.strip()):
            try:
                return self.bearer(token)[0]
            except TokenError:
                raise errors.unauthorized() from None
        if not self._anonymous:
            raise errors.unauthorized()
        return ANONYMOUS

    def bearer(self, token: str, audiences: Sequence[str] = ()) -> tuple[User, list[str]]:
        """(whose token it is, for which of `audiences`); without any, of the API's own. Raises TokenError."""
        user = self._listed.get(token) or self._bootstrap.user(token)
        if user is not None:
            common = [item for item in audiences or self._audiences if item in self._audiences]
            if not common:
                raise TokenError
            return user, common
        if self._tokens is None or token.count(".") != 2:
            raise TokenError
        return self._tokens.verify(token, audiences)
