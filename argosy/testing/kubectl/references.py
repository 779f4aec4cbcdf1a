"""Parses the arguments of a test's cluster operations into references to the objects that they are about.

The arguments are read by kubectl's grammar, so a label's key, a container or a file is never taken for an object.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from argosy._diagnosis.why.step_references import StepReference
from argosy._kube.objects import meta
from argosy.testing.failures import CommandFailed
from argosy.testing.kubectl import get as kubectl_get
from argosy.testing.kubectl import wait as kubectl_wait

_SELECTING_FLAGS: Final = ("-n", "--namespace", "-l", "--selector")
_OTHER_FLAGS_WITH_VALUES: Final = (
    *("-o", "--output", "-c", "--container", "--for", "--timeout", "--field-selector", "--revision", "--replicas"),
    *("--tail", "--since", "--context", "--request-timeout", "--sort-by", "--template", "--subresource", "-v"),
    *("-f", "--filename", "-k", "--kustomize", "--grace-period", "--address", "--pod-running-timeout", "--as"),
)
_OF_ANY_TYPE: Final = ("get", "describe", "wait", "delete", "scale", "rollout", "restart", "evict")
_OF_ONE_POD: Final = ("logs", "exec", "attach", "port-forward")
"""The commands whose first argument is the name of a pod, unless it has a type."""


def list_references(verb: str, arguments: Sequence[Any], named: Mapping[str, Any]) -> list[StepReference]:
    """Return the references of a call such as `cluster.wait(*arguments, **named)`. Invalid arguments have none."""
    if verb == "apply":
        return [_refer_to(each) for each in arguments if isinstance(each, Mapping) and meta.name(dict(each))]
    words = [os.fspath(each) if isinstance(each, os.PathLike) else str(each) for each in arguments]
    try:
        if verb == "wait":
            words = list(kubectl_wait.parse_wait_args([*words, *filter(None, [named.get("condition")])], 0).targets)
        namespace = ["-n", named["namespace"]] if named.get("namespace") else []
        return list(_parse([*namespace, *([] if verb == "kubectl" else [verb]), *words]))
    except ValueError, CommandFailed:
        return []


def _refer_to(obj: Mapping[str, Any]) -> StepReference:
    type_ = ".".join(filter(None, (str(obj.get("kind")), str(obj.get("apiVersion")).rpartition("/")[0])))
    return StepReference(type_, meta.namespace(dict(obj)) or kubectl_get.DEFAULT_NAMESPACE, meta.name(dict(obj)))


def _parse(words: Sequence[str]) -> Iterator[StepReference]:
    positional, flags = _split(words)
    command, *targets = positional or [""]
    if command in _OF_ONE_POD:
        targets = [each if "/" in each else f"pod/{each}" for each in targets[:1]] or ["pods"]
    elif command not in _OF_ANY_TYPE:
        return
    if query := kubectl_get.parse_get_args([*(targets[1:] if command == "rollout" else targets), *flags]):
        # A list of a whole type says nothing about which of its objects the test cares for.
        chosen = (each for each in query.targets if each.name or query.labels)
        yield from (StepReference(each.type, query.namespace, each.name, query.labels) for each in chosen)


def _split(words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return a command's positional arguments, and the flags that select objects."""
    positional: list[str] = []
    flags: list[str] = []
    rest = iter(words)
    for word in rest:
        if word == "--":
            break
        flag, has_value, value = word.partition("=")
        if word[:2] in _SELECTING_FLAGS and word[2:3] not in ("", "="):
            flags += [word[:2], word[2:]]
        elif flag in _SELECTING_FLAGS:
            flags += [flag, value if has_value else next(rest, "")]
        elif word in ("-A", "--all-namespaces"):
            flags.append(word)
        # For logs, -f means --follow.
        elif word in _OTHER_FLAGS_WITH_VALUES and (word, positional[:1]) != ("-f", ["logs"]):
            next(rest, "")
        elif not word.startswith("-"):
            positional.append(word)
    return positional, flags
