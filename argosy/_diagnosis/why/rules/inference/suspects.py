"""Infers possible causes from a container's command and log. The evidence fits these, but rules out no others."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Sequence
from typing import Final

from argosy._diagnosis.why.rules import start_errors
from argosy._diagnosis.why.rules.phrases import Suspicion, format_list, format_object_name, suggest_spec_change
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import endpoint_slice, meta
from argosy._kube.objects.types import JsonObject

LOOPBACK: Final = re.compile(r"\blocalhost\b|\b127\.\d+\.\d+\.\d+\b|\[::1\]|^::1$")
_HOST: Final = re.compile(r"(?<![\w.-])[a-z0-9][a-z0-9.-]*")
_LINK_VALUE: Final = re.compile(r"\b(?:tcp|udp|sctp)://\[?([0-9a-f.:]+?)\]?:\d+\b(?![\]:])")
_LINK_NAME: Final = re.compile(r"\b([A-Z][A-Z0-9_]*)_PORT\b")
_CONNECTING: Final = re.compile(r"connect|timed? ?out|unreachable|waiting for", re.IGNORECASE)
_NO_FILE: Final = re.compile(r"no such file|not found|can(?:not|'t) (?:find|open)|ENOENT", re.IGNORECASE)
_PATH: Final = re.compile(r"(?<![\w:/.])\.?/[\w./-]+")
_DENIED: Final = re.compile(r"permission denied|EACCES", re.IGNORECASE)
_READ_ONLY: Final = re.compile(r"read-only file ?system|EROFS", re.IGNORECASE)
_VARIABLE: Final = re.compile(r"\$(?:\(\w+\)|\{\w+\}|[A-Z_][A-Z0-9_]*)")
_NOT_PERMITTED: Final = re.compile(r"operation not permitted|EPERM", re.IGNORECASE)
_IN_USE: Final = re.compile(r"address (?:already )?in use|EADDRINUSE", re.IGNORECASE)
SHELLS: Final = ("sh", "ash", "bash", "dash")
_READ_ONLY_VOLUMES: Final = ("configMap", "secret", "downwardAPI", "projected")


def find_in_log(snapshot: Snapshot, pod: JsonObject, container: JsonObject, lines: Sequence[str]) -> list[Suspicion]:
    """Return the possible causes that the last log `lines` of a failing container point to."""
    connecting = [line for line in lines if _CONNECTING.search(line)]
    return [
        *_find_service_links(snapshot, pod, container, lines),
        *_find_file_errors(snapshot, pod, container, lines),
        *(
            Suspicion(text, *suggest_spec_change(snapshot, pod, advice))
            for text, advice in (*_find_command_mistakes(container, lines), *_find_conflicts(pod, container, lines))
        ),
        *_find_unready_services(snapshot, pod, connecting, "its log"),
    ]


def find_awaited(
    snapshot: Snapshot, pod: JsonObject, words: Sequence[str], source: str, later: Sequence[str]
) -> list[Suspicion]:
    """Return what a hook or an init container may be waiting for, from the `words` of its command or log.

    `source` names it, and `later` has the containers that start only after it. Commands may hold passwords, so none
    of their text is quoted.
    """
    found = list(_find_unready_services(snapshot, pod, words, source))
    if later and any(map(LOOPBACK.search, words)):
        text = f"{source} names localhost, and would never end if it waited for container {format_list(later)}"
        advice = "make what it waits for a sidecar that starts earlier: an init container with restartPolicy: Always"
        found.append(Suspicion(text, *suggest_spec_change(snapshot, pod, advice)))
    return found


def _find_command_mistakes(container: JsonObject, lines: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the ways in which a container's command may not mean what it seems to, each with its advice."""
    words = [*(container.get("command") or ()), *(container.get("args") or ())]
    is_shell = len(words) > 2 and posixpath.basename(words[0]) in SHELLS and words[1] in ("-c", "-ec")
    if is_shell and words[3:] and "$" not in words[2]:
        yield "the shell runs only the first item after -c, and ignores the others", "join them into one item"
    values = [*([] if is_shell else words), *(str(each.get("value")) for each in container.get("env") or ())]
    logged = {found for line in lines for found in _VARIABLE.findall(line)}
    for reference in sorted(logged & {found for value in values for found in _VARIABLE.findall(value)})[:1]:
        text = (
            f"{reference} reaches the program unexpanded: Kubernetes expands only $(NAME), and only if it is defined"
        )
        yield text, "write it as $(NAME), and define NAME earlier in env"


