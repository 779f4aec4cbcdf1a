"""Pure code that parses a route's rules and records which are unsupported, independent of any Gateway.

An unsupported rule responds with 500 to the requests that it matches. Otherwise they would fall through to a broader
rule that may lack its filters.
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
"""The supported fields of a rule. The CRDs of the experimental channel have more."""
_MATCHES: Final[dict[str, tuple[Callable[[JsonObject], Match], JsonObject]]] = {
    "HTTPRoute": (matches.of_http, {"path": {"type": "PathPrefix", "value": "/"}}),
    "GRPCRoute": (matches.of_grpc, {}),
}
"""For each route kind, the function that parses a match, and the default match of a rule that has none."""


@dataclass(frozen=True)
class Target:
    """The backend and filters for a weighted share of a rule's requests."""

    weight: int = 1
    backend: Backend | None = None
    """The backend. If None, the requests are redirected by a filter or else fail."""
    filters: Filters = field(default_factory=Filters)


@dataclass
class Rule:
    matches: list[Match] = field(default_factory=list)
    targets: list[Target] = field(default_factory=lambda: [Target()])
    timeout_s: float | None = None
    """How long a backend may be silent. 0 means no limit, and None means the default."""


@dataclass
class Route:
    obj: JsonObject
    rules: list[Rule] = field(default_factory=list)
    unresolved: Problem | None = None
    dropped: list[str] = field(default_factory=list)
    """The reason for each rule that is not supported."""
    left_out: list[str] = field(default_factory=list)
    """The reason for each listener that cannot serve the route although others of the same parent do."""
    policies: list[TlsPolicy] = field(default_factory=list)
    """The BackendTLSPolicies that target the route's backends."""
    parents: list[tuple[JsonObject, Problem | None]] = field(default_factory=list)
    """The parentRefs that belong to this controller, each with the reason for its rejection, if any."""

    @property
    def kind(self) -> str:
        return str(self.obj["kind"])

    @property
    def refused(self) -> Problem | None:
        """The reason for rejecting the whole route, which applies if every rule was dropped."""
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
        """Fill `rule` from its spec.

        Raises ProblemError if it is not supported. The rule then keeps its valid matches, and their requests fail.
        """
        self._fill_matches(rule, spec)
        if unknown := [name for name in spec if name not in _KNOWN]:
            raise ProblemError(UNSUPPORTED, f"not supported: {', '.join(unknown)}")
        if timeouts := [durations.parse_go(text) for text in (spec.get("timeouts") or {}).values()]:
            rule.timeout_s = min(filter(None, timeouts), default=0.0)
        targets = [each for each in self._targets(spec) if each.weight]
        # The CRD enforces this only when at most one backend has such a filter.
        types = [each["path"]["type"] for each in spec.get("matches") or () if "path" in each]
        if types != ["PathPrefix"] and any(each.filters.replaces_prefix for each in targets):
            raise ProblemError(UNSUPPORTED, "ReplacePrefixMatch needs exactly one match, of type PathPrefix")
        rule.targets = targets or rule.targets

    def _fill_matches(self, rule: Rule, spec: JsonObject) -> None:
        """Add every valid match to the rule. Afterwards raises the first ProblemError, if a match was invalid."""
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
                self._note(
                    Problem(
                        "InvalidKind", f"ExtensionRef {found.extension} is not a filter that this controller supports"
                    )
                )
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
        """Record an unresolved reference. The condition keeps the first reason and lists all the messages."""
        before = self._route.unresolved
        if before is None:
            self._route.unresolved = problem
        elif problem.message not in before.message:
            self._route.unresolved = before._replace(message=f"{before.message}; {problem.message}")
