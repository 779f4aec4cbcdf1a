"""Load and validate the audit.k8s.io/v1 Policy in `--audit-policy-file`. Errors name the invalid field.

Rules and messages follow k8s.io/apiserver `pkg/audit/policy/reader.go` and `pkg/apis/audit/validation/validation.go`.
Upstream logs and drops unknown fields, so a rule with a typo (`verb` for `verbs`) matches everything. Argosy rejects
them.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from argosy import yaml_io
from argosy.control_plane.apiserver.access.audit.policy import (
    LEVEL_NAMES,
    LEVELS,
    AuditLevel,
    AuditPolicy,
    AuditRule,
    GroupResources,
    Stage,
)
from argosy.objects import names
from argosy.objects.errors import FieldError, invalid_value, not_supported, required, type_invalid

API_VERSION: Final = "audit.k8s.io/v1"
MAX_BYTES: Final = 3 << 20
_TOP: Final = ("apiVersion", "kind", "metadata", "rules", "omitStages", "omitManagedFields")
_RULE: Final = (
    *("level", "users", "userGroups", "verbs", "resources", "namespaces", "nonResourceURLs"),
    *("omitStages", "omitManagedFields"),
)
_RESOURCES: Final = ("group", "resources", "resourceNames")


def load(path: str) -> AuditPolicy:
    """Load a policy file. Raises ValueError, naming the file and every invalid field, if it is unusable."""
    try:
        with open(path, "rb") as file:
            text = file.read(MAX_BYTES + 1)
    except OSError as error:
        raise ValueError(f"cannot read the audit policy {path}: {error.strerror}") from None
    try:
        if len(text) > MAX_BYTES:
            raise ValueError(f"the file is larger than {MAX_BYTES} bytes")
        return parse(text)
    except ValueError as error:
        raise ValueError(f"invalid audit policy {path}: {error}") from None


def parse(text: bytes) -> AuditPolicy:
    """Parse a policy from YAML. Raises ValueError listing every validation error."""
    try:
        loaded, duplicates, _ = yaml_io.first(text)
    except yaml_io.YamlError as error:
        raise ValueError(f"yaml: {error}") from None
    if not isinstance(loaded, dict):
        raise ValueError("the document must be an object")
    if duplicates:
        raise ValueError(", ".join(map(str, duplicates)))
    given = (loaded.get("apiVersion"), loaded.get("kind"))
    if given != (API_VERSION, "Policy"):
        raise ValueError(f"apiVersion and kind must be {API_VERSION} and Policy, not {given[0]} and {given[1]}")
    reading = _Reading()
    rules = reading.policy(loaded)
    if reading.errors:
        raise ValueError(", ".join(str(error) for error in reading.errors))
    return AuditPolicy(rules)


class _Reading:
    """The parser for one policy. It collects invalid fields in `errors` and continues past them."""

    def __init__(self) -> None:
        self.errors: list[FieldError] = []

    def policy(self, given: Mapping[Any, Any]) -> list[AuditRule]:
        self._known(given, _TOP, "")
        omitted = self._stages(given, "")
        omits = self._flag(given, "")
        listed = given.get("rules")
        if not isinstance(listed, list) or not listed:
            self.errors.append(required("rules", "a policy without rules would record nothing"))
            return []
        return [self._rule(item, f"rules[{index}]", omitted, bool(omits)) for index, item in enumerate(listed)]

    def _rule(self, given: Any, path: str, omitted: frozenset[Stage], omits: bool) -> AuditRule:
        if not isinstance(given, dict):
            self.errors.append(type_invalid(path, given, "must be an object"))
            return AuditRule(AuditLevel.NONE)
        self._known(given, _RULE, f"{path}.")
        own = self._flag(given, f"{path}.")
        rule = AuditRule(
            self._level(given.get("level"), f"{path}.level"),
            users=self._texts(given, "users", path),
            groups=self._texts(given, "userGroups", path),
            verbs=self._texts(given, "verbs", path),
            resources=self._resources(given.get("resources"), f"{path}.resources"),
            namespaces=self._texts(given, "namespaces", path),
            paths=self._paths(given, path),
            omitted=omitted | self._stages(given, f"{path}."),
            omits_managed_fields=omits if own is None else own,
        )
        if rule.paths and (rule.resources or rule.namespaces):
            detail = "rules cannot apply to both regular resources and non-resource URLs"
            self.errors.append(invalid_value(f"{path}.nonResourceURLs", list(rule.paths), detail))
        return rule

    def _level(self, given: Any, path: str) -> AuditLevel:
        if given is None or given == "":
            self.errors.append(required(path))
        elif not isinstance(given, str) or given not in LEVELS:
            self.errors.append(not_supported(path, given, LEVEL_NAMES))
        else:
            return LEVELS[given]
        return AuditLevel.NONE

    def _resources(self, given: Any, path: str) -> tuple[GroupResources, ...]:
        found: list[GroupResources] = []
        if given is not None and not isinstance(given, list):
            self.errors.append(type_invalid(path, given, "must be a list"))
            return ()
        for index, item in enumerate(given or ()):
            where = f"{path}[{index}]"
            if not isinstance(item, dict):
                self.errors.append(type_invalid(where, item, "must be an object with group and resources"))
                continue
            self._known(item, _RESOURCES, f"{where}.")
            group = item.get("group")
            if group and (not isinstance(group, str) or names.check_subdomain(group)):
                detail = "must be the name of an API group, without its version"
                self.errors.append(invalid_value(f"{where}.group", group, detail))
            listed, named = self._texts(item, "resources", where), self._texts(item, "resourceNames", where)
            if named and not listed:
                detail = "using resourceNames requires at least one resource"
                self.errors.append(invalid_value(f"{where}.resourceNames", sorted(named), detail))
            found.append(GroupResources(str(group or ""), listed, named))
        return tuple(found)

    def _paths(self, given: Mapping[Any, Any], path: str) -> tuple[str, ...]:
        found = self._strings(given, "nonResourceURLs", path)
        for index, url in enumerate(found):
            where = f"{path}.nonResourceURLs[{index}]"
            if url != "*" and not url.startswith("/"):
                self.errors.append(
                    invalid_value(where, url, "non-resource URL rules must begin with a '/' character")
                )
            if "*" in url[:-1]:
                detail = "non-resource URL wildcards '*' must be the final character of the rule"
                self.errors.append(invalid_value(where, url, detail))
        return tuple(found)

    def _stages(self, given: Mapping[Any, Any], prefix: str) -> frozenset[Stage]:
        found: set[Stage] = set()
        for index, name in enumerate(self._strings(given, "omitStages", prefix.rstrip("."))):
            try:
                found.add(Stage(name))
            except ValueError:
                self.errors.append(not_supported(f"{prefix}omitStages[{index}]", name, list(Stage)))
        return frozenset(found)

    def _flag(self, given: Mapping[Any, Any], prefix: str) -> bool | None:
        value = given.get("omitManagedFields")
        if value is None or isinstance(value, bool):
            return value
        self.errors.append(type_invalid(f"{prefix}omitManagedFields", value, "must be true or false"))
        return None

    def _texts(self, given: Mapping[Any, Any], key: str, path: str) -> frozenset[str]:
        return frozenset(self._strings(given, key, path))

    def _strings(self, given: Mapping[Any, Any], key: str, path: str) -> list[str]:
        """Return the list of strings at `key`. Any other type records an error and returns an empty list."""
        value = given.get(key)
        if value is None:
            return []
        if not isinstance(value, list) or not all(isinstance(item, str) for item in value):
            self.errors.append(type_invalid(f"{path}.{key}" if path else key, value, "must be a list of strings"))
            return []
        return value

    def _known(self, given: Mapping[Any, Any], names: tuple[str, ...], prefix: str) -> None:
        self.errors += [invalid_value(f"{prefix}{key}", key, "unknown field") for key in given if key not in names]
