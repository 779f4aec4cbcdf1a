"""What `kubectl delete` does, through the client: the same words, but no process.

`argosy.testing` is the caller, which also waits until what was deleted is gone.
"""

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
    """0: not said."""


@dataclass(frozen=True)
class Deleted:
    query: Query
    """Asks for what has its name now."""
    uid: str

    @property
    def name(self) -> str:
        return self.query.targets[0].name


def parse(arguments: Sequence[str]) -> Deletion | None:
    """The words of `kubectl_get.parse`, with --all, --now, --grace-period=S, --cascade=…, --ignore-not-found,
    --timeout=… and --wait=false.

    None for anything else, which is for kubectl to judge: also for all of a type without `--all` or a selector.
    Raises ValueError for what is no duration.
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
    """Each object that it names or selects. Raises ApiError at the first that cannot be deleted."""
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
    """Names and namespaces."""
    namespace = query.namespace if namespaced else ""
    if target.name:
        return [(target.name, namespace)]
    listed = await resource.list(namespace=namespace, labels=query.labels, fields=query.fields)
    return [(meta.name(obj), meta.namespace(obj)) for obj in listed.items]
