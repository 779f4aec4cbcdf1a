"""Parse the `Impersonate-*` headers and authorize the impersonation.

Constrained impersonation (KEP-5284) is limited to one kind of user and to specific verbs and resources. It needs
`impersonate:MODE` on the user and `impersonate-on:MODE:VERB` on the requested resource. The legacy `impersonate` verb
covers every request. The first mode that allows the request determines the resulting user; if none does, the first
mode's error is returned. Upstream: apiserver `pkg/endpoints/filters/impersonation`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final
from urllib.parse import unquote

from argosy.control_plane.apiserver.access.auth.attributes import Action
from argosy.control_plane.apiserver.access.auth.authorization import Authorization, refusal
from argosy.control_plane.apiserver.access.auth.node_authorizer import NODES, PREFIX
from argosy.control_plane.apiserver.access.auth.rbac import MASTERS
from argosy.control_plane.apiserver.access.auth.tokens import SUBJECT_PREFIX, service_account_user
from argosy.control_plane.apiserver.access.auth.x509 import AUTHENTICATED
from argosy.control_plane.apiserver.state.request import ANONYMOUS, User
from argosy.objects import errors, names

GROUP: Final = "authentication.k8s.io"
UNAUTHENTICATED: Final = "system:unauthenticated"
NODE_OF_TOKEN: Final = "authentication.kubernetes.io/node-name"  # noqa: S105  # a key's name
LEGACY: Final = ""
_EXTRA: Final = "impersonate-extra-"


def wanted_of(headers: Mapping[str, Sequence[str]]) -> User | None:
    """Return the user that the impersonation headers request, or None. Header names must be lower case.

    Raises ApiError 400 if groups, a UID or extras are given without a user name.
    """
    name = next(iter(headers.get("impersonate-user", ())), "")
    uid = next(iter(headers.get("impersonate-uid", ())), "")
    groups = tuple(headers.get("impersonate-group", ()))
    extra: dict[str, tuple[str, ...]] = {}
    for key, values in headers.items():
        if key.startswith(_EXTRA):
            field = unquote(key[len(_EXTRA) :]).lower()
            extra[field] = (*extra.get(field, ()), *values)
    if name:
        return User(name, groups, uid, extra)
    if groups or uid or extra:
        raise errors.bad_request("requested impersonation without impersonating a user")
    return None


@dataclass(frozen=True)
class Impersonation:
    authorization: Authorization

    def acting(self, action: Action, wanted: User) -> tuple[User, str]:
        """Return the impersonated user and the constrained verb that allowed it ("" for legacy impersonation).

        Raises ApiError 403 if no mode allows the impersonation.
        """
        first: errors.ApiError | None = None
        for mode in _modes(action.user, wanted):
            try:
                if mode != LEGACY:
                    self.authorization.check(action._replace(verb=f"impersonate-on:{mode}:{action.verb}"))
                return self._as(action.user, wanted, mode), f"impersonate:{mode}" if mode != LEGACY else ""
            except errors.ApiError as error:
                first = first or error
        assert first is not None
        raise first

    def _as(self, user: User, wanted: User, mode: str) -> User:
        ask = Action(user, f"impersonate:{mode}" if mode else "impersonate", GROUP if mode else "")
        groups = self._check_name(ask, wanted.name, mode) or wanted.groups
        if wanted.uid:
            self.authorization.check(ask._replace(group=GROUP, resource="uids", name=wanted.uid))
        for group in wanted.groups:
            asked = ask._replace(resource="groups", name=group)
            if mode and group in ("", MASTERS):
                shown = f"the {group or 'empty string'} group"
                raise refusal(asked, f"impersonating {shown} is not allowed")
            self.authorization.check(asked)
        for key, values in wanted.extra.items():
            for value in values:
                asked = ask._replace(group=GROUP, resource="userextras", subresource=key, name=value)
                if mode and ("/" not in key or not value):
                    raise refusal(asked, "impersonating an invalid key or an empty value in extra is not allowed")
                self.authorization.check(asked)
        groups = wanted.groups or groups
        if wanted.name == ANONYMOUS.name:
            groups = (*(group for group in groups if group != UNAUTHENTICATED), UNAUTHENTICATED)
        elif not {AUTHENTICATED, UNAUTHENTICATED} & {*groups}:
            groups = (*groups, AUTHENTICATED)
        return replace(wanted, groups=groups)

    def _check_name(self, ask: Action, name: str, mode: str) -> tuple[str, ...]:
        """Authorize impersonating the user name, and return the groups that such a user always has."""
        if mode and (node := _node(name)):
            # The permission to impersonate the caller's own node does not depend on the node's name.
            self.authorization.check(ask._replace(resource="nodes", name="*" if mode == "associated-node" else node))
            return (NODES,)
        if name.startswith(SUBJECT_PREFIX):
            namespace, _, account = name[len(SUBJECT_PREFIX) :].partition(":")
            self.authorization.check(ask._replace(resource="serviceaccounts", namespace=namespace, name=account))
            return service_account_user(namespace, account).groups
        self.authorization.check(ask._replace(resource="users", name=name))
        return ()


def _modes(user: User, wanted: User) -> Iterator[str]:
    """Yield the impersonation modes that may apply, constrained modes first."""
    node, is_account = _node(wanted.name), wanted.name.startswith(SUBJECT_PREFIX)
    if not (wanted.uid or wanted.groups or wanted.extra):
        if node and user.name.startswith(SUBJECT_PREFIX) and user.extra.get(NODE_OF_TOKEN) == (node,):
            yield "associated-node"
        if node:
            yield "arbitrary-node"
        if is_account:
            yield "serviceaccount"
    if not node and not is_account:
        yield "user-info"
    yield LEGACY


def _node(name: str) -> str:
    """Return the node name in a node's user name, or "" for any other user."""
    node = name.removeprefix(PREFIX)
    return node if node != name and not names.check_subdomain(node) else ""
