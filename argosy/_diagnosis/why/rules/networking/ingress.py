"""Explains why an Ingress is not served: its class, controller, Services, ports or certificates."""

from dataclasses import replace
from typing import Final

from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules import pod as pod_rules
from argosy._diagnosis.why.rules.any_kind import warnings
from argosy._diagnosis.why.rules.networking import service as service_rules
from argosy._diagnosis.why.rules.networking.backends import diagnose_backend
from argosy._diagnosis.why.rules.networking.ingress_controllers import (
    Controller,
    class_name,
    find_class,
    find_controller,
)
from argosy._diagnosis.why.rules.networking.ports import find_port
from argosy._diagnosis.why.rules.phrases import (
    RuleResult,
    closest_name,
    describe_age,
    format_list,
    format_object_name,
    kubectl_command,
    merge_patch_command,
    suggest_names,
)
from argosy._diagnosis.why.snapshot import Snapshot, last_event_timestamp, to_unix_seconds
from argosy._kube.kinds.networking.ingress_actions import is_action
from argosy._kube.kinds.networking.ingress_ownership import CONTROLLER_NAME, LEGACY_CLASS_NAME
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_DIRECTLY_CHECKED_PREFIXES: Final = ("service ", "there is no service ", "TLS secret ")
"""The controller's events about other objects. They outlast the fix, so those objects are checked directly."""


def diagnose_ingress(snapshot: Snapshot, ingress: JsonObject) -> RuleResult:
    """Diagnose an Ingress by its address, backend Services, TLS certificates and whatever its controller rejected."""
    entries = (meta.status(ingress).get("loadBalancer") or {}).get("ingress") or ()
    addresses = [each.get("ip") or each.get("hostname") for each in entries]
    controller = find_controller(snapshot, ingress)
    found, unchecked = _diagnose_backends(snapshot, ingress, controller)
    reported = (_rejections if controller is Controller.ARGOSY else _last_warning)(snapshot, ingress)
    if not addresses:
        if controller in (Controller.TRAEFIK, Controller.UNKNOWN) and (class_ := find_class(snapshot, ingress)):
            name = meta.spec(class_).get("controller")
            unchecked.insert(0, f"its controller {name} may not be running, or may not publish addresses")
        else:
            found = [*_explain_no_address(snapshot, ingress, has_warning=bool(reported)), *found]
    certificates = [] if controller is Controller.ALB else _certificates(snapshot, ingress)
    if controller is Controller.UNKNOWN:
        unchecked += [f"{each.cause}, but its controller may find the certificate elsewhere" for each in certificates]
    else:
        found += certificates
    found += reported
    if not found and controller is Controller.ARGOSY:
        # Others, such as cert-manager, may warn about it too.
        event = warnings.find_current_warning(snapshot, ingress, looks_healthy=True)
        found = (
            [warnings.explain_warning(snapshot, ingress, event)] if event and event["reason"] != "Rejected" else []
        )
    summary = f"its address is {format_list(addresses)}" if addresses else "it has no address"
    if unchecked and not found:
        return RuleResult("; ".join([summary, *unchecked]), is_checked=False)
    return RuleResult(summary, found, sounds_healthy=bool(addresses))


def _diagnose_backends(
    snapshot: Snapshot, ingress: JsonObject, controller: Controller
) -> tuple[list[Finding], list[str]]:
    """Return the problems of an Ingress's backends, and a note for each backend that cannot be checked."""
    found = []
    unchecked = []
    seen = []
    for path, backend in _backends(ingress).items():
        if backend in seen:
            continue
        seen.append(backend)
        service = backend.get("service") or {}
        name = (service or backend.get("resource") or {}).get("name", "")
        if not service or (is_action(backend) and controller in (Controller.ALB, Controller.UNKNOWN)):
            unchecked.append(f"the meaning of backend {name} depends on its controller")
        else:
            found += _diagnose_backend(snapshot, ingress, controller, f"{path}/service", service)
    return found, unchecked


def _no_address_finding(snapshot: Snapshot, ingress: JsonObject) -> Finding:
    name = class_name(ingress)
    class_ = find_class(snapshot, ingress)
    names = snapshot.list_names("IngressClass")
    reason, evidence = FindingReason.NO_CONTROLLER, suggest_names(name, names)
    if class_ is not None or not snapshot.has_fetched("IngressClass"):
        cause, controller = "no ingress controller is serving it", meta.spec(class_ or {}).get("controller")
        evidence = f"its IngressClass {meta.name(class_)} belongs to controller {controller}" if class_ else ""
        next_step = (
            "run that controller, or use another IngressClass",
            snapshot.kubectl_command("", "get", "ingressclasses"),
        )
        if controller == CONTROLLER_NAME:
            next_step = (
                "if this persists, check that the ingress controller is running",
                snapshot.argosy_command("status"),
            )
    elif name not in ("", LEGACY_CLASS_NAME) and not meta.spec(ingress).get("ingressClassName"):
        # The legacy annotation names a controller's setting, and no IngressClass has to exist.
        cause = f"no controller of class {name} has given it an address"
        next_step = "run that controller, or change the class annotation", kubectl_command(snapshot, "edit", ingress)
    elif not names:
        cause, evidence = "the cluster has no ingress controller", "there is no IngressClass"
        next_step = "install one", snapshot.argosy_command("addons", "add", "ingress")
    else:
        cause = (
            f"its IngressClass {name} does not exist"
            if name
            else "it specifies no IngressClass, and there is no default one"
        )
        reason, change = FindingReason.MISSING, {"ingressClassName": closest_name(name, names) or names[0]}
        next_step = "use an existing IngressClass", merge_patch_command(snapshot, ingress, {"spec": change})
    return Finding(reason, format_object_name(ingress), cause, (evidence,), *next_step)


