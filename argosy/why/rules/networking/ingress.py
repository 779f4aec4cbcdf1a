"""Explains why an Ingress is not served: its class, controller, Services, ports or certificates."""

from __future__ import annotations

from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, FindingReason
from argosy.why.rules import pod as pod_rules
from argosy.why.rules.networking import service as service_rules
from argosy.why.rules.phrases import (
    RuleResult,
    closest_name,
    format_list,
    format_object_name,
    json_replace_command,
    kubectl_command,
    merge_patch_command,
    suggest_names,
)
from argosy.why.snapshot import Snapshot, last_event_timestamp, to_unix_seconds

_CLASS_ANNOTATION: Final = "kubernetes.io/ingress.class"
_DEFAULT_CLASS: Final = "ingressclass.kubernetes.io/is-default-class"
_OWN_CONTROLLER: Final = "argosy.dev/ingress-nginx"
_DIRECTLY_CHECKED_PREFIXES: Final = ("service ", "there is no service ", "TLS secret ")
"""The controller's events about other objects. They outlast the fix, so those objects are checked directly."""


def diagnose_ingress(snapshot: Snapshot, ingress: JsonObject) -> RuleResult:
    """Diagnose an Ingress by its address, backend Services, TLS certificates and whatever its controller rejected."""
    entries = (meta.status(ingress).get("loadBalancer") or {}).get("ingress") or ()
    addresses = [each.get("ip") or each.get("hostname") for each in entries]
    found = [] if addresses else [_no_address_finding(snapshot, ingress)]
    seen = []
    for path, backend in _backends(ingress).items():
        if backend not in seen:
            seen.append(backend)
            found += _diagnose_backend(snapshot, ingress, path, backend)
    found += [*_certificates(snapshot, ingress), *_rejections(snapshot, ingress)]
    summary = f"its address is {format_list(addresses)}" if addresses else "it has no address"
    return RuleResult(summary, found, sounds_healthy=bool(addresses))


def _class_name(ingress: JsonObject) -> str:
    return str(meta.spec(ingress).get("ingressClassName") or meta.annotations(ingress).get(_CLASS_ANNOTATION, ""))


def _class(snapshot: Snapshot, ingress: JsonObject) -> JsonObject | None:
    name = _class_name(ingress)
    for each in snapshot.list_objects("IngressClass"):
        if meta.name(each) == name if name else meta.annotations(each).get(_DEFAULT_CLASS) == "true":
            return each
    return None


def _no_address_finding(snapshot: Snapshot, ingress: JsonObject) -> Finding:
    name, class_, names = _class_name(ingress), _class(snapshot, ingress), snapshot.list_names("IngressClass")
    if class_ is not None or not snapshot.has_fetched("IngressClass"):
        controller = meta.spec(class_ or {}).get("controller")
        evidence = (f"its IngressClass {meta.name(class_)} belongs to controller {controller}" if class_ else "",)
        next_step = (
            "run that controller, or use another IngressClass",
            snapshot.kubectl_command("", "get", "ingressclasses"),
        )
        if controller == _OWN_CONTROLLER:
            next_step = (
                "if this persists, check that the ingress controller is running",
                snapshot.argosy_command("status"),
            )
        return Finding(
            FindingReason.NO_CONTROLLER,
            format_object_name(ingress),
            "no ingress controller is serving it",
            evidence,
            *next_step,
        )
    if not names:
        cause, next_step = (
            "the cluster has no ingress controller",
            ("install one", snapshot.argosy_command("addons", "add", "ingress")),
        )
        return Finding(
            FindingReason.NO_CONTROLLER, format_object_name(ingress), cause, ("there is no IngressClass",), *next_step
        )
    cause = (
        f"its IngressClass {name} does not exist"
        if name
        else ("it specifies no IngressClass, and there is no default one")
    )
    command = merge_patch_command(
        snapshot, ingress, {"spec": {"ingressClassName": closest_name(name, names) or names[0]}}
    )
    return Finding(
        FindingReason.MISSING,
        format_object_name(ingress),
        cause,
        (suggest_names(name, names),),
        "use an existing IngressClass",
        command,
    )


def _backends(ingress: JsonObject) -> dict[str, JsonObject]:
    """Return the Ingress's Service backends, keyed by JSON pointer."""
    spec = meta.spec(ingress)
    found = {"/spec/defaultBackend": spec.get("defaultBackend") or {}}
    for at, rule in enumerate(spec.get("rules") or ()):
        for index, path in enumerate((rule.get("http") or {}).get("paths") or ()):
            found[f"/spec/rules/{at}/http/paths/{index}/backend"] = path.get("backend") or {}
    return {f"{path}/service": backend["service"] for path, backend in found.items() if backend.get("service")}


