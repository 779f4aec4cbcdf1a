"""What a route means, whichever Gateway serves it: its rules, and what of them cannot be done. Pure.

A rule that cannot be done answers 500 for what it matches, rather than leave its requests to a wider rule that may
lack its filters.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.ingress.gateway import filters, matches
from argosy.control_plane.ingress.gateway.backends import Backend, Backends, TlsPolicy
from argosy.control_plane.ingress.gateway.filters import Filters
from argosy.control_plane.ingress.gateway.matches import Match
from argosy.control_plane.ingress.gateway.problems import UNSUPPORTED, Problem, ProblemError
from argosy.objects import durations, meta
from argosy.objects.types import JsonObject

_KNOWN: Final = ("name", "matches", "filters", "backendRefs", "timeouts")
"""Of a rule; the definitions of the experimental channel have more."""
_MATCHES: Final[dict[str, tuple[Callable[[JsonObject], Match], JsonObject]]] = {
    "HTTPRoute": (matches.of_http, {"path": {"type": "PathPrefix", "value": "/"}}),
    "GRPCRoute": (matches.of_grpc, {}),
}
"""By kind, what reads a match, and the one that a rule without any has."""


@dataclass(frozen=True)
class Target:
    """What becomes of a share of a rule's requests."""

    weight: int = 1
    backend: Backend | None = None
    """None: they are redirected, or else fail."""
    filters: Filters = field(default_factory=Filters)


@dataclass
class Rule:
    matches: list[Match] = field(default_factory=list)
    targets: list[Target] = field(default_factory=lambda: [Target()])
    timeout_s: float | None = None
    """How long a backend may be silent; 0: for ever. None: as usual."""


@dataclass
class Route:
    obj: JsonObject
    rules: list[Rule] = field(default_factory=list)
    unresolved: Problem | None = None
    dropped: list[str] = field(default_factory=list)
    """For each rule that cannot be done, why."""
    left_out: list[str] = field(default_factory=list)
    """For each listener that cannot serve it while others of the same parent do, why."""
    policies: list[TlsPolicy] = field(default_factory=list)
    """Those that say something about its backends."""
    parents: list[tuple[JsonObject, Problem | None]] = field(default_factory=list)
    """Its parentRefs that are ours, each with why it is not accepted there."""

    @property
    def kind(self) -> str:
        return str(self.obj["kind"])

    @property
    def refused(self) -> Problem | None:
        """When nothing of it can be done."""
        everything = self.dropped and len(self.dropped) == len(self.rules)
        return Problem(UNSUPPORTED, "; ".join(self.dropped)) if everything else None


def read(obj: JsonObject, backends: Backends) -> Route:
    route = Route(obj)
    reader = _Reader(route, backends)
    for number, spec in enumerate(meta.spec(obj).get("rules") or ()):
        rule = Rule()
        route.rules.append(rule)
        try:
            reader.fill(rule, spec)
        except ProblemError as error:
            route.dropped.append(f"Dropped Rule {spec.get('name', number)}: {error}")
    return route


class _Reader:
    def __init__(self, route: Route, backends: Backends) -> None:
        self._route = route
        self._backends = backends

    def fill(self, rule: Rule, spec: JsonObject) -> None:
        """Raises ProblemError; the rule then has the matches that could be read, and fails for them."""
        self._fill_matches(rule, spec)
        if unknown := [name for name in spec if name not in _KNOWN]:
            raise ProblemError(UNSUPPORTED, f"not supported: {', '.join(unknown)}")
        if timeouts := [durations.parse_go(text) for text in (spec.get("timeouts") or {}).values()]:
            rule.timeout_s = min(filter(None, timeouts), default=0.0)
        targets = [each for each in self._targets(spec) if each.weight]
        # The definition sees to this only while at most one backend has such a filter.
        types = [each["path"]["type"] for each in spec.get("matches") or () if "path" in each]
        if types != ["PathPrefix"] and any(each.filters.replaces_prefix for each in targets):
            raise ProblemError(UNSUPPORTED, "ReplacePrefixMatch needs exactly one match, of type PathPrefix")
        rule.targets = targets or rule.targets

    def _fill_matches(self, rule: Rule, spec: JsonObject) -> None:
        """Raises ProblemError, after all were tried."""
        if self._route.kind not in _MATCHES:
            return
        (reading, everything), errors = _MATCHES[self._route.kind], []
        for each in spec.get("matches") or [everything]:
            try:
                rule.matches.append(reading(each))
            except ProblemError as error:
                errors.append(error)
        if errors:
            raise errors[0]

    def _targets(self, spec: JsonObject) -> Iterator[Target]:
        for reference in spec.get("backendRefs") or [{}]:
            weight, backend = reference.get("weight", 1), self._backend(reference) if reference else None
            found = filters.read([*(spec.get("filters") or ()), *(reference.get("filters") or ())], self._backend)
            if found.extension:
                self._note(Problem("InvalidKind", f"ExtensionRef {found.extension} is no filter of this controller"))
                yield Target(weight)
            else:
                yield Target(weight, backend, found)

    def _backend(self, reference: JsonObject) -> Backend | None:
        try:
            return self._backends.find(self._route.obj, reference, self._route.policies)
        except ProblemError as error:
            self._note(error.problem)
            return None

    def _note(self, problem: Problem) -> None:
        """A condition has one reason, the first; its message tells of all."""
        before = self._route.unresolved
        if before is None:
            self._route.unresolved = problem
        elif problem.message not in before.message:
            self._route.unresolved = before._replace(message=f"{before.message}; {problem.message}")
