"""Infers possible causes from a container's command and log. The evidence fits these, but rules out no others."""

import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from argosy._diagnosis.why.explanation import Finding
from argosy._diagnosis.why.rules import rbac
from argosy._diagnosis.why.rules.networking.ports import cluster_ips
from argosy._diagnosis.why.rules.phrases import Suspicion, suggest_spec_change
from argosy._diagnosis.why.snapshot import Snapshot, to_unix_seconds
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._kube.variables import expand_variables

_LINK_VALUE: Final = re.compile(r"\b(?:tcp|udp|sctp)://\[?([0-9a-f.:]+?)\]?:\d+\b(?![\]:])")
_LINK_NAME: Final = re.compile(r"\b([A-Z][A-Z0-9_]*)_PORT\b")
_VARIABLE: Final = re.compile(r"\$(?:\(\w+\)|\{\w+\}|[A-Z_][A-Z0-9_]*)")
_VARIABLE_NAME: Final = re.compile(r"[A-Z][A-Z0-9_]+")
"""Anything else between such brackets is hardly meant as a variable, and may be part of a password."""
_SET_BY_KUBELET: Final = re.compile(r"\w+_(SERVICE_HOST|PORT)(_\w+)?")
SHELLS: Final = ("sh", "ash", "bash", "dash")
_NO_READERS: Final = ("echo", "printf", "exit", "true", "sleep", "touch", "ls", "date", "done", "fi")
BRIEF_RUN_S: Final = 10.0
"""A program that ends at the end of its input has done so by this time."""


def find_in_log(snapshot: Snapshot, pod: JsonObject, container: JsonObject, lines: Sequence[str]) -> list[Suspicion]:
    """Return the possible causes that a failing container's spec and its last log `lines` point to."""
    mistakes = _find_command_mistakes(container, lines)
    return [
        *_find_service_links(snapshot, pod, container, lines),
        *(Suspicion(text, *suggest_spec_change(snapshot, pod, advice)) for text, advice in mistakes),
    ]


def find_logged_refusal(snapshot: Snapshot, pod: JsonObject, logs: Sequence[Sequence[str]]) -> list[Suspicion]:
    """Return the permission that a log misses, if no API server has reported refusing the pod anything."""
    if snapshot.facts_of(pod).refusals:
        return []
    with snapshot.optionally():
        found = rbac.explain_forbidden_request(snapshot, pod, (line for log in logs for line in log))
    return [Suspicion(f"according to its log, {each.cause}", each.advice, each.command) for each in found[-1:]]


def add_closed_stdin(finding: Finding, container: JsonObject, termination: JsonObject) -> Finding:
    """Return the finding about a container's exit, with its closed stdin as the last possible cause if that fits."""
    started_s, ended_s = (to_unix_seconds(termination.get(each)) for each in ("startedAt", "finishedAt"))
    words, code = _list_words(container), termination.get("exitCode", 0)
    fits = code == 0
    if _is_shell_script(words):
        last = re.split(r"[;\n]|&&", words[2].strip())[-1]
        program = next((word for word in last.split() if word != "exec"), "")
        # At the end of its input, `read` fails. A script that ends in `echo` and the like was meant to end.
        fits = code == (program == "read") and program not in _NO_READERS and not set(last) & set("<|")
    if not fits or container.get("stdin") or ended_s - started_s > BRIEF_RUN_S:
        return finding
    text = "it waits for input, and ends because its stdin is closed; stdin: true in its container keeps that open"
    return replace(finding, possible_causes=(*finding.possible_causes, text))


def _list_words(container: JsonObject) -> list[str]:
    return [*(container.get("command") or ()), *(container.get("args") or ())]


def _is_shell_script(words: Sequence[str]) -> bool:
    return len(words) > 2 and posixpath.basename(words[0]) in SHELLS and words[1] in ("-c", "-ec")


def _find_undefined_variables(container: JsonObject) -> Iterator[tuple[str, str]]:
    """Yield the references that the spec alone shows to stay unexpanded, each with its advice."""
    variables, words = container.get("env") or (), _list_words(container)
    names = [each["name"] for each in variables]
    uses = [
        (f"variable {each['name']}", str(each.get("value") or ""), names[:at]) for at, each in enumerate(variables)
    ]
    # In a script, $(NAME) also runs a command.
    uses += [("its command", word, names) for word in ([] if _is_shell_script(words) else words)]
    for place, text, earlier in uses:
        missing: list[str] = []
        expand_variables(text, dict.fromkeys(earlier, ""), missing)
        for name in missing:
            stays = f"$({name}) stays unexpanded in {place}"
            if name in names and place != f"variable {name}":
                yield f"{stays}, because {name} is defined only after it", f"move {name} before it in env"
            elif _VARIABLE_NAME.fullmatch(name) and not (container.get("envFrom") or _SET_BY_KUBELET.fullmatch(name)):
                reason = f"no earlier entry of env defines {name}, and the image's variables do not count"
                yield f"{stays}, because {reason}", f"define {name} earlier in env, or write its value there"


def _find_command_mistakes(container: JsonObject, lines: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the ways in which a container's command may not mean what it seems to, each with its advice."""
    words = _list_words(container)
    is_shell = _is_shell_script(words)
    if is_shell and words[3:] and "$" not in words[2]:
        yield "the shell runs only the first item after -c, and ignores the others", "join them into one item"
    values = [*([] if is_shell else words), *(str(each.get("value")) for each in container.get("env") or ())]
    logged = {found for line in lines for found in _VARIABLE.findall(line)}
    if undefined := next(_find_undefined_variables(container), None):
        yield undefined
        return
    for reference in sorted(logged & {found for value in values for found in _VARIABLE.findall(value)})[:1]:
        text = (
            f"{reference} reaches the program unexpanded: Kubernetes expands only $(NAME), and only if it is defined"
        )
        yield text, "write it as $(NAME), and define NAME earlier in env"


def _service_keys(service: JsonObject) -> list[str]:
    return [meta.name(service), *cluster_ips(service)]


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
        if ports and cluster_ips(service) and not is_overridden and name != "kubernetes":
            value = f"{ports[0].get('protocol', 'TCP').lower()}://{cluster_ips(service)[0]}:{ports[0].get('port')}"
            text = f"it reads {variable} as a port number, but Service {name} sets that variable to {value}"
            advice = f"set enableServiceLinks: false, or set {variable} yourself"
            yield Suspicion(text, *suggest_spec_change(snapshot, pod, advice))
