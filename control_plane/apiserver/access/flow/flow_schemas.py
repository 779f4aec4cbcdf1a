"""Match requests against FlowSchemas, following k8s.io/apiserver `pkg/util/flowcontrol/rule.go`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from argosy.control_plane.apiserver.access.auth.attributes import Action
from argosy.control_plane.apiserver.state.request import User
from argosy.objects.types import JsonObject

EVERY: Final = "*"
ACCOUNT: Final = "system:serviceaccount:"


def matches(spec: JsonObject, action: Action) -> bool:
    """Return whether the spec of a valid FlowSchema matches the action."""
    about = _is_about_path if action.path else _is_about_resource
    rules = "nonResourceRules" if action.path else "resourceRules"
    return any(
        any(_is_subject(subject, action.user) for subject in each["subjects"])
        and any(about(rule, action) for rule in each.get(rules) or ())
        for each in spec.get("rules") or ()
    )


def _is_subject(subject: JsonObject, user: User) -> bool:
    if subject["kind"] == "User":
        return subject["user"]["name"] in (EVERY, user.name)
    if subject["kind"] == "Group":
        return subject["group"]["name"] == EVERY or subject["group"]["name"] in user.groups
    account = subject["serviceAccount"]
    name = f"{ACCOUNT}{account['namespace']}:{account['name']}"
    return user.name.startswith(name.removesuffix(EVERY)) if account["name"] == EVERY else user.name == name


def _is_about_resource(rule: JsonObject, action: Action) -> bool:
    return (
        _holds(rule["verbs"], action.verb)
        and _holds(rule["apiGroups"], action.group)
        and _holds(rule["resources"], action.full_resource)
        and (
            _holds(rule.get("namespaces") or (), action.namespace)
            if action.namespace
            else bool(rule.get("clusterScope"))
        )
    )


def _is_about_path(rule: JsonObject, action: Action) -> bool:
    return _holds(rule["verbs"], action.verb) and any(
        url in (EVERY, action.path) or action.path.startswith(url.removesuffix(EVERY).rstrip("/") + "/")
        for url in rule["nonResourceURLs"]
    )


def _holds(listed: Sequence[str], value: str) -> bool:
    return EVERY in listed or value in listed
