"""The RBAC authorizer, which works on the cached roles and bindings.

Bindings are indexed by subject and updated incrementally from the cache, so a decision examines only the caller's own
bindings, and a changed binding costs one index update. Aggregated ClusterRoles are resolved on demand.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.apiserver.access.auth import policy_rules
from argosy.control_plane.apiserver.access.auth.attributes import NO_OPINION, Action, Decision
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.cache.events import Change
from argosy.control_plane.apiserver.state.cache.resource_cache import ALL, ResourceCache
from argosy.control_plane.apiserver.state.cache.watcher import Watcher
from argosy.control_plane.apiserver.state.request import User
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.types.memo import Memo
from argosy.objects import meta, selectors
from argosy.objects.types import JsonObject

GROUP: Final = "rbac.authorization.k8s.io"
MASTERS: Final = "system:masters"

EVERYTHING: Final[tuple[JsonObject, ...]] = (
    {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]},
    {"verbs": ["*"], "nonResourceURLs": ["*"]},
)

Subject = tuple[str, str]
"""A pair of "User" or "Group" and a name. ServiceAccounts count as users."""
Grant = tuple[Sequence[str], Decision]
"""The object names that a decision applies to, and the decision. No names means all objects."""
QUESTIONS: Final = 4096
QUESTION_CHARS: Final = 1024
"""The length limit of a decision cache key. It is needed because any client can request an arbitrarily long path."""


@dataclass(frozen=True)
class RoleBinding:
    """The role that a RoleBinding or ClusterRoleBinding grants to one of its subjects."""

    namespace: str
    """The binding's namespace, or "" for a ClusterRoleBinding."""
    role_kind: str
    role_name: str
    reason: str
    """The authorization reason reported for requests that this binding allows."""


class _Follower(Watcher):
    """A watcher that applies binding changes to the subject index, and rebuilds it when the cache is reloaded."""

    def __init__(self, index: Rbac, cache: ResourceCache) -> None:
        super().__init__(None)
        self._index = index
        self._cache = cache

    def push(self, change: Change) -> None:
        if change.old is not None:
            self._index.forget(change.old, self._cache)
        if change.new is not None:
            self._index.learn(change.new, self._cache)

    def close(self) -> None:
        self._index.rebuild(self._cache)


class _Forgetter(Watcher):
    """A watcher that calls `forget` whenever a cache changes or is reloaded."""

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(None)
        self._forget = forget

    def push(self, change: Change) -> None:
        self._forget()

    def close(self) -> None:
        self._forget()


