"""The cloud-independent part of a `NodeProvider` built on a blocking cloud SDK.

SDK calls run in a thread, one at a time. Clouds rate-limit their APIs, so the group state is cached for several scans
while no instances are being created or deleted. Changes are always based on fresh state.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, Protocol, TypeVar

from argosy.base.errors import describe_error
from argosy.control_plane.autoscaler.clouds.template import NodeTemplate
from argosy.control_plane.autoscaler.nodes.provider import (
    MAX_GROUP_SIZE,
    GroupOptions,
    Instance,
    InstanceErrorClass,
    InstanceState,
    NodeGroup,
    ProviderError,
)
from argosy.host import Clock
from argosy.objects.types import JsonObject

T = TypeVar("T")
CACHE_TTL_SCANS: Final = 6
"""How many scans the cache lasts. At the default scan interval this is one minute, as upstream."""
REQUEST_TIMEOUT_S: Final = 20.0
"""The timeout of one cloud API request."""
PLACEHOLDER_PREFIX: Final = "placeholder:"
"""The name prefix of a placeholder instance, which represents a failed launch that left no real instance."""


@dataclass(frozen=True)
class CloudGroup:
    """A node group as listed by the cloud API."""

    name: str
    min_size: int
    max_size: int
    target_size: int
    raw: JsonObject
    """The cloud API's raw description of the group."""
    problem: str = ""
    """The reason why the group cannot be scaled, or empty if it can."""

    @staticmethod
    def not_found(name: str, where: str) -> CloudGroup:
        """Return an empty placeholder group whose error message says that `name` does not exist in `where`."""
        return CloudGroup(name, 0, 0, 0, {}, f"the group does not exist in {where}")


@dataclass(frozen=True)
class LaunchFailure:
    """The reason why a machine could not be created."""

    error_class: InstanceErrorClass
    code: str
    message: str

    def to_instance(self, name: str, provider_id: str) -> Instance:
        """Return an instance in the CREATING state that carries this failure's error class, code and message."""
        return Instance(name, InstanceState.CREATING, provider_id, self.error_class, self.code, self.message)


class CloudApi(Protocol):
    """The operations that each cloud implements. All methods block and let the SDK's exceptions propagate."""

    gpu_label: str

    def list_groups(self) -> list[CloudGroup]:
        """Return the node groups that are configured by name or auto-discovered."""

    def list_instances(self, group: CloudGroup) -> list[Instance]:
        """Return the machines that belong to the node group."""
        ...

    def get_launch_failure(self, group: CloudGroup, missing: int) -> LaunchFailure | None:
        """Return why the cloud failed to launch a machine that it does not list as an instance, or None.

        `missing` is the group's target size minus its number of instances.
        """

    def get_node_template(self, group: CloudGroup) -> NodeTemplate:
        """Return the template for the group's new nodes. Raises ValueError if the group is misconfigured."""

    def resize(self, group: CloudGroup, size: int) -> None:
        """Set the node group's target size to `size` machines."""
        ...

    def delete_instances(self, group: CloudGroup, instances: Sequence[Instance]) -> None:
        """Delete the instances and lower the group's target size accordingly."""

    def is_gone(self, provider_id: str) -> bool:
        """Return whether the machine with this provider ID no longer exists.

        Return False for an ID outside the part of the cloud that this provider is configured to manage.
        """

    def translate_error(self, error: Exception) -> ProviderError:
        """Convert an exception raised by the cloud's SDK to a ProviderError."""
        ...


@dataclass(frozen=True)
class _CachedGroup:
    group: NodeGroup
    instances: tuple[Instance, ...]

    @property
    def is_settled(self) -> bool:
        running = [item for item in self.instances if item.state is InstanceState.RUNNING]
        return len(running) == len(self.instances) == self.group.target_size


