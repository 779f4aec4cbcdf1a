"""Reads the backends of an Ingress that name an action of the AWS Load Balancer Controller instead of a Service.

The action is the JSON in an annotation: `guide/ingress/annotations.md` in that controller's documentation.
"""

import json
from typing import Any, Final

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

ALB_PREFIX: Final = "alb.ingress.kubernetes.io/"
ACTION_PORT: Final = "use-annotation"


def is_action(backend: JsonObject) -> bool:
    """Return whether a backend names an action."""
    return bool(((backend.get("service") or {}).get("port") or {}).get("name") == ACTION_PORT)


def list_services(ingress: JsonObject, backend: JsonObject) -> list[JsonObject]:
    """Return the name and the port of each Service that a backend forwards to, the one with the most weight first."""
    if not is_action(backend):
        return [backend["service"]] if backend.get("service") else []
    try:
        action = json.loads(meta.annotations(ingress)[f"{ALB_PREFIX}actions.{backend['service']['name']}"])
        groups = _get(_get(action, "forwardConfig") or {}, "targetGroups") or ()
        weighted = [(1 if (weight := _get(each, "weight")) is None else int(weight), each) for each in groups]
        return [
            {"name": str(name), "port": _parse_port(str(_get(each, "servicePort")))}
            for weight, each in sorted(weighted, key=lambda pair: -pair[0])
            if weight and (name := _get(each, "serviceName"))
        ]
    except KeyError, ValueError, TypeError, AttributeError, RecursionError:  # The controller serves nothing then.
        return []


def _get(mapping: JsonObject, name: str) -> Any:
    # Go ignores the case of JSON's keys, and the controller's first version has documented capitals.
    return next((value for key, value in mapping.items() if key.lower() == name.lower()), None)


def _parse_port(text: str) -> JsonObject:
    return {"number": int(text)} if text.isdecimal() else {"name": text}
