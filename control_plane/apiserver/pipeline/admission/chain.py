"""The admission chain, the plugin interface, and the request attributes that plugins receive.

Mutating plugins may change `obj` in place, while validating plugins may only reject. Both reject by raising ApiError.
The verb handlers call `mutate` before the kind's own strategy and `validate` after it.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from enum import Enum

from argosy.control_plane.apiserver.access.audit.policy import AuditLevel
from argosy.control_plane.apiserver.pipeline.admission.metrics import AdmissionMetrics
from argosy.control_plane.apiserver.state.request import Request, User
from argosy.kinds.kind import Kind
from argosy.objects import errors, meta
from argosy.objects.errors import FieldError
from argosy.objects.types import JsonObject

Resource = tuple[str, str]
"""An API group and a plural resource name."""


class Operation(Enum):
    CREATE = "CREATE"
    UPDATE = "UPDATE"
    DELETE = "DELETE"
    CONNECT = "CONNECT"


@dataclass
class PluginCall:
    """The reinvocation state of the mutating webhooks, or of the mutating policies, for one request."""

    eligible: dict[tuple[str, str], None] = field(default_factory=dict)
    """The webhooks or policies that have been called and allow reinvocation."""
    due: dict[tuple[str, str], None] = field(default_factory=dict)
    """The webhooks or policies that must be called again, because the object changed after their first call."""
    last_output: JsonObject | None = None

    def begin(self, obj: JsonObject | None, *, again: bool) -> None:
        """Start a pass of mutating admission.
        On the second pass, if another plugin changed the object, mark every eligible webhook or policy for
        reinvocation.
        """
        if again and self.last_output is not None and obj != self.last_output:
            self.due = dict(self.eligible)

    def end(self, obj: JsonObject | None) -> None:
        self.last_output = meta.copy_object(obj) if obj is not None else None


@dataclass
class Reinvocation:
    """The state that decides whether mutating admission runs a second time (reinvocationPolicy)."""

    wanted: bool = False
    """Whether a webhook or policy changed the object, so that all mutating plugins must run again."""
    again: bool = False
    """Whether the second pass is running."""
    webhooks: PluginCall = field(default_factory=PluginCall)
    policies: PluginCall = field(default_factory=PluginCall)


@dataclass(slots=True)
class Attributes:
    operation: Operation
    request: Request
    obj: JsonObject | None
    """The object in its storage version, or None for a delete."""
    old: JsonObject | None
    dry_run: bool = False
    _reinvocation: Reinvocation | None = None
    kind: Kind = field(init=False)
    user: User = field(init=False)
    subresource: str = field(init=False)

    def __post_init__(self) -> None:
        request = self.request
        self.kind, self.user, self.subresource = request.served.kind, request.user, request.subresource

    @property
    def reinvocation(self) -> Reinvocation:
        """The reinvocation state. It is created lazily because most requests match no webhook or policy."""
        if self._reinvocation is None:
            self._reinvocation = Reinvocation()
        return self._reinvocation

    @property
    def wants_again(self) -> bool:
        """Whether the mutating plugins must run a second time."""
        return self._reinvocation is not None and self._reinvocation.wanted

    @property
    def is_dry_run(self) -> bool:
        return self.dry_run or self.request.write.dry_run

    @property
    def name(self) -> str:
        """The name of the object being admitted. On create it comes from the object, not from the request."""
        if self.operation is Operation.CREATE and not self.subresource and self.obj is not None:
            return meta.name(self.obj)
        return self.request.name or meta.name(self.obj or {})

    @property
    def namespace(self) -> str:
        """The request's namespace. For a Namespace it is the object's own name (`request.NewRequestInfo`)."""
        if self.kind.kind == "Namespace" and not self.kind.group:
            return self.name
        return self.request.namespace

    def note(self, key: str, value: str, level: AuditLevel = AuditLevel.METADATA) -> None:
        """Add an audit annotation if the request is logged at `level` or higher. `key` has the form PREFIX/NAME."""
        if self.request.audit is not None:
            self.request.audit.admitted(key, value, level)

    def forbidden(self, detail: str) -> errors.ApiError:
        """Return the 403 error with which a plugin rejects the request (apiserver `admission.NewForbidden`)."""
        served = self.request.served
        return errors.forbidden(served.group, served.plural, self.name, detail)

    def is_for(self, group: str, plural: str, subresource: str = "") -> bool:
        kind = self.kind
        return kind.group == group and kind.plural == plural and self.subresource == subresource


class Plugin:
    """The base class of admission plugins. Both phases admit every request unless they are overridden."""

    name = ""
    about: frozenset[Resource] | None = None
    """The resources that the plugin handles, including their subresources. None means all resources."""
    configured_by: Collection[object] = (None,)
    """A live view of the objects that configure the plugin, if it has any. It is skipped while this is empty."""

    async def mutate(self, attributes: Attributes) -> None:
        """Change `attributes.obj` in place, or raise ApiError to reject the request."""

    async def validate(self, attributes: Attributes) -> None:
        """Raise ApiError to reject the request."""


class FieldRules(Plugin):
    """A plugin for field validation that needs something a kind does not have, such as a CEL compiler."""

    async def faults(self, attributes: Attributes) -> list[FieldError]:
        """Return the object's field errors.

        This is also called for objects that failed their kind's validation, so fields may be missing or invalid.
        """
        raise NotImplementedError

    async def validate(self, attributes: Attributes) -> None:
        """Reject the object with ApiError 422 if `faults` finds any errors."""
        if found := await self.faults(attributes):
            kind = attributes.kind
            raise errors.invalid(kind.group, kind.kind, meta.name(attributes.obj or {}), found)


class Chain:
    def __init__(self, plugins: Sequence[Plugin], metrics: AdmissionMetrics) -> None:
        self._clock, self._steps = metrics.clock, metrics.steps
        self.plugins = tuple(plugins)
        self._any = self._concerned(None)
        named = frozenset[Resource]().union(*(one.about for one in plugins if one.about is not None))
        self._by_resource = {resource: self._concerned(resource) for resource in named}

    def _concerned(self, resource: Resource | None) -> tuple[tuple[Plugin, ...], tuple[Plugin, ...]]:
        """Return the mutating and the validating plugins for a resource. None selects only the general plugins."""
        found = [one for one in self.plugins if one.about is None or resource in one.about]
        return (
            tuple(one for one in found if type(one).mutate is not Plugin.mutate),
            tuple(one for one in found if type(one).validate is not Plugin.validate),
        )

    def _plugins_for(self, attributes: Attributes) -> tuple[tuple[Plugin, ...], tuple[Plugin, ...]]:
        kind = attributes.kind
        return self._by_resource.get((kind.group, kind.plural), self._any)

    async def mutate(self, attributes: Attributes) -> None:
        """Run the mutating plugins in order, and again if a webhook or policy changed the object.

        Raises ApiError if a plugin rejects the request.
        """
        mutating, _ = self._plugins_for(attributes)
        begun_s, rejected = self._clock.monotonic(), "true"
        try:
            for plugin in mutating:
                if plugin.configured_by:
                    await plugin.mutate(attributes)
            if attributes.wants_again:
                attributes.reinvocation.again = True
                for plugin in mutating:
                    await plugin.mutate(attributes)
            rejected = "false"
        finally:
            self._steps.observe(self._clock.monotonic() - begun_s, "admit", attributes.operation.value, rejected)

    async def validate(self, attributes: Attributes) -> None:
        """Run the validating plugins in order. Raises ApiError if one rejects the request."""
        begun_s, rejected = self._clock.monotonic(), "true"
        try:
            for plugin in self._plugins_for(attributes)[1]:
                if plugin.configured_by:
                    await plugin.validate(attributes)
            rejected = "false"
        finally:
            self._steps.observe(self._clock.monotonic() - begun_s, "validate", attributes.operation.value, rejected)

    async def refusal(self, attributes: Attributes, failures: list[FieldError]) -> errors.ApiError:
        """Return the 422 error for an invalid object, combining `failures` with the errors of FieldRules plugins."""
        for plugin in self._plugins_for(attributes)[1]:
            if isinstance(plugin, FieldRules):
                failures = failures + await plugin.faults(attributes)
        kind = attributes.kind
        return errors.invalid(kind.group, kind.kind, meta.name(attributes.obj or {}), failures)

    async def admit(self, attributes: Attributes) -> None:
        """Run both phases back to back, for requests such as bindings, evictions and connections.

        These do not submit a stored object. Raises ApiError if a plugin rejects the request.
        """
        await self.mutate(attributes)
        await self.validate(attributes)
