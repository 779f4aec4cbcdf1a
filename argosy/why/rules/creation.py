"""Explains why a controller's creates are rejected: quota, Pod Security, webhooks or a missing ServiceAccount."""

from __future__ import annotations

import re
from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, FindingReason
from argosy.why.rules.phrases import closest_name, format_object_name, kubectl_command, suggest_names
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


def explain_create_failure(snapshot: Snapshot, workload: JsonObject, message: str) -> Finding:
    """Explain the `message` of a FailedCreate event or ReplicaFailure condition. `workload` has the template."""
    detail, namespace, name = _PREAMBLE.sub("", message), meta.namespace(workload), format_object_name(workload)
    edit = kubectl_command(snapshot, "edit", workload)
    if found := _QUOTA.search(detail):
        evidence = (f"one more pod needs {found[2]}; used: {found[3]}; limit: {found[4]}",)
        command = snapshot.kubectl_command(namespace, "edit", f"resourcequota/{found[1]}")
        cause = f"its pods would exceed ResourceQuota {found[1]}"
        return Finding(
            FindingReason.QUOTA, name, cause, evidence, "request fewer resources, or raise the quota", command
        )
    if found := _UNSPECIFIED.search(detail):
        cause = f"ResourceQuota {found[1]} rejects pods that do not specify their resources"
        return Finding(FindingReason.QUOTA, name, cause, (found[2],), "set these resources on every container", edit)
    if found := _SECURITY.search(detail):
        cause = f"its pods violate the Pod Security level {found[1].removesuffix(':latest')} of their namespace"
        violations = tuple(re.split(r"(?<=\)), ", found[2]))
        return Finding(
            FindingReason.POD_SECURITY, name, cause, violations, "fix these violations in its pod template", edit
        )
    if found := _ACCOUNT.search(detail):
        names = snapshot.list_names("ServiceAccount", namespace)
        if found[1] in names:
            cause = f"its ServiceAccount {found[1]} was missing, and its controller has not retried yet"
            return Finding(
                FindingReason.IN_PROGRESS,
                name,
                cause,
                (),
                "wait for it",
                kubectl_command(snapshot, "get", workload, "--watch"),
            )
        near = closest_name(found[1], names)
        next_step = "create it", snapshot.kubectl_command(namespace, "create", "serviceaccount", found[1])
        if near:
            next_step = (
                "if you meant that one, use it",
                kubectl_command(snapshot, "set serviceaccount", workload, near),
            )
        evidence = (suggest_names(found[1], names) if near else "no pod can be created without it",)
        return Finding(
            FindingReason.MISSING, name, f"its ServiceAccount {found[1]} does not exist", evidence, *next_step
        )
    if found := _WEBHOOK.search(detail):
        return _webhook(snapshot, workload, found[2], found[3], has_responded=found[1] == "admission")
    cause = "the API server rejects the objects that it creates"
    return Finding(FindingReason.REFUSED, name, cause, (detail,), "fix the error above in its template", edit)


def _webhook(snapshot: Snapshot, workload: JsonObject, name: str, detail: str, *, has_responded: bool) -> Finding:
    if has_responded:
        next_step = "fix the error above in its template", kubectl_command(snapshot, "edit", workload)
        return Finding(
            FindingReason.WEBHOOK,
            format_object_name(workload),
            f"admission webhook {name} denies its pods",
            (detail,),
            *next_step,
        )
    evidence = [detail.removeprefix("failed to call webhook: ")]
    next_step = (
        "find the webhook's configuration",
        snapshot.kubectl_command("", "get", ",".join(_CONFIGURATIONS).lower()),
    )
    for configuration in (each for kind in _CONFIGURATIONS for each in snapshot.list_objects(kind)):
        for hook in configuration.get("webhooks") or ():
            if hook.get("name") != name:
                continue
            evidence.append(f"it is registered by {format_object_name(configuration)}")
            service = (hook.get("clientConfig") or {}).get("service") or {}
            service_namespace, service_name = service.get("namespace", ""), service.get("name", "")
            if snapshot.is_known_missing("Service", service_namespace, service_name):
                advice = (
                    f"its Service {service_namespace}/{service_name} does not exist: install it, or remove the "
                    "webhook"
                )
                next_step = advice, kubectl_command(snapshot, "delete", configuration)
            elif service:
                next_step = (
                    "diagnose the webhook's Service",
                    snapshot.why_command(service_namespace, f"service/{service_name}"),
                )
            else:
                next_step = (
                    "start the webhook's server, or fix its URL",
                    kubectl_command(snapshot, "edit", configuration),
                )
    cause = f"admission webhook {name} is unreachable, so its pods are rejected"
    return Finding(FindingReason.WEBHOOK, format_object_name(workload), cause, tuple(evidence), *next_step)
