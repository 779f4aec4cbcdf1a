"""Implements common forms of `kubectl delete` through the client. The caller waits for the objects to go."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from argosy.objects import errors, meta
from argosy.testing import kubectl_get
from argosy.testing.kubectl_get import Query, Target

if TYPE_CHECKING:
    from argosy.client import Client, Resource

NOW_S: Final = 1
"""The grace period of `--now`."""
_PROPAGATION: Final = {"background": "Background", "foreground": "Foreground", "orphan": "Orphan"}


@dataclass(frozen=True)
class Deletion:
    query: Query
    grace_period_s: int | None = None
    propagation: str = "Background"
    missing_is_fine: bool = False
    waits: bool = True
    timeout_s: float = 0.0
    """Zero if `--timeout` was not given."""


@dataclass(frozen=True)
class Deleted:
    query: Query
    """The query for whichever object now has the deleted object's name."""
    uid: str

    @property
    def name(self) -> str:
        return self.query.targets[0].name


def parse(arguments: Sequence[str]) -> Deletion | None:
    """Parse the arguments of `kubectl delete`, or return None if kubectl must handle them.

    This accepts what `kubectl_get.parse` does, plus --all, --now, --grace-period, --cascade, --ignore-not-found,
    --timeout and --wait=false. A type without a name needs --all or a selector. Raises ValueError for an invalid
    duration.
    """
    words: list[str] = []
    deletion, every = Deletion(Query(())), False
    for word in arguments:
        flag, _, value = word.partition("=")
        if word == "--all":
            every = True
        elif word == "--now":
            deletion = replace(deletion, grace_period_s=NOW_S)
        elif flag == "--grace-period" and value.isdecimal():
            deletion = replace(deletion, grace_period_s=int(value))
        elif flag == "--cascade" and value in _PROPAGATION:
            deletion = replace(deletion, propagation=_PROPAGATION[value])
        elif word == "--ignore-not-found":
            deletion = replace(deletion, missing_is_fine=True)
        elif flag == "--timeout" and value:
            deletion = replace(deletion, timeout_s=kubectl_get.timeout_s(value))
        elif word == "--wait=false":
            deletion = replace(deletion, waits=False)
        else:
            words.append(word)
    query = kubectl_get.parse(words)
    if query is None or not (every or query.labels or query.fields or all(each.name for each in query.targets)):
        return None
    return replace(deletion, query=query)


async def delete(client: Client, deletion: Deletion) -> list[Deleted]:
    """Delete each named or selected object. Raises ApiError at the first failure."""
    deleted = []
    for target in deletion.query.targets:
        resource, namespaced = await kubectl_get.resource_of(client, target.type)
        for name, namespace in await _places(resource, deletion.query, target, namespaced):
            try:
                answer = await resource.delete(
                    name,
                    namespace=namespace,
                    grace_period_s=deletion.grace_period_s,
                    propagation=deletion.propagation,
                )
            except errors.ApiError as error:
                if error.code == 404 and (deletion.missing_is_fine or not target.name):
                    continue
                raise
            uid = meta.uid(answer) or str((answer.get("details") or {}).get("uid", ""))
            deleted.append(Deleted(Query((Target(target.type, name),), namespace), uid))
    return deleted


async def _places(resource: Resource, query: Query, target: Target, namespaced: bool) -> list[tuple[str, str]]:
    """Return the name and namespace of each object that a target refers to."""
    namespace = query.namespace if namespaced else ""
    if target.name:
        return [(target.name, namespace)]
    listed = await resource.list(namespace=namespace, labels=query.labels, fields=query.fields)
    return [(meta.name(obj), meta.namespace(obj)) for obj in listed.items]
