"""Tells a wait for a running pod from one that the API alone can satisfy. Does no I/O.

A wait counts if it names both a kind that has pods and a state that only a node can bring about. One that is not
recognized merely fails later, at its timeout.
"""

import contextlib
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from types import CodeType, FunctionType
from typing import Final

from argosy._kube.objects import helm_hooks, meta, times
from argosy._kube.objects.types import JsonObject

_DAEMON_SET: Final = "daemonsets?|ds"
_KIND: Final = f"pods?|po|jobs?|deployments?|deploy|statefulsets?|sts|replicasets?|rs|{_DAEMON_SET}"
_STATE: Final = (
    "running|succeeded|failed|completed?|ready|available|initialized|containersready|podscheduled|"
    "(ready|available)_?replicas|number_?(ready|available)|pod_?ips?|container_?statuses|node_?name|rollout"
)
_NAMED: Final = re.compile(rf"(?<![\w-])(?:{_KIND})(?:\.[a-z.]+)?[/ ]([a-z0-9][-a-z0-9.]*)")
_NAME_PREFIX_CHARS: Final = 40
"""Controllers shorten a long name before they add a pod's suffix."""
MAX_HELPER_DEPTH: Final = 2


@dataclass(frozen=True)
class PodWait:
    """A wait that cannot end well while one of the pods that it covers has no node."""

    names: tuple[str, ...] = ()
    """The names of the pods or their workloads. Without any, it covers all pods."""
    since_s: float = 0.0
    """It covers no pod that is older than this Unix time."""
    only_hooks: bool = False
    """Whether it covers only the pods and Jobs that are Helm's hooks."""
    has_daemon_sets: bool = False
    """Whether it covers DaemonSets, which are rolled out at once because they have no pods without nodes."""

    def covers(self, obj: JsonObject) -> bool:
        """Return whether this waits for a pod, Job or DaemonSet."""
        return (
            meta.name(obj).startswith(tuple(name[:_NAME_PREFIX_CHARS] for name in self.names) or "")
            and times.parse_rfc3339(obj["metadata"]["creationTimestamp"]) >= int(self.since_s)
            and (helm_hooks.ANNOTATION in meta.annotations(obj) or not self.only_hooks)
        )


def of_words(words: Iterable[str], names: Iterable[str] = ()) -> PodWait | None:
    """Return the wait that these words describe, or None if it needs no running pod."""
    text = re.sub(r"\w+=false", "", " ".join(words).lower())
    if not _mentions(_KIND, text) or not _mentions(_STATE, text):
        return None
    return PodWait(tuple(names), has_daemon_sets=_mentions(_DAEMON_SET, text))


def of_command(line: str, now_s: float) -> PodWait | None:
    """Return the wait of a kubectl or Helm command line, or None if it needs no running pod."""
    if re.search(r"\bhelm\S* (.* )?(install|upgrade|rollback|test) ", line):
        # A chart may have no workloads, so other tests' pods must not count. Helm always waits for hooks.
        waits = bool(re.search(r" --(wait|atomic|rollback-on-failure)(=(true|watcher|legacy))?( |$)", line))
        return PodWait(since_s=now_s, only_hooks=not waits, has_daemon_sets=waits)
    if re.search(r"\bkubectl\S* (.* )?run (.* )?(-it?|-ti|--stdin|--attach|--rm)( |$)", line.partition(" -- ")[0]):
        return PodWait(since_s=now_s)
    if not re.search(r"\bkubectl\S* (.* )?(wait|rollout status) ", line) or "--watch=false" in line:
        return None
    has_files = re.search(r" (-f|-k|--filename|--kustomize)\b", line)
    return of_words([line, "pods" if has_files and "rollout" in line else ""], _NAMED.findall(line))


def list_words(check: object, depth: int = MAX_HELPER_DEPTH) -> Iterator[str]:
    """Yield the strings and attribute names in a test's check, and in the test's own functions that it calls."""
    if isinstance(check, str):
        yield check
    elif isinstance(check, list | tuple | frozenset):
        yield from (each for each in check if isinstance(each, str))
    elif isinstance(check, CodeType):
        yield from check.co_names
        for constant in check.co_consts:
            yield from list_words(constant, depth)
    elif isinstance(check, FunctionType) and depth >= 0 and not (check.__module__ or "").startswith("argosy."):
        used = [check.__code__, *(check.__defaults__ or ()), *map(check.__globals__.get, check.__code__.co_names)]
        for cell in check.__closure__ or ():
            with contextlib.suppress(ValueError):  # The variable has no value yet.
                used.append(cell.cell_contents)
        for each in used:
            yield from list_words(each, depth - 1)


def _mentions(pattern: str, text: str) -> bool:
    return re.search(rf"(?<![\w-])({pattern})(?![\w-])", text) is not None
