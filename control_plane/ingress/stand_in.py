"""Rewrites an Ingress that was written for another controller, so that nginx can stand in for it. This is pure.

Only the temporary cluster of `argosy check` asks for this, and the check reports what is left out. Any other cluster
refuses a snippet, because ignoring one could leave a route open.
"""

import copy
import re
from typing import Final

from argosy._kube.kinds.networking import ingress_actions
from argosy._kube.kinds.networking.ingress import CLASS_ANNOTATION
from argosy._kube.kinds.networking.ingress_actions import ALB_PREFIX
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.ingress.annotations.reader import ANNOTATION_PREFIX, REWRITE_ANNOTATION

FLAG: Final = "--stand-in"
_LEFT_OUT: Final = frozenset(
    ANNOTATION_PREFIX + each
    for each in (
        *("auth-snippet", "configuration-snippet", "server-snippet", "stream-snippet", "auth-proxy-set-headers"),
        *("enable-modsecurity", "enable-owasp-core-rules", "modsecurity-snippet", "modsecurity-transaction-id"),
    )
)
_USE_REGEX: Final = f"{ANNOTATION_PREFIX}use-regex"
_PROTOCOL: Final = f"{ANNOTATION_PREFIX}backend-protocol"
_LOOSE: Final = "ImplementationSpecific"
_LAST_WILDCARD: Final = re.compile(r"(?:(?<=/)\.)?\*$")
"""Matches the end of `/api/*`, as the clouds' load balancers write it, and that of `/api/.*`, as some proxies do."""


def is_left_out(annotation: str) -> bool:
    """Return whether an annotation is dropped, which would otherwise make its Ingress respond with 503."""
    return annotation in _LEFT_OUT


def translate(ingress: JsonObject) -> JsonObject:
    """Return the Ingress with which nginx comes closest to what the given one's own controller does."""
    given = meta.annotations(ingress)
    annotations = {key: value for key, value in given.items() if not is_left_out(key)}
    spec = copy.deepcopy(meta.spec(ingress))
    lists = [rule["http"]["paths"] for rule in spec.get("rules") or () if (rule.get("http") or {}).get("paths")]
    for items in lists:
        items[:] = [each for each in items if _resolve(ingress, each.get("backend") or {})]
    if not _resolve(ingress, spec.get("defaultBackend") or {}):
        del spec["defaultBackend"]
    name = spec.get("ingressClassName") or given.get(CLASS_ANNOTATION) or ""
    if "nginx" not in name and given.keys().isdisjoint((_USE_REGEX, REWRITE_ANNOTATION)):
        items = [each for items in lists for each in items]
        if name == "alb" and any(map(_has_inner_wildcard, items)):
            annotations[_USE_REGEX] = "true"
            for each in items:
                each.update(path=_to_expression(each), pathType=_LOOSE)
        else:
            for each in items:
                _translate_path(each, is_alb=name == "alb")
        if protocol := _find_alb_protocol(given):
            annotations.setdefault(_PROTOCOL, protocol)
    return ingress | {"metadata": meta.metadata(ingress) | {"annotations": annotations}, "spec": spec}


def _resolve(ingress: JsonObject, backend: JsonObject) -> bool:
    """Put an action's main Service in its place. Return False if it has none, as a redirect does."""
    if not ingress_actions.is_action(backend):
        return True
    if services := ingress_actions.list_services(ingress, backend):
        backend["service"] = services[0]
    return bool(services)


def _has_inner_wildcard(item: JsonObject) -> bool:
    return item.get("pathType") == _LOOSE and not {"*", "?"}.isdisjoint((item.get("path") or "").removesuffix("*"))


def _translate_path(item: JsonObject, *, is_alb: bool) -> None:
    path = item.get("path") or ""
    if item.get("pathType") != "Exact" and (start := _LAST_WILDCARD.sub("", path)) != path:
        item.update(path=start, pathType=_LOOSE)
    elif is_alb and path and item.get("pathType") == _LOOSE:  # AWS compares a pattern with the whole path.
        item["pathType"] = "Exact"


def _to_expression(item: JsonObject) -> str:
    escaped = re.escape(item.get("path") or "/*")
    if item.get("pathType") == "Prefix":
        return f"{escaped.rstrip('/')}(/|$)" if escaped != "/" else "/"
    if item.get("pathType") == "Exact":
        return f"{escaped}$"
    return escaped.replace(r"\*", ".*").replace(r"\?", ".") + "$"


def _find_alb_protocol(annotations: JsonObject) -> str:
    """Return nginx's name for the protocol in which AWS's load balancer would talk to the pods, unless it is HTTP."""
    has_tls = annotations.get(f"{ALB_PREFIX}backend-protocol") == "HTTPS"
    if annotations.get(f"{ALB_PREFIX}backend-protocol-version") == "GRPC":
        return "GRPCS" if has_tls else "GRPC"
    return "HTTPS" if has_tls else ""
