"""Explains why a role binding grants nothing, and why a pod's requests to the API server are forbidden."""

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from argosy._diagnosis.refusals import Permission
from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules.phrases import (
    RuleResult,
    format_list,
    format_object_name,
    kubectl_command,
    pluralize,
    suggest_names,
    suggest_recreate,
)
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_DEFAULTS_LABEL: Final = "kubernetes.io/bootstrapping"
_FORBIDDEN: Final = re.compile(
    r'User "system:serviceaccount:(?P<namespace>[^:"]+):(?P<account>[^"]+)" cannot (?P<verb>\w+) resource '
    r'"(?P<resource>[^"]+)" in API group "(?P<group>[^"]*)"(?: in the namespace "(?P<scope>[^"]+)")?'
)


def diagnose_binding(snapshot: Snapshot, binding: JsonObject) -> RuleResult:
    """Diagnose a RoleBinding or ClusterRoleBinding by whether its role and ServiceAccounts exist."""
    reference, subjects = binding.get("roleRef") or {}, binding.get("subjects") or ()
    if missing := _find_missing_role(snapshot, binding):
        return RuleResult("it grants nothing", missing)
    found = []
    # The default bindings name the accounts of optional components.
    if _DEFAULTS_LABEL not in meta.labels(binding):
        for namespace, name in _accounts(binding):
            if snapshot.is_known_missing("ServiceAccount", namespace, name):
                evidence = suggest_names(name, snapshot.list_names("ServiceAccount", namespace))
                if elsewhere := snapshot.find_in_all_namespaces("ServiceAccount", name):
                    evidence = f"one with this name exists in namespace {format_list(map(meta.namespace, elsewhere))}"
                cause = f"its ServiceAccount {name} does not exist in namespace {namespace}"
                command = snapshot.kubectl_command(namespace, "create", "serviceaccount", name)
                next_step = "fix the subject, or create the account", command
                found.append(Finding(FindingReason.RBAC, format_object_name(binding), cause, (evidence,), *next_step))
    summary = f"it grants {reference.get('kind')} {reference.get('name')} to {pluralize(len(subjects), 'subject')}"
    return RuleResult(summary, found, sounds_healthy=True)


def _accounts(binding: JsonObject) -> Iterator[tuple[str, str]]:
    for subject in binding.get("subjects") or ():
        if subject.get("kind") == "ServiceAccount":
            yield subject.get("namespace") or meta.namespace(binding), subject.get("name", "")


def _find_missing_role(snapshot: Snapshot, binding: JsonObject) -> list[Finding]:
    reference = binding.get("roleRef") or {}
    kind, name = reference.get("kind", ""), reference.get("name", "")
    namespaces = {"Role": meta.namespace(binding), "ClusterRole": ""}
    namespace = namespaces.pop(kind, "")
    if not snapshot.is_known_missing(kind, namespace, name):
        return []
    evidence = suggest_names(name, snapshot.list_names(kind, namespace))
    for other_kind, other_namespace in namespaces.items():
        if snapshot.get(other_kind, other_namespace, name):
            evidence = f"a {other_kind} has this name, but roleRef.kind is {kind}"
    next_step = suggest_recreate(snapshot, binding, f"create the {kind}, or fix roleRef, which is immutable")
    cause = f"its {kind} {name} does not exist"
    return [Finding(FindingReason.RBAC, format_object_name(binding), cause, (evidence,), *next_step)]


def explain_forbidden_request(snapshot: Snapshot, pod: JsonObject, log_lines: Iterable[str]) -> list[Finding]:
    """Return why a request was forbidden, if one of the pod's log lines quotes such an error."""
    found = next(filter(None, (_FORBIDDEN.search(line.replace('\\"', '"')) for line in log_lines)), None)
    if found is None:
        return []
    resource, _, subresource = found["resource"].partition("/")
    permission = Permission(found["verb"], found["group"], resource, subresource, found["scope"] or "")
    return explain_lack(snapshot, pod, (found["namespace"], found["account"]), [permission])


def _describe_permissions(permissions: Sequence[Permission]) -> str:
    verbs: dict[str, list[str]] = {}
    for each in permissions:
        where = "" if each.path else f" in namespace {each.namespace}" if each.namespace else " across the cluster"
        verbs.setdefault(each.target + where, []).append(each.verb)
    return format_list([f"{' or '.join(sorted(some))} {target}" for target, some in sorted(verbs.items())])


def explain_lack(
    snapshot: Snapshot,
    pod: JsonObject,
    account: tuple[str, str],
    permissions: Sequence[Permission],
    evidence: Sequence[str] = (),
) -> list[Finding]:
    """Return the missing roles of a pod's `account`, which is (namespace, name), and then what it may not do."""
    scopes = {each.namespace for each in permissions}
    scope = scopes.pop() if len(scopes) == 1 else ""
    role = "Role" if scope else "ClusterRole"
    candidates = (("ClusterRoleBinding", ""), ("RoleBinding", scope or account[0]))
    bindings = [each for kind, at in candidates for each in snapshot.index(kind, at, _accounts).get(account, ())]
    bound = f"it is bound by {format_list(map(format_object_name, bindings))}" if bindings else ""
    advice = f"add this permission to a {role} that is bound to it; list what it has"
    user = f"--as=system:serviceaccount:{':'.join(account)}"
    command = snapshot.kubectl_command(scope, "auth", "can-i", "--list", user)
    # A user who may not list the bindings must not be told that there are none.
    if not bindings and all(snapshot.has_fetched(*each) for each in candidates):
        bound, advice = "no binding names it", f"create a {role}Binding that grants it this; list what it has"
        others = [each for kind, at in reversed(candidates) for each in snapshot.list_objects(kind, at)]
        namesakes = [(each, at) for each in others for at, name in _accounts(each) if name == account[1]]
        for binding, namespace in namesakes[:1]:
            bound = f"{format_object_name(binding)} names the account {account[1]} in namespace {namespace} instead"
            advice = f"if it is meant for this one, set its subject's namespace to {account[0]}"
            command = kubectl_command(snapshot, "edit", binding)
    cause = f"its ServiceAccount {account[1]} may not {_describe_permissions(permissions)}"
    return [
        *(finding for binding in bindings for finding in _find_missing_role(snapshot, binding)),
        Finding(FindingReason.RBAC, format_object_name(pod), cause, (*evidence, bound), advice, command),
    ]
