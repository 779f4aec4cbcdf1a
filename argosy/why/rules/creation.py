"""Explains why a controller's creates are rejected: quota, Pod Security, webhooks or a missing ServiceAccount."""

from __future__ import annotations

import re
from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, Reason
from argosy.why.rules.phrases import about, hint, nearest, subject
from argosy.why.snapshot import Snapshot

_PREAMBLE: Final = re.compile(r'^.*?(?:Error creating(?: job)?|failed error): |(?:pods|\w+) "[^"]*" is forbidden: ')
_QUOTA: Final = re.compile(r"exceeded quota: ([^,]+), requested: (\S+), used: (\S+), limited: (\S+)")
_UNSPECIFIED: Final = re.compile(r"failed quota: ([^:]+): (.*)")
_SECURITY: Final = re.compile(r'violates PodSecurity "([^"]+)": (.*)')
_ACCOUNT: Final = re.compile(r'serviceaccount "([^"]+)" not found')
_WEBHOOK: Final = re.compile(
    r'(failed calling|admission) webhook "([^"]+)"(?: denied the request)?:? ?(.*)', re.DOTALL
)
_CONFIGURATIONS: Final = ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")


def finding(snapshot: Snapshot, workload: JsonObject, message: str) -> Finding:
    """Explain the `message` of a FailedCreate event or ReplicaFailure condition. `workload` has the template."""
    said, namespace, name = _PREAMBLE.sub("", message), meta.namespace(workload), subject(workload)
    edit = about(snapshot, "edit", workload)
    if found := _QUOTA.search(said):
        evidence = (f"one more pod needs {found[2]}; used: {found[3]}; limit: {found[4]}",)
        command = snapshot.kubectl(namespace, "edit", f"resourcequota/{found[1]}")
        cause = f"its pods would exceed ResourceQuota {found[1]}"
        return Finding(Reason.QUOTA, name, cause, evidence, "request fewer resources, or raise the quota", command)
    if found := _UNSPECIFIED.search(said):
        cause = f"ResourceQuota {found[1]} rejects pods that do not specify their resources"
        return Finding(Reason.QUOTA, name, cause, (found[2],), "set these resources on every container", edit)
    if found := _SECURITY.search(said):
        cause = f"its pods violate the Pod Security level {found[1].removesuffix(':latest')} of their namespace"
        violations = tuple(re.split(r"(?<=\)), ", found[2]))
        return Finding(Reason.POD_SECURITY, name, cause, violations, "fix these violations in its pod template", edit)
    if found := _ACCOUNT.search(said):
        names = snapshot.names("ServiceAccount", namespace)
        if found[1] in names:
            cause = f"its ServiceAccount {found[1]} was missing, and its controller has not retried yet"
            return Finding(
                Reason.IN_PROGRESS, name, cause, (), "wait for it", about(snapshot, "get", workload, "--watch")
            )
        near = nearest(found[1], names)
        next_step = "create it", snapshot.kubectl(namespace, "create", "serviceaccount", found[1])
        if near:
            next_step = "if you meant that one, use it", about(snapshot, "set serviceaccount", workload, near)
        evidence = (hint(found[1], names) if near else "no pod can be created without it",)
        return Finding(Reason.MISSING, name, f"its ServiceAccount {found[1]} does not exist", evidence, *next_step)
    if found := _WEBHOOK.search(said):
        return _webhook(snapshot, workload, found[2], found[3], has_answered=found[1] == "admission")
    cause = "the API server rejects the objects that it creates"
    return Finding(Reason.REFUSED, name, cause, (said,), "fix the error above in its template", edit)


def _webhook(snapshot: Snapshot, workload: JsonObject, name: str, said: str, *, has_answered: bool) -> Finding:
    if has_answered:
        next_step = "fix the error above in its template", about(snapshot, "edit", workload)
        return Finding(
            Reason.WEBHOOK, subject(workload), f"admission webhook {name} denies its pods", (said,), *next_step
        )
    evidence = [said.removeprefix("failed to call webhook: ")]
    next_step = "find the webhook's configuration", snapshot.kubectl("", "get", ",".join(_CONFIGURATIONS).lower())
    for configuration in (each for kind in _CONFIGURATIONS for each in snapshot.all(kind)):
        for hook in configuration.get("webhooks") or ():
            if hook.get("name") != name:
                continue
            evidence.append(f"it is registered by {subject(configuration)}")
            service = (hook.get("clientConfig") or {}).get("service") or {}
            space, served = service.get("namespace", ""), service.get("name", "")
            if snapshot.lacks("Service", space, served):
                advice = f"its Service {space}/{served} does not exist: install it, or remove the webhook"
                next_step = advice, about(snapshot, "delete", configuration)
            elif service:
                next_step = "diagnose the webhook's Service", snapshot.why(space, f"service/{served}")
            else:
                next_step = "start the webhook's server, or fix its URL", about(snapshot, "edit", configuration)
    cause = f"admission webhook {name} is unreachable, so its pods are rejected"
    return Finding(Reason.WEBHOOK, subject(workload), cause, tuple(evidence), *next_step)