def _find_conflicts(pod: JsonObject, container: JsonObject, lines: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the settings of a pod that may explain a logged error about a port or a privilege, with the advice."""
    spec = meta.spec(pod)
    if any(map(_IN_USE.search, lines)):
        if spec.get("hostNetwork"):
            yield "with hostNetwork, another process on its node has its port", "use another port, or no hostNetwork"
        elif others := [each["name"] for each in spec["containers"] if each["name"] != container.get("name")]:
            text = f"container {format_list(others)} has its port, as a pod's containers share one network"
            yield text, "give each container its own port"
    context = container.get("securityContext") or {}
    if any(map(_NOT_PERMITTED.search, lines)) and not context.get("privileged"):
        if (spec.get("securityContext") or {}).get("runAsUser") or context.get("runAsUser"):
            yield "it does something that needs root, but has runAsUser", "avoid that step, or run it as root"
        else:
            yield "it lacks a capability", "add that capability in its securityContext"


def _addresses(service: JsonObject) -> list[str]:
    spec = meta.spec(service)
    return [each for each in spec.get("clusterIPs") or [spec.get("clusterIP")] if each and each != "None"]


def _service_keys(service: JsonObject) -> list[str]:
    return [meta.name(service), *_addresses(service)]


def _find_unready_services(
    snapshot: Snapshot, pod: JsonObject, texts: Sequence[str], source: str
) -> Iterator[Suspicion]:
    namespace = meta.namespace(pod)
    for host in dict.fromkeys(host.rstrip(".") for text in texts for host in _HOST.findall(text)):
        name, _, domain = host.partition(".")
        key = name if domain.partition(".")[0] == namespace else host
        for service in snapshot.index("Service", namespace, _service_keys).get(key, ()):
            slices, spec = snapshot.endpoint_slices(service), meta.spec(service)
            endpoints = (each for piece in slices or () for each in piece.get("endpoints") or ())
            if slices is None or spec.get("type") == "ExternalName" or any(map(endpoint_slice.is_ready, endpoints)):
                continue
            # A program often names its own Service without connecting to it.
            if not spec.get("selector") or not spec["selector"].items() <= meta.labels(pod).items():
                text = f"{source} names Service {meta.name(service)}, which has no ready endpoints"
                yield Suspicion(
                    text, "diagnose that Service", snapshot.why_command(namespace, format_object_name(service))
                )


def _find_service_links(
    snapshot: Snapshot, pod: JsonObject, container: JsonObject, lines: Sequence[str]
) -> Iterator[Suspicion]:
    """Yield the NAME_PORT variables that the kubelet sets for Services, and whose name or value is in the log."""
    if meta.spec(pod).get("enableServiceLinks") is False:
        return
    keys = [address for line in lines for address in _LINK_VALUE.findall(line)]
    keys += [name.lower().replace("_", "-") for line in lines for name in _LINK_NAME.findall(line)]
    services = {
        meta.name(each): each
        for key in keys
        for each in snapshot.index("Service", meta.namespace(pod), _service_keys).get(key, ())
    }
    for name, service in services.items():
        variable, ports = f"{name.upper().replace('-', '_')}_PORT", meta.spec(service).get("ports")
        is_overridden = any(each.get("name") == variable for each in container.get("env") or ())
        if ports and _addresses(service) and not is_overridden and name != "kubernetes":
            value = f"{ports[0].get('protocol', 'TCP').lower()}://{_addresses(service)[0]}:{ports[0].get('port')}"
            text = f"it reads {variable} as a port number, but Service {name} sets that variable to {value}"
            advice = f"set enableServiceLinks: false, or set {variable} yourself"
            yield Suspicion(text, *suggest_spec_change(snapshot, pod, advice))


def _find_file_errors(
    snapshot: Snapshot, pod: JsonObject, container: JsonObject, lines: Sequence[str]
) -> list[Suspicion]:
    """Return how the container's mounts or security context may explain the last file error in its log."""
    for line in reversed(lines):
        for written in _PATH.findall(line):
            path = posixpath.normpath(posixpath.join(container.get("workingDir", ""), written))
            if found := _explain_file_error(pod, container, path, line):
                return [Suspicion(found[0], *suggest_spec_change(snapshot, pod, found[1]))]
    return []


def _explain_file_error(pod: JsonObject, container: JsonObject, path: str, line: str) -> tuple[str, str] | None:
    """Return the possible cause of the error that `line` reports for `path`, and the advice."""
    mount = start_errors.find_covering_mount(container, path)
    if mount is None:
        if _READ_ONLY.search(line) and (container.get("securityContext") or {}).get("readOnlyRootFilesystem"):
            return f"it writes to {path}, but has readOnlyRootFilesystem", "mount an emptyDir where it writes"
        return None
    volume = start_errors.find_volume(pod, mount)
    where = f"{path} is in volume {mount['name']}, mounted at {mount['mountPath']}"
    if _NO_FILE.search(line):
        return f"{where}, which hides the image's files there", start_errors.UNHIDE_ADVICE
    is_read_only = any(each in volume for each in _READ_ONLY_VOLUMES)
    if _READ_ONLY.search(line) and is_read_only:
        return f"{where}, which is always read-only", "copy its files into an emptyDir in an init container"
    if _READ_ONLY.search(line) and mount.get("readOnly"):
        return f"{where} with readOnly", "remove readOnly from the mount"
    if _DENIED.search(line):
        fix = "set the volume's defaultMode" if is_read_only else "change their owner in an init container"
        return f"{where}, whose files' owner or mode may not suit its user", fix
    return None