class CloudProvider:
    """A `NodeProvider` backed by a `CloudApi`. All failures are raised as ProviderError."""

    def __init__(self, cloud: CloudApi, clock: Clock, scan_interval_s: float) -> None:
        self._cloud = cloud
        self._clock = clock
        self._cache_ttl_s = CACHE_TTL_SCANS * scan_interval_s
        self._lock = asyncio.Lock()
        self._cache: dict[str, _CachedGroup] = {}
        self._expires_s = float("-inf")
        self._is_changed = True
        """True if this provider has changed a group since the cache was last refreshed."""
        self._templates: dict[str, tuple[float, NodeTemplate]] = {}
        """The cached template of each group, with its expiry time."""

    async def refresh(self) -> None:
        """Reload the node groups from the cloud if the cached state has expired or a group was changed."""
        if self._is_changed or self._clock.monotonic() >= self._expires_s:
            await self._call(self._reload)

    async def list_groups(self) -> Sequence[NodeGroup]:
        """Return the node groups from the cached state of the cloud."""
        return [seen.group for seen in (await self._current()).values()]

    async def list_instances(self, group: str) -> Sequence[Instance]:
        """Return the node group's cached instances. Raises ProviderError if the group does not exist."""
        seen = (await self._current()).get(group)
        if seen is None:
            raise ProviderError(f"there is no node group {group}")
        return seen.instances

    async def increase_size(self, group: str, count: int) -> None:
        """Raise the node group's target size by `count` machines."""
        await self._call(lambda: self._increase(self._fetch_for_update(group, count), count))

    async def delete_nodes(self, group: str, names: Sequence[str]) -> None:
        """Delete the named instances from the node group and lower its target size accordingly."""
        await self._call(lambda: self._delete(self._fetch_for_update(group, len(names)), names))

    async def decrease_target_size(self, group: str, count: int) -> None:
        """Lower the node group's target size by `count`, without deleting any existing machine."""
        await self._call(lambda: self._decrease(self._fetch_for_update(group, count), count))

    async def is_gone(self, provider_id: str) -> bool:
        """Ask the cloud whether the machine with this provider ID no longer exists."""
        return await self._call(lambda: self._cloud.is_gone(provider_id))

    async def close(self) -> None:
        """Do nothing: the SDKs' connections close when their clients are discarded."""

    async def _current(self) -> dict[str, _CachedGroup]:
        if self._is_changed:
            await self._call(self._reload)
        return self._cache

    async def _call(self, work: Callable[[], T]) -> T:
        async with self._lock:
            try:
                return await asyncio.to_thread(work)
            except Exception as error:  # Each SDK, and each library beneath it, has its own exception types.
                raise self._explain(error) from None

    def _explain(self, error: Exception) -> ProviderError:
        return error if isinstance(error, ProviderError) else self._cloud.translate_error(error)

    # ---- in the thread

    def _reload(self) -> None:
        seen = {found.name: self._describe(found) for found in self._cloud.list_groups()}
        self._templates = {name: kept for name, kept in self._templates.items() if name in seen}
        is_settled = all(item.is_settled or item.group.problem for item in seen.values())
        self._expires_s = self._clock.monotonic() + (self._cache_ttl_s if is_settled else 0.0)
        self._cache, self._is_changed = seen, False

    def _describe(self, found: CloudGroup) -> _CachedGroup:
        """Fetch a node group's instances and node template, and return them in the form that is cached.

        An error is stored in the group's `problem` field, so that other groups keep working. Throttling and other
        transient errors are raised instead.
        """
        instances: list[Instance] = []
        template, problem = None, found.problem
        if not problem:
            try:
                instances = self._cloud.list_instances(found)
                instances += self._placeholders(found, _missing(found, instances))
                template = self._template(found)
            except Exception as error:
                provider_error = (
                    ProviderError(describe_error(error)) if type(error) is ValueError else self._explain(error)
                )
                if provider_error.is_transient:
                    raise provider_error from None
                problem = provider_error.message
        sizes = (found.min_size, found.max_size, found.target_size)
        node, options = (template.node, template.options) if template else (None, GroupOptions())
        return _CachedGroup(
            NodeGroup(found.name, *sizes, node, options, self._cloud.gpu_label, problem), tuple(instances)
        )

    def _placeholders(self, found: CloudGroup, missing: int) -> list[Instance]:
        failure = self._cloud.get_launch_failure(found, missing)
        if failure is None:
            return []
        names = [
            f"{PLACEHOLDER_PREFIX}{found.name}-{number}" for number in range(min(max(1, missing), MAX_GROUP_SIZE))
        ]
        return [failure.to_instance(name, name) for name in names]

    def _template(self, found: CloudGroup) -> NodeTemplate:
        now_s, kept = self._clock.monotonic(), self._templates.get(found.name)
        if kept is None or now_s >= kept[0]:
            kept = self._templates[found.name] = (now_s + self._cache_ttl_s, self._cloud.get_node_template(found))
        return kept[1]

    def _fetch_for_update(self, name: str, count: int) -> CloudGroup:
        """Fetch a group's current state before changing it, since another client may have resized it."""
        if count <= 0:
            raise ProviderError(f"node group {name} cannot be changed by {count} nodes")
        self._is_changed = True
        found = next((item for item in self._cloud.list_groups() if item.name == name), None)
        if found is None or found.problem:
            raise ProviderError(
                f"cannot scale node group {name}: {found.problem if found else 'it no longer exists'}"
            )
        return found

    def _increase(self, found: CloudGroup, count: int) -> None:
        size = found.target_size + count
        if size > found.max_size:
            raise ProviderError(f"size increase too large - desired:{size} max:{found.max_size}")
        self._cloud.resize(found, size)

    def _decrease(self, found: CloudGroup, count: int) -> None:
        """Lower the target size, but never below the instance count, or the cloud would pick machines to delete."""
        if count > _missing(found, self._cloud.list_instances(found)):
            raise ProviderError(
                f"cannot lower the target size of {found.name} by {count}: the instances already exist"
            )
        self._cloud.resize(found, found.target_size - count)

    def _delete(self, found: CloudGroup, names: Sequence[str]) -> None:
        there = {item.name: item for item in self._cloud.list_instances(found)}
        real = [name for name in dict.fromkeys(names) if not name.startswith(PLACEHOLDER_PREFIX)]
        if unknown := [name for name in real if name not in there]:
            raise ProviderError(f"not in node group {found.name}: {', '.join(unknown)}")
        going = [there[name] for name in real if there[name].state is not InstanceState.DELETING]
        working = sum(item.error_class is None for item in going)
        if working and found.target_size - working < found.min_size:
            raise ProviderError(f"min size of {found.name} reached, nodes will not be deleted")
        placeholders = sum(name.startswith(PLACEHOLDER_PREFIX) for name in names)
        headroom = found.target_size - working - found.min_size
        if (count := min(placeholders, _missing(found, list(there.values())), headroom)) > 0:
            self._cloud.resize(found, found.target_size - count)
        if going:
            self._cloud.delete_instances(found, going)


def _missing(found: CloudGroup, instances: Sequence[Instance]) -> int:
    return found.target_size - sum(item.state is not InstanceState.DELETING for item in instances)
