"""Diagnoses the Ingress backends that name an action of the AWS Load Balancer Controller instead of a Service.

It follows `buildActionViaAnnotation` in that controller's `pkg/ingress/enhanced_backend_builder.go`.
"""

from __future__ import annotations

import json
import re
from typing import Final

from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules.networking.backends import diagnose_backend
from argosy._diagnosis.why.rules.phrases import format_object_name, kubectl_command
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

ACTION_PORT: Final = "use-annotation"


def diagnose_action(snapshot: Snapshot, ingress: JsonObject, name: str) -> list[Finding]:
    """Return the problems of an action's annotation and of the Services that it forwards to."""
    key = f"alb.ingress.kubernetes.io/actions.{name}"
    text = meta.annotations(ingress).get(key)
    try:
        action = json.loads(text or "")
    except (ValueError, RecursionError):
        action = None
    if not _field(action, "type"):
        cause = f"its annotation {key} is {'missing' if text is None else 'not a JSON object with a type'}"
        evidence = (f"backend {name} has the port {ACTION_PORT}, so it names an action",)
        next_step = "define the action there", kubectl_command(snapshot, "edit", ingress)
        return [Finding(FindingReason.MISSING, format_object_name(ingress), cause, evidence, *next_step)]
    groups = _field(_field(action, "forwardConfig"), "targetGroups")
    found = []
    for group in groups if isinstance(groups, list) else ():
        if service := _field(group, "serviceName"):
            given = str(_field(group, "servicePort") or "")
            port = int(given) if re.fullmatch(r"[0-9]{1,5}", given) else given or None
            found += diagnose_backend(snapshot, ingress, meta.namespace(ingress), str(service), port)
    return found


def _field(value: object, name: str) -> object:
    """Return a field of a JSON object, ignoring letter case as Go's decoder does."""
    fields = value.items() if isinstance(value, dict) else ()
    return next((each for key, each in fields if key.lower() == name.lower()), None)