def _diagnose_backend(snapshot: Snapshot, ingress: JsonObject, path: str, backend: JsonObject) -> list[Finding]:
    namespace, name = meta.namespace(ingress), backend.get("name", "")
    if snapshot.is_known_missing("Service", namespace, name):
        names = snapshot.list_names("Service", namespace)
        next_step = "create it, or use another Service", snapshot.kubectl_command(namespace, "get", "services")
        if near := closest_name(name, names):
            next_step = "if you meant that one, use it", json_replace_command(snapshot, ingress, f"{path}/name", near)
        cause = f"its Service {name} does not exist"
        return [
            Finding(
                FindingReason.MISSING, format_object_name(ingress), cause, (suggest_names(name, names),), *next_step
            )
        ]
    service = snapshot.get("Service", namespace, name)
    if service is None:
        return []
    requested_port = (backend.get("port") or {}).get("name") or (backend.get("port") or {}).get("number")
    ports = meta.spec(service).get("ports") or ()
    port = next((each for each in ports if requested_port in (each.get("name"), each.get("port"))), None)
    found = list(
        snapshot.cached(
            ("service", namespace, name), lambda: service_rules.diagnose_service(snapshot, service)
        ).findings
    )
    if port is None and ports:
        there = [f"{each['port']} ({each['name']})" if each.get("name") else each["port"] for each in ports]
        command = json_replace_command(snapshot, ingress, f"{path}/port", {"number": ports[0]["port"]})
        cause, advice = f"its Service {name} has no port {requested_port}", "use the Service's port, not the pod's"
        found.append(
            Finding(
                FindingReason.PORT,
                format_object_name(ingress),
                cause,
                (f"the Service's ports: {format_list(there)}",),
                advice,
                command,
            )
        )
    pod = next(filter(pod_rules.is_ready, service_rules.selected_pods(snapshot, service)), None)
    is_ours = meta.spec(_class(snapshot, ingress) or {}).get("controller") == _OWN_CONTROLLER
    if (
        port
        and pod
        and is_ours
        and (
            closed := service_rules.ingress_policy_for_port(snapshot, pod, port).find_blocked_ingress_controller(
                ingress
            )
        )
    ):
        found.append(closed)
    return found


def _certificates(snapshot: Snapshot, ingress: JsonObject) -> list[Finding]:
    namespace, found = meta.namespace(ingress), []
    for entry in meta.spec(ingress).get("tls") or ():
        name = entry.get("secretName", "")
        evidence = f"clients of {format_list(entry.get('hosts') or ['this Ingress'])} get an untrusted certificate"
        if snapshot.is_known_missing("Secret", namespace, name):
            near = closest_name(name, snapshot.list_names("Secret", namespace))
            command = snapshot.kubectl_command(
                namespace, "create", "secret", "tls", name, "--cert=CERT_FILE", "--key=KEY_FILE"
            )
            cause = f"its TLS Secret {name} does not exist"
            found.append(
                Finding(
                    FindingReason.MISSING,
                    format_object_name(ingress),
                    cause,
                    (evidence, near and f"did you mean {near}?"),
                    "create it",
                    command,
                )
            )
        elif (
            name
            and (keys := snapshot.data_keys("Secret", namespace, name)) is not None
            and not {"tls.crt", "tls.key"} <= set(keys)
        ):
            next_step = (
                "delete the Secret, and recreate it with `kubectl create secret tls`",
                snapshot.kubectl_command(namespace, "delete", f"secret/{name}"),
            )
            cause = f"its TLS Secret {name} lacks tls.crt or tls.key"
            found.append(
                Finding(
                    FindingReason.MISSING,
                    format_object_name(ingress),
                    cause,
                    (f"its keys: {format_list(keys)}", evidence),
                    *next_step,
                )
            )
    return found


def _rejections(snapshot: Snapshot, ingress: JsonObject) -> list[Finding]:
    """Return what the controller has rejected since the Ingress was last changed."""
    writes = [each for each in meta.metadata(ingress).get("managedFields") or () if not each.get("subresource")]
    changed_s = max((to_unix_seconds(each.get("time")) for each in writes), default=0.0)
    messages = [
        str(each.get("message"))
        for each in snapshot.events_for(ingress, "Rejected")
        if to_unix_seconds(last_event_timestamp(each)) >= changed_s
    ]
    evidence = tuple(each for each in messages if not each.startswith(_DIRECTLY_CHECKED_PREFIXES))[-3:]
    next_step = "fix the errors above", kubectl_command(snapshot, "edit", ingress)
    return [
        Finding(
            FindingReason.REFUSED,
            format_object_name(ingress),
            "its controller rejects part of its configuration",
            evidence,
            *next_step,
        )
    ] * bool(evidence)
