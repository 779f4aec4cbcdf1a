"""The informers of an operator, which differ from those of Argosy's own controllers in two ways.

They can be limited to several namespaces, like controller-runtime's `cache.Options.DefaultNamespaces`. And their
first list is a consistent read, so that an operator that restarts never acts on a state older than its last write.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence

from argosy.client import Client
from argosy.controller import ResourceName
from argosy.host import Host
from argosy.informer import Informer, InformerFactory, Source
from argosy.objects import meta
from argosy.operators.resource_types import ResourceType

Types = Mapping[tuple[str, str], ResourceType]
"""The resources that an operator watches, by group and plural name."""


class MultiNamespaceInformer(Informer):
    """One cache of the objects in several namespaces, each of which has its own watch."""

    def __init__(self, source: Source, host: Host, parts: Sequence[Informer]) -> None:
        super().__init__(source, host)
        self._parts = parts
        for part in parts:
            part.add_handler(
                added=self._apply,
                updated=lambda _old, new: self._apply(new),
                deleted=lambda last: self._remove(meta.key(last), last),
            )

    def on_relist(self, callback: Callable[[], None]) -> None:
        """Register a callback to run whenever the informer of any one namespace has had to list its objects again."""
        for part in self._parts:
            part.on_relist(callback)

    async def run(self) -> None:
        """Run the informer of every namespace until cancelled, and report the cache as synced once all have
        listed.
        """
        async with asyncio.TaskGroup() as group:
            for part in self._parts:
                group.create_task(part.run())
            for part in self._parts:
                await part.wait_synced()
            self.has_synced = True
            self._synced.set()


class OperatorInformers(InformerFactory):
    """Creates informers that watch only `namespaces`, or all namespaces if there are none."""

    def __init__(self, client: Client, host: Host, namespaces: Sequence[str], types: Types) -> None:
        super().__init__(client, host, lean=True)
        self._namespaces = namespaces
        self._types = types

    @property
    def has_synced(self) -> bool:
        """Whether every informer has cached its first list."""
        return all(informer.has_synced for informer in self._informers.values())

    def type_of(self, name: ResourceName) -> ResourceType:
        """Return the ResourceType of a watched resource, with its kind and scope filled in from API discovery."""
        return self._types[name.group, name.plural]

    def _create(self, source: Source, group: str, namespace: str, labels: str, fields: str) -> Informer:
        known = self._types.get((group, source.plural))
        is_limited = not namespace and known is not None and known.namespaced
        parts = [
            Informer(source, self._host, namespace=each, labels=labels, fields=fields, consistent=True)
            for each in (self._namespaces if is_limited and self._namespaces else (namespace,))
        ]
        return parts[0] if len(parts) == 1 else MultiNamespaceInformer(source, self._host, parts)
