"""Explains why a Service that another object sends requests to cannot answer them."""

from __future__ import annotations

from functools import partial

from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules.networking.service import diagnose_service
from argosy._diagnosis.why.rules.phrases import format_list, format_object_name, kubectl_command, suggest_names
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject


def diagnose_backend(
    snapshot: Snapshot, referrer: JsonObject, namespace: str, name: str, port: int | str | None
) -> list[Finding]:
    """Return the problems of a backend Service: it is missing, lacks `port` or is unhealthy.

    `referrer` is the object that sends requests to the Service, such as an Ingress.
    """
    subject, shown = (
        format_object_name(referrer),
        name if namespace == meta.namespace(referrer) else f"{namespace}/{name}",
    )
    edit = kubectl_command(snapshot, "edit", referrer)
    if snapshot.is_known_missing("Service", namespace, name):
        evidence = (suggest_names(name, snapshot.list_names("Service", namespace)),)
        cause = f"its Service {shown} does not exist"
        return [Finding(FindingReason.MISSING, subject, cause, evidence, "create it, or use another Service", edit)]
    service = snapshot.get("Service", namespace, name)
    if service is None:
        return []
    result = snapshot.cached(("service", namespace, name), partial(diagnose_service, snapshot, service))
    found = list(result.findings)
    ports = [each.get("port") for each in meta.spec(service).get("ports") or ()]
    port_names = [each.get("name") for each in meta.spec(service).get("ports") or ()]
    if ports and port is not None and port not in (*ports, *port_names):
        evidence = (f"the Service's ports: {format_list(ports)}",)
        cause, advice = f"its Service {shown} has no port {port}", "use the Service's port, not the pod's"
        found.append(Finding(FindingReason.PORT, subject, cause, evidence, advice, edit))
    return found
