"""The requests of a pod that the API servers have refused for lack of a permission, as its facts report them."""

from collections.abc import Iterable
from dataclasses import dataclass


@dataclass(frozen=True)
class Permission:
    """What a request needs: a verb, and either a resource or a path."""

    verb: str
    group: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    """Empty for a request across the cluster."""
    path: str = ""

    @property
    def target(self) -> str:
        """The path, or the resource as `kubectl create role` takes it, such as `deployments.apps/scale`."""
        resource = ".".join(filter(None, (self.resource, self.group)))
        return self.path or "/".join(filter(None, (resource, self.subresource)))


@dataclass(frozen=True)
class Refusals:
    """The refused requests of one pod that needed the same permission."""

    permission: Permission
    count: int
    last_s: float
    """The Unix time of the latest."""


def add_up(parts: Iterable[Refusals]) -> tuple[Refusals, ...]:
    """Return one total for each permission, the most recently refused first."""
    totals: dict[Permission, Refusals] = {}
    for each in parts:
        known = totals.get(each.permission) or Refusals(each.permission, 0, each.last_s)
        totals[each.permission] = Refusals(each.permission, known.count + each.count, max(known.last_s, each.last_s))
    return tuple(sorted(totals.values(), key=lambda each: -each.last_s))