def _backends(ingress: JsonObject) -> dict[str, JsonObject]:
    """Return the Ingress's backends, keyed by JSON pointer."""
    spec = meta.spec(ingress)
    found = {"/spec/defaultBackend": spec.get("defaultBackend") or {}}
    for at, rule in enumerate(spec.get("rules") or ()):
        for index, path in enumerate((rule.get("http") or {}).get("paths") or ()):
            found[f"/spec/rules/{at}/http/paths/{index}/backend"] = path.get("backend") or {}
    return {path: backend for path, backend in found.items() if backend}


def _diagnose_backend(
    snapshot: Snapshot, ingress: JsonObject, controller: Controller, path: str, backend: JsonObject
) -> list[Finding]:
    namespace, name = meta.namespace(ingress), backend.get("name", "")
    wanted = (backend.get("port") or {}).get("name") or (backend.get("port") or {}).get("number")
    found = diagnose_backend(snapshot, ingress, namespace, name, wanted, path)
    service = snapshot.get("Service", namespace, name) or {}
    port = find_port(service, wanted)
    pod = next(filter(pod_rules.is_ready, service_rules.selected_pods(snapshot, service)), None)
    if not (port and pod and controller is Controller.ARGOSY):
        return found
    closed = service_rules.ingress_policy_for_port(snapshot, pod, port).find_blocked_ingress_controller(ingress)
    return [*found, closed] if closed else found


def _certificates(snapshot: Snapshot, ingress: JsonObject) -> list[Finding]:
    namespace, found = meta.namespace(ingress), []
    for entry in meta.spec(ingress).get("tls") or ():
        name = entry.get("secretName", "")
        evidence = f"clients of {format_list(entry.get('hosts') or ['this Ingress'])} get an untrusted certificate"
        keys = snapshot.data_keys("Secret", namespace, name) if snapshot.get("Secret", namespace, name) else None
        if snapshot.is_known_missing("Secret", namespace, name):
            near = closest_name(name, snapshot.list_names("Secret", namespace))
            cause, detail = f"its TLS Secret {name} does not exist", near and f"did you mean {near}?"
            words = "create", "secret", "tls", name, "--cert=CERT_FILE", "--key=KEY_FILE"
            next_step = "create it", snapshot.kubectl_command(namespace, *words)
        elif keys is not None and not {"tls.crt", "tls.key"} <= set(keys):
            cause, detail = f"its TLS Secret {name} lacks tls.crt or tls.key", f"its keys: {format_list(keys)}"
            advice = "delete the Secret, and recreate it with `kubectl create secret tls`"
            next_step = advice, snapshot.kubectl_command(namespace, "delete", f"secret/{name}")
        else:
            continue
        found.append(
            Finding(FindingReason.MISSING, format_object_name(ingress), cause, (evidence, detail), *next_step)
        )
    return found


def _last_warning(snapshot: Snapshot, ingress: JsonObject) -> list[Finding]:
    """Report the latest Event since the Ingress changed if it is a warning. Each controller has its own reasons."""
    events = snapshot.events_for(ingress)
    last = events[-1] if events else {}
    if last.get("type") != "Warning" or to_unix_seconds(last_event_timestamp(last)) < warnings.last_change_s(ingress):
        return []
    return [replace(warnings.explain_warning(snapshot, ingress, last), reason=FindingReason.REFUSED)]


def _explain_no_address(snapshot: Snapshot, ingress: JsonObject, *, has_warning: bool) -> list[Finding]:
    """Explain why an Ingress has no address, without denying a controller that has reported on it."""
    finding = _no_address_finding(snapshot, ingress)
    if finding.reason is not FindingReason.NO_CONTROLLER:
        return [finding]
    if has_warning:
        return []
    if recent := [each for each in snapshot.events_for(ingress) if warnings.is_recent(snapshot, each)]:
        evidence = (
            f"its last event is {recent[-1].get('reason')}: {recent[-1].get('message')}",
            describe_age(snapshot, ingress),
        )
        next_step = "see all its events", kubectl_command(snapshot, "describe", ingress)
        cause = "its controller has not given it an address yet"
        return [Finding(FindingReason.IN_PROGRESS, finding.subject, cause, evidence, *next_step)]
    return [finding]


def _rejections(snapshot: Snapshot, ingress: JsonObject) -> list[Finding]:
    """Return what Argosy's controller has rejected since the Ingress was last changed."""
    changed_s = warnings.last_change_s(ingress)
    messages = [
        str(each.get("message"))
        for each in snapshot.events_for(ingress, "Rejected")
        if to_unix_seconds(last_event_timestamp(each)) >= changed_s
    ]
    evidence = tuple(each for each in messages if not each.startswith(_DIRECTLY_CHECKED_PREFIXES))[-3:]
    next_step = "fix the errors above", kubectl_command(snapshot, "edit", ingress)
    cause = "its controller rejects part of its configuration"
    finding = Finding(FindingReason.REFUSED, format_object_name(ingress), cause, evidence, *next_step)
    return [finding] if evidence else []
