"""The order of admission and what a plug-in sees.

Mutating plug-ins may change `obj` in place; validating ones may only refuse. Both raise ApiError. The verbs call
`mutate` before and `validate` after the kind's own strategy.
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
"""Group and plural."""


class Operation(Enum):
    CREATE = "CREATE"
    UPDATE = "UPDATE"
    DELETE = "DELETE"
    CONNECT = "CONNECT"


@dataclass
class PluginCall:
    """What one plug-in asked about an object, and may have to ask again."""

    eligible: dict[tuple[str, str], None] = field(default_factory=dict)
    """Those that were asked and may be asked again."""
    due: dict[tuple[str, str], None] = field(default_factory=dict)
    """Those after whose call the object was changed."""
    last_output: JsonObject | None = None

    def begin(self, obj: JsonObject | None, *, again: bool) -> None:
        """What others made of the object since has not been seen."""
        if again and self.last_output is not None and obj != self.last_output:
            self.due = dict(self.eligible)

    def end(self, obj: JsonObject | None) -> None:
        self.last_output = meta.copy_object(obj) if obj is not None else None


@dataclass
class Reinvocation:
    """Whether what changed an object is asked about it once more (reinvocationPolicy)."""

    wanted: bool = False
    """A webhook or policy changed the object: everything that mutates runs once more."""
    again: bool = False
    """That second time."""
    webhooks: PluginCall = field(default_factory=PluginCall)
    policies: PluginCall = field(default_factory=PluginCall)


@dataclass(slots=True)
class Attributes:
    operation: Operation
    request: Request
    obj: JsonObject | None
    """In the stored version; None on delete."""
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
        """Made for those who ask: most requests concern no webhook and no policy."""
        if self._reinvocation is None:
            self._reinvocation = Reinvocation()
        return self._reinvocation

    @property
    def wants_again(self) -> bool:
        """Whether what mutates is to run once more."""
        return self._reinvocation is not None and self._reinvocation.wanted

    @property
    def is_dry_run(self) -> bool:
        return self.dry_run or self.request.write.dry_run

    @property
    def name(self) -> str:
        """Of the object that is judged: one that is made has the name in it, whatever the request says."""
        if self.operation is Operation.CREATE and not self.subresource and self.obj is not None:
            return meta.name(self.obj)
        return self.request.name or meta.name(self.obj or {})

    @property
    def namespace(self) -> str:
        """A Namespace is in itself (apiserver `request.NewRequestInfo`)."""
        if self.kind.kind == "Namespace" and not self.kind.group:
            return self.name
        return self.request.namespace

    def note(self, key: str, value: str, level: AuditLevel = AuditLevel.METADATA) -> None:
        """Say something of the request in the audit log, where that has `level`; `key` is PREFIX/NAME."""
        if self.request.audit is not None:
            self.request.audit.admitted(key, value, level)

    def forbidden(self, detail: str) -> errors.ApiError:
        """The 403 of a plug-in (apiserver `admission.NewForbidden`)."""
        served = self.request.served
        return errors.forbidden(served.group, served.plural, self.name, detail)

    def is_for(self, group: str, plural: str, subresource: str = "") -> bool:
        kind = self.kind
        return kind.group == group and kind.plural == plural and self.subresource == subresource


class Plugin:
    """One admission rule; what it does not override it lets pass."""

    name = ""
    about: frozenset[Resource] | None = None
    """The resources, with their subresources, that it has to do with; None: it may be any."""
    configured_by: Collection[object] = (None,)
    """A live view of the objects that tell it what to do, if there are such: without any it is not asked."""

    async def mutate(self, attributes: Attributes) -> None:
        """Change `attributes.obj` in place, or raise ApiError."""

    async def validate(self, attributes: Attributes) -> None:
        """Raise ApiError to refuse."""


class FieldRules(Plugin):
    """Rules of an object's fields that need what a kind has not, such as a compiler."""

    async def faults(self, attributes: Attributes) -> list[FieldError]:
        """Asked of objects that their kind refuses, too: fields may be missing or make no sense."""
        raise NotImplementedError

    async def validate(self, attributes: Attributes) -> None:
        """Raises ApiError 422."""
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
        """Those that mutate and those that validate; for None, where only the general ones do."""
        found = [one for one in self.plugins if one.about is None or resource in one.about]
        return (
            tuple(one for one in found if type(one).mutate is not Plugin.mutate),
            tuple(one for one in found if type(one).validate is not Plugin.validate),
        )

    def _plugins_for(self, attributes: Attributes) -> tuple[tuple[Plugin, ...], tuple[Plugin, ...]]:
        kind = attributes.kind
        return self._by_resource.get((kind.group, kind.plural), self._any)

    async def mutate(self, attributes: Attributes) -> None:
        """Every plug-in in order; once more when a webhook changed the object. Raises ApiError."""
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
        """Raises ApiError."""
        begun_s, rejected = self._clock.monotonic(), "true"
        try:
            for plugin in self._plugins_for(attributes)[1]:
                if plugin.configured_by:
                    await plugin.validate(attributes)
            rejected = "false"
        finally:
            self._steps.observe(self._clock.monotonic() - begun_s, "validate", attributes.operation.value, rejected)

    async def refusal(self, attributes: Attributes, failures: list[FieldError]) -> errors.ApiError:
        """The 422 of an object that its kind refuses: with all that is wrong, not only what the kind finds."""
        for plugin in self._plugins_for(attributes)[1]:
            if isinstance(plugin, FieldRules):
                failures = failures + await plugin.faults(attributes)
        kind = attributes.kind
        return errors.invalid(kind.group, kind.kind, meta.name(attributes.obj or {}), failures)

    async def admit(self, attributes: Attributes) -> None:
        """Both, for what is no change of a stored object (bindings, evictions, connections). Raises ApiError."""
        await self.mutate(attributes)
        await self.validate(attributes)
