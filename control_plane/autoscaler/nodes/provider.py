"""Where nodes come from: groups of like machines, as clouds have them. What a provider says is checked here.

Modelled on upstream's cloudprovider.CloudProvider and NodeGroup. A provider that is away or says what cannot be never
makes the autoscaler act: `read` gives a reason for each group that it must leave alone.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field, fields, replace
from enum import Enum
from typing import Final, Protocol, runtime_checkable

from argosy.control_plane.autoscaler.node_config import Settings
from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling import resources

MAX_SIZE: Final = 100_000
"""No group of nodes is larger; a number above is an error, not a wish."""


class ProviderError(Exception):
    """The provider could not do it. `busy`: only for the moment, which says nothing about the group."""

    def __init__(self, message: str, code: str = "cloudProviderError", *, busy: bool = False) -> None:
        super().__init__(message)
        self.message = message
        self.code = code
        self.busy = busy


class InstanceState(Enum):
    RUNNING = "running"
    CREATING = "creating"
    DELETING = "deleting"


class ErrorClass(Enum):
    """Why an instance could not be made."""

    OUT_OF_RESOURCES = "OutOfResource"
    QUOTA_EXCEEDED = "QuotaExceeded"
    OTHER = "Other"


@dataclass(frozen=True)
class Instance:
    """A machine of a group, by the provider's `name` for it. Its Node is the one whose spec.providerID is
    `provider_id`, or else the one of that name."""

    name: str
    state: InstanceState = InstanceState.RUNNING
    provider_id: str = ""
    error_class: ErrorClass | None = None
    error_code: str = ""
    error_message: str = ""


@dataclass(frozen=True)
class GroupOptions:
    """What holds for one group instead of the flag of the same name; None leaves it to the flag."""

    scale_down_utilization_threshold: float | None = None
    scale_down_gpu_utilization_threshold: float | None = None
    scale_down_unneeded_time: float | None = None
    scale_down_unready_time: float | None = None
    max_node_provision_time: float | None = None
    max_node_startup_time: float | None = None
    ignore_daemonsets_utilization: bool | None = None
    zero_or_max_node_scaling: bool | None = None
    """The group has all its nodes or none. There is no flag for it."""

    def over(self, settings: Settings) -> Settings:
        """What holds for the group."""
        own = {name: value for name, value in vars(self).items() if value is not None and hasattr(settings, name)}
        return replace(settings, **own) if own else settings

    @staticmethod
    def of_flags(flags: Settings) -> GroupOptions:
        """What holds for a group that says nothing."""
        return GroupOptions(**{item.name: getattr(flags, item.name, None) for item in fields(GroupOptions)})


@dataclass(frozen=True)
class Group:
    """`template` is a Node as a new one of the group would register. Without one the group grows only once it was
    seen with a node."""

    name: str
    min_size: int
    max_size: int
    target_size: int
    template: JsonObject | None
    options: GroupOptions = GroupOptions()
    gpu_label: str = ""
    """The label by which this cloud's nodes name their kind of GPU."""
    problem: str = ""
    """Why the provider wants it left alone for now."""


class NodeProvider(Protocol):
    """Every method raises ProviderError."""

    async def refresh(self) -> None:
        """Called before each look at the cluster; a provider may bring what it remembers up to date."""

    async def groups(self) -> Sequence[Group]: ...

    async def instances(self, group: str) -> Sequence[Instance]: ...

    async def increase(self, group: str, count: int) -> None:
        """Raise the target by `count`."""

    async def delete_nodes(self, group: str, names: Sequence[str]) -> None:
        """Take these instances away and lower the target by as many."""

    async def decrease_target(self, group: str, count: int) -> None:
        """Take back a wish for nodes that have not come; deletes none."""

    async def close(self) -> None: ...


@runtime_checkable
class Prices(Protocol):
    """What a provider offers besides, if it can, for the price expander: costs of an hour. Raises ProviderError."""

    async def node_price(self, node: JsonObject) -> float:
        """`node` is a Node of one of its groups, or a template."""

    async def pod_price(self, pod: JsonObject) -> float:
        """On a machine that would fit it exactly."""


@runtime_checkable
class NeedsNodes(Protocol):
    """A provider that must know more of an instance than its name."""

    def use_nodes(self, find: Callable[[str], JsonObject | None]) -> None:
        """`find` gives the Node that has a provider ID, or else that name."""


@dataclass(frozen=True)
class Offer:
    """What the provider said in one look."""

    groups: dict[str, Group] = field(default_factory=dict)
    instances: dict[str, tuple[Instance, ...]] = field(default_factory=dict)
    problems: dict[str, str] = field(default_factory=dict)
    """Groups that are left alone, and why."""

    @property
    def gpu_label(self) -> str:
        return next((group.gpu_label for group in self.groups.values() if group.gpu_label), "")


async def read(provider: NodeProvider) -> Offer:
    """One look at everything. Raises ProviderError when nothing of it can be used."""
    await provider.refresh()
    offer = Offer()
    listed = await provider.groups()
    for group in listed:
        if group.name in offer.groups:
            raise ProviderError(f"node group {group.name} is listed twice")
        offer.groups[group.name] = group
        problem = group.problem or impossible(group)
        if problem:
            offer.problems[group.name] = problem
    for name in offer.groups:
        try:
            offer.instances[name] = tuple(await provider.instances(name))
        except ProviderError as error:
            offer.instances[name] = ()
            offer.problems.setdefault(name, f"its instances are not known: {error.message}")
    _check_instances(offer)
    return offer


def impossible(group: Group) -> str:
    """Why a group cannot be as it is said to be; empty when it can."""
    for name, value in (("minimum", group.min_size), ("maximum", group.max_size), ("target", group.target_size)):
        if isinstance(value, bool) or not isinstance(value, int):
            return f"its {name} size is no whole number: {value}"
        if not 0 <= value <= MAX_SIZE:
            return f"its {name} size is {value}"
    if group.min_size > group.max_size:
        return f"its minimum size {group.min_size} is above its maximum size {group.max_size}"
    for name, option in asdict(group.options).items():
        if option is not None and not 0 <= option <= (1 if name.endswith("threshold") else math.inf):
            return f"its option {name.replace('_', '-')} is {option}"
    return "" if group.template is None else _impossible_template(group.template)


def _impossible_template(template: JsonObject) -> str:
    try:
        amounts = resources.allocatable(template)
        meta.labels(template).items()
        taints = [(taint["key"], taint["effect"]) for taint in meta.spec(template).get("taints") or ()]
    except (AttributeError, TypeError, KeyError, ValueError):
        return "its template is no Node"
    if amounts.get(resources.CPU, 0) <= 0 or amounts.get(resources.MEMORY, 0) <= 0:
        return "its template has no cpu or no memory"
    if amounts.get(resources.PODS, 0) <= 0 or not all(key and effect for key, effect in taints):
        return "its template takes no pods, or has a taint without key or effect"
    return ""


def _check_instances(offer: Offer) -> None:
    """An instance belongs to one group; one that is named twice makes both doubtful."""
    owners: dict[str, str] = {}
    for name, instances in offer.instances.items():
        for instance in instances:
            if not instance.name:
                offer.problems.setdefault(name, "an instance has no name")
                continue
            other = owners.setdefault(instance.name, name)
            if other != name:
                for doubtful in (other, name):
                    offer.problems.setdefault(doubtful, f"instance {instance.name} is in groups {other} and {name}")
        if len({instance.name for instance in instances}) < len(instances):
            offer.problems.setdefault(name, "an instance is listed twice")
