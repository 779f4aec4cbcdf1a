"""Describes a failing probe, and tells a probe that cannot reach its container from one that may just be wrong."""

import re
from collections.abc import Iterator
from typing import Final

from argosy._diagnosis.pod_facts import ContainerFacts
from argosy._diagnosis.why.rules import start_errors
from argosy._diagnosis.why.rules.networking import ports
from argosy._diagnosis.why.rules.observed import listeners
from argosy._diagnosis.why.rules.phrases import format_list
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_TIMEOUT: Final = re.compile(r"deadline exceeded|timed out|timeout", re.IGNORECASE)
_STATUS: Final = re.compile(r"statuscode: (\d{3})")
_SHELL_CODES: Final = {126: "it may not execute a program", 127: "it cannot find a program"}


def _target(probe: JsonObject) -> JsonObject:
    return probe.get("httpGet") or probe.get("tcpSocket") or probe.get("grpc") or {}


def describe_probe(probe: JsonObject) -> str:
    """Return a line of evidence that says what a probe does."""
    target = _target(probe)
    where = f"port {target.get('port')}" + (f" of {target['host']}" if target.get("host") else "")
    if probe.get("httpGet"):
        return f"the probe requests {target.get('path', '/')} on {where}"
    if target:
        return f"the probe connects to {where}"
    # Arguments may hold a password.
    command = (probe.get("exec") or {}).get("command")
    return f"the probe runs {command[0]}" if command else ""


def describe_response(facts: ContainerFacts, kind: str) -> str:
    """Return a line of evidence with the response that fails a container's probe of one `kind`, if it has text."""
    response = facts.probe_responses.get(kind)
    return (
        f"the response ({response.status}) begins: {response.first_line}" if response and response.first_line else ""
    )


def describe_hidden_files(container: JsonObject, facts: ContainerFacts) -> Iterator[str]:
    """Yield a clause for each of a container's volumes that hides files of its image."""
    for mount in container.get("volumeMounts") or ():
        if names := facts.hidden_files.get(mount["mountPath"]):
            yield f"volume {mount['name']} hides the image's {format_list(names)} in {mount['mountPath']}"


def find_mistake(
    snapshot: Snapshot, pod: JsonObject, container: JsonObject, probe: JsonObject, failure: str
) -> tuple[str, str] | None:
    """Return why a probe can never reach its container and the advice, or None. `failure` is its last error."""
    host, port = _target(probe).get("host", ""), _target(probe).get("port")
    if host.startswith(("localhost", "127.", "::1")) and not meta.spec(pod).get("hostNetwork"):
        why = f"its host {host} is the node, where the kubelet runs the probe, and not the pod"
        return why, "remove host from the probe, and have the program listen on all addresses"
    if isinstance(port, str) and port not in [each.get("name") for each in container.get("ports") or ()]:
        return f"the container has no port named {port}", "use the port's number, or give a port that name"
    number, killed = _find_refusing_port(pod, container, probe, failure)
    if number and (closed := listeners.explain_closed_port(snapshot, pod, number, killed=killed)) and closed.advice:
        return f"it {closed.text}", "have the program listen on all addresses"
    return None


def _find_refusing_port(pod: JsonObject, container: JsonObject, probe: JsonObject, failure: str) -> tuple[int, str]:
    """Return the pod's port that refuses a probe, or 0, and the container's name if the probe kills it."""
    host, port = _target(probe).get("host", ""), _target(probe).get("port")
    number = ports.resolve_target(pod, {"port": port}) if port and not host and "refused" in failure else 0
    return number, "" if failure.startswith("Readiness") else container["name"]