class Rbac:
    def __init__(self, resources: Resources) -> None:
        self._roles = resources.require(GROUP, "roles").cache
        self._cluster_roles = resources.require(GROUP, "clusterroles").cache
        self._bindings = resources.require(GROUP, "rolebindings").cache
        self._cluster_bindings = resources.require(GROUP, "clusterrolebindings").cache
        self._by_subject: dict[Subject, dict[tuple[str, str], RoleBinding]] = {}
        self._aggregated: dict[str, tuple[int, list[JsonObject]]] = {}
        for cache in (self._bindings, self._cluster_bindings):
            cache.watch(_Follower(self, cache), (ALL, ""), None)
        self._grants = Memo[tuple[object, ...], list[Grant]](QUESTIONS)
        """Cached grants. The key omits the object name, because clients repeat a request for many objects."""
        for cache in (self._roles, self._cluster_roles, self._bindings, self._cluster_bindings):
            cache.watch(_Forgetter(self._forget_grants), (ALL, ""), None)

    # Subject index

    def learn(self, entry: Entry, cache: ResourceCache) -> None:
        for subject, described in _subjects(entry.obj):
            self._by_subject.setdefault(subject, {})[cache.prefix, entry.key] = _binding(entry.obj, described)

    def forget(self, entry: Entry, cache: ResourceCache) -> None:
        for subject, _ in _subjects(entry.obj):
            held = self._by_subject.get(subject)
            if held is not None:
                held.pop((cache.prefix, entry.key), None)
                if not held:
                    del self._by_subject[subject]

    def rebuild(self, cache: ResourceCache) -> None:
        for subject in list(self._by_subject):
            held = self._by_subject[subject]
            for key in [key for key in held if key[0] == cache.prefix]:
                del held[key]
            if not held:
                del self._by_subject[subject]
        for entry in cache.entries():
            self.learn(entry, cache)

    def _forget_grants(self) -> None:
        """Replace the memo rather than clear it, because a thread in mid-decision may still write to the old one."""
        self._grants = Memo(QUESTIONS)

    # Decisions

    def decide(self, action: Action) -> Decision:
        if MASTERS in action.user.groups:
            return Decision(True)
        user, verb, group, resource, subresource, namespace, _, path, _, _ = action
        question = (user.name, user.groups, verb, group, resource, subresource, namespace, path)
        known = self._grants
        grants = known.get(question)
        if grants is None:
            grants = list(self._granting(action))
            if len(repr(question)) <= QUESTION_CHARS:
                known.keep(question, grants)
        for names, decision in grants:
            if not names or action.name in names:
                return decision
        return NO_OPINION

    def _granting(self, action: Action) -> Iterator[Grant]:
        """Yield the grants for an action regardless of object name, stopping at the first that covers all names."""
        for binding in self._bindings_of(action.user):
            if binding.namespace and (action.path or binding.namespace != action.namespace):
                continue
            for rule in self._rules_of(binding):
                names = () if action.path else rule.get("resourceNames") or ()
                if policy_rules.rule_allows(rule, action._replace(name=names[0]) if names else action):
                    yield names, Decision(True, binding.reason)
                    if not names:
                        return

    def rules_for(self, user: User, namespace: str) -> list[JsonObject]:
        """Return all rules that apply to a user in a namespace, for SelfSubjectRulesReview and escalation checks."""
        if MASTERS in user.groups:
            return list(EVERYTHING)
        found: list[JsonObject] = []
        for binding in self._bindings_of(user):
            if not binding.namespace or binding.namespace == namespace:
                found += self._rules_of(binding)
        return found

    def role_rules(self, kind: str, namespace: str, name: str) -> list[JsonObject] | None:
        """Return the rules of a Role or ClusterRole, or None if it does not exist."""
        if kind == "ClusterRole":
            entry = self._cluster_roles.get(name)
            return None if entry is None else self._cluster_rules(entry)
        entry = self._roles.get(f"{namespace}/{name}")
        return None if entry is None else list(entry.obj.get("rules") or ())

    def _bindings_of(self, user: User) -> Iterator[RoleBinding]:
        yield from list(self._by_subject.get(("User", user.name), {}).values())
        for group in user.groups:
            yield from list(self._by_subject.get(("Group", group), {}).values())

    def _rules_of(self, binding: RoleBinding) -> list[JsonObject]:
        return self.role_rules(binding.role_kind, binding.namespace, binding.role_name) or []

    def _cluster_rules(self, entry: Entry) -> list[JsonObject]:
        aggregation = entry.obj.get("aggregationRule")
        if not aggregation:
            return list(entry.obj.get("rules") or ())
        cached = self._aggregated.get(entry.key)
        if cached is None or cached[0] != self._cluster_roles.changed_revision:
            cached = (self._cluster_roles.changed_revision, self.aggregate(entry.obj))
            self._aggregated[entry.key] = cached
        return cached[1]

    def aggregate(self, role: JsonObject, seen: frozenset[str] = frozenset()) -> list[JsonObject]:
        """Return the combined rules of the ClusterRoles that the role's aggregationRule selects, recursively."""
        wanted = [selectors.from_object(item) for item in role["aggregationRule"].get("clusterRoleSelectors") or ()]
        found: list[JsonObject] = []
        inner = seen | {meta.name(role)}
        for entry in self._cluster_roles.select():
            if entry.key in inner or not any(item.matches(meta.labels(entry.obj)) for item in wanted):
                continue
            more = self.aggregate(entry.obj, inner) if entry.obj.get("aggregationRule") else entry.obj.get("rules")
            found += [rule for rule in more or () if rule not in found]
        return found


def _binding(obj: JsonObject, subject: str) -> RoleBinding:
    """Build the index entry of a binding for the subject that `subject` describes.

    The reason uses upstream's wording (`plugin/pkg/auth/authorizer/rbac`).
    """
    reference, namespace = obj.get("roleRef") or {}, meta.namespace(obj)
    kind, name = str(reference.get("kind", "")), str(reference.get("name", ""))
    named = f'RoleBinding "{meta.name(obj)}/{namespace}"' if namespace else f'ClusterRoleBinding "{meta.name(obj)}"'
    return RoleBinding(namespace, kind, name, f'RBAC: allowed by {named} of {kind} "{name}" to {subject}')


def _subjects(obj: JsonObject) -> Iterator[tuple[Subject, str]]:
    """Yield the index key and a readable description of each subject of a binding."""
    for subject in obj.get("subjects") or ():
        kind, name = subject.get("kind"), str(subject.get("name", ""))
        if kind == "ServiceAccount":
            namespace = subject.get("namespace") or meta.namespace(obj)
            yield ("User", f"system:serviceaccount:{namespace}:{name}"), f'ServiceAccount "{name}/{namespace}"'
        elif kind in ("User", "Group"):
            yield (kind, name), f'{kind} "{name}"'