def suspect_port(
    snapshot: Snapshot, pod: JsonObject, container: JsonObject, probe: JsonObject, failure: str
) -> Iterator[tuple[str, str]]:
    """Yield that a probe may have the wrong port, with the advice, if the container listens only on others.

    That is never certain: a program may open its port for peers or metrics long before the one that is probed.
    """
    number, killed = _find_refusing_port(pod, container, probe, failure)
    if not number or (closed := listeners.explain_closed_port(snapshot, pod, number, killed=killed)) is None:
        return
    every = listeners.list_listeners(snapshot, pod, killed=killed) or ()
    open_ports = listeners.list_open_ports(pod, [each for each in every if each.container in ("", container["name"])])
    declared = {each["containerPort"] for each in container.get("ports") or ()}
    if open_ports and not (number in declared and declared & set(open_ports)):
        text = f"the probe has the wrong port: the container {closed.text}"
        yield text, f"probe port {format_list(open_ports)}, or have the program listen on {number}"


def find_unstartable(
    snapshot: Snapshot, pod: JsonObject, container: JsonObject, kind: str, failure: str
) -> tuple[str, str] | None:
    """Return why the command of a container's exec probe of one `kind` cannot start and the advice, or None."""
    if not (command := ((container.get(f"{kind}Probe") or {}).get("exec") or {}).get("command")):
        return None
    if error := start_errors.read_runtime_error(failure):
        program = start_errors.explain_program(pod, {**container, "command": command, "args": ()}, error)
        if program is None:
            return None
        return f"its command {program.cause}: {error}", f"in its {kind}Probe, {program.advice}"
    response = snapshot.facts_of(pod).of_container(container["name"]).probe_responses.get(kind)
    if response and (problem := _SHELL_CODES.get(response.status)):
        why = f"its command exits with code {response.status}, as a shell does if {problem}"
        return why, f"have its {kind}Probe call only programs that the image has, or use httpGet or tcpSocket"
    return None


def find_possible_mistakes(
    container: JsonObject, kind: str, failure: str, facts: ContainerFacts
) -> Iterator[tuple[str, str]]:
    """Yield the possible causes of the `failure` of a container's probe of one `kind`, each with its advice."""
    probe = container.get(f"{kind}Probe") or {}
    if "connection refused" in failure:
        if kind == "startup" or (kind == "liveness" and not container.get("startupProbe")):
            allowed_s = probe.get("failureThreshold", 3) * probe.get("periodSeconds", 10)
            allowed_s += probe.get("initialDelaySeconds", 0)
            text = (
                f"it needs more than the {allowed_s}s that the probe allows it to start, or listens on another port"
            )
            yield text, "give it a startupProbe that allows more time, or probe the port that it listens on"
    elif "HTTP response to HTTPS client" in failure:
        yield "the port serves plain HTTP", "remove scheme: HTTPS from the probe"
    elif _TIMEOUT.search(failure):
        text = f"it needs longer to respond than the probe's timeoutSeconds of {probe.get('timeoutSeconds', 1)}"
        yield text, "raise timeoutSeconds"
    elif status := _STATUS.search(failure):
        yield from _suspect_status(container, probe.get("httpGet") or {}, int(status[1]), facts)


def _suspect_status(
    container: JsonObject, request: JsonObject, status: int, facts: ContainerFacts
) -> Iterator[tuple[str, str]]:
    """Yield the possible causes of a status with which a server rejects a probe's request, each with its advice."""
    if status in (403, 404):
        yield from ((text, start_errors.UNHIDE_ADVICE) for text in describe_hidden_files(container, facts))
    if status in (401, 403):
        yield "that path needs credentials, which the kubelet does not send", "probe a path that needs none"
    if status == 403:
        yield "the server does not admit the node's address", "allow that address, or probe an open path"
    if status == 400 and request.get("scheme", "HTTP") == "HTTP":
        yield "the port expects TLS, and the probe sends plain HTTP", "set scheme: HTTPS in the probe"
    has_host = any(each["name"].lower() == "host" for each in request.get("httpHeaders") or ())
    if status in (400, 421) and not has_host:
        text = "the server rejects the probe's Host header, which is the pod's IP address"
        yield text, "give the probe a Host header that the server accepts, in httpHeaders"
    if status == 405:
        yield "that path does not accept GET, which is all that the kubelet sends", "probe another path"
