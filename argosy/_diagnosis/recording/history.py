"""Holds a recording in memory and returns the cluster's state at any moment of it."""

import bisect
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from operator import itemgetter
from typing import Final

import msgspec

from argosy._base import well_known
from argosy._diagnosis.pod_facts import PodFacts, list_ready_containers
from argosy._diagnosis.recording.file_format import RecordingLine
from argosy._diagnosis.refusals import Permission, Refusals, add_up
from argosy._diagnosis.why.snapshot import ALL_KINDS, NOT_RECORDED, LogKey, Snapshot, qualified_kind
from argosy._kube import kinds
from argosy._kube.objects import meta
from argosy._kube.objects.merge_patch import apply_merge_patch
from argosy._kube.objects.types import JsonObject

CRD_RESOURCE: Final = "customresourcedefinitions.apiextensions.k8s.io"
SNAPSHOT_LOG_LINES: Final = 100
"""How many of each log's last lines go into a snapshot for `argosy._diagnosis.why`."""
SNAPSHOT_REFUSALS: Final = 1000
"""How many of a pod's last refused requests are counted for a snapshot."""
_TIME: Final = itemgetter("t")


def resolve_patches(
    lines: Iterable[RecordingLine], objects: dict[str, JsonObject] | None = None
) -> Iterator[RecordingLine]:
    """Yield the lines, adding the full `object` to each line that has only a `patch`. `objects` holds the latest
    version of each object between calls.
    """
    objects = {} if objects is None else objects
    for line in lines:
        if "patch" in line:
            line = {**line, "object": apply_merge_patch(objects.get(line["key"]), line["patch"])}
        if "object" in line:
            objects[line["key"]] = line["object"]
        elif line["type"] == "change":
            objects.pop(line["key"], None)
        yield line


class History:
    """A cluster recording held in memory and indexed, to look up objects and logs at any moment.

    Times are Unix seconds and inclusive. Callers must not modify the results.
    """

    def __init__(self, lines: Iterable[RecordingLine] = ()) -> None:
        self.lines: list[RecordingLine] = []
        self._by_key: dict[str, list[RecordingLine]] = {}
        self._logs: dict[tuple[str, str, int], list[RecordingLine]] = {}
        """The log lines by pod UID, container name and restart count."""
        self._facts: dict[str, list[RecordingLine]] = {}
        """The `facts` lines by pod UID."""
        self._refusals: dict[str, list[RecordingLine]] = {}
        """The `refusal` lines by the UID of the pod that lacked a permission."""
        self._rbac_changes: list[RecordingLine] = []
        for line in lines:
            self.add(line)

    def add(self, line: RecordingLine) -> None:
        """Append a line, and index it if it is about an object, a container's log, a pod's facts or its requests."""
        self.lines.append(line)
        if line["type"] in ("object", "change"):
            self._by_key.setdefault(line["key"], []).append(line)
            if line["key"].partition("/")[0].endswith(".rbac.authorization.k8s.io"):
                self._rbac_changes.append(line)
        elif line["type"] == "refusal" and "uid" in line:
            self._refusals.setdefault(line["uid"], []).append(line)
        elif line["type"] == "log" and "pod" in line:
            self._logs.setdefault((line["uid"], line["container"], line["restart"]), []).append(line)
        elif line["type"] == "facts":
            self._facts.setdefault(line["uid"], []).append(line)

    @property
    def start_s(self) -> float:
        """The Unix time of the recording's first line."""
        return float(self.lines[0]["t"])

    @property
    def end_s(self) -> float:
        """The Unix time of the recording's last line."""
        return float(self.lines[-1]["t"])

    def all_keys(self) -> Iterable[str]:
        """Return the key of every object that ever existed in the recording."""
        return self._by_key.keys()

    def lines_for_key(self, key: str) -> list[RecordingLine]:
        """Return the recorded snapshots and changes of the object with this key, such as
        `deployments.apps/default/web`.
        """
        return self._by_key.get(key, [])

    def lines_between(self, after_s: float, until_s: float) -> list[RecordingLine]:
        """Return the recording's lines that are later than `after_s` and no later than `until_s`."""
        return self.lines[
            bisect.bisect(self.lines, after_s, key=_TIME) : bisect.bisect(self.lines, until_s, key=_TIME)
        ]

    def object_at(self, key: str, t: float) -> JsonObject | None:
        """Return the object with this key as it was at Unix time `t`, or None if it did not exist then."""
        lines = self.lines_for_key(key)
        end = first = bisect.bisect(lines, t, key=_TIME)
        while first and "patch" in lines[first - 1]:
            first -= 1
        obj: JsonObject | None = lines[first - 1].get("object") if first else None
        for line in lines[first:end]:
            obj = apply_merge_patch(obj, line["patch"])
        return obj

    def objects_at(self, t: float, resource: str = "") -> dict[str, JsonObject]:
        """Return the objects at time `t` by key, optionally only those of a resource such as `deployments.apps`."""
        prefix = resource and f"{resource}/"
        found = ((key, self.object_at(key, t)) for key in self._by_key if key.startswith(prefix))
        return {key: obj for key, obj in found if obj is not None}

    def container_log_at(
        self, pod: JsonObject, container: str, t: float, *, previous: bool = False
    ) -> list[RecordingLine]:
        """Return the log lines that `kubectl logs` would have shown for a container of `pod` at Unix time `t`.

        With `previous`, return the log from before the container's last restart, as `--previous` does.
        """
        status = meta.status(pod)
        listed = [item for name in ("initContainerStatuses", "containerStatuses") for item in status.get(name) or ()]
        found: JsonObject = next((item for item in listed if item.get("name") == container), {})
        # While a container waits to restart, its last run is also the previous one.
        restart = found.get("restartCount", 0) - (previous and "waiting" not in found.get("state", {}))
        lines = self._logs.get((meta.uid(pod), container, restart), [])
        return lines[: bisect.bisect(lines, t, key=_TIME)]

    def facts_at(self, pod: JsonObject, t: float) -> PodFacts:
        """Return what a pod's kubelet and the API servers had reported about it by the Unix time `t`."""
        # A recording cannot authorize, so any later change of a role or binding may have granted the permission.
        changes = bisect.bisect(self._rbac_changes, t, key=_TIME)
        since_s = self._rbac_changes[changes - 1]["t"] if changes else 0.0
        lines = self._refusals.get(meta.uid(pod), [])
        lines = lines[bisect.bisect(lines, since_s, key=_TIME) : bisect.bisect(lines, t, key=_TIME)]
        refusals = add_up(map(_read_refusal, lines[-SNAPSHOT_REFUSALS:]))
        return replace(self._kubelet_facts_at(pod, t), refusals=refusals)

    def _kubelet_facts_at(self, pod: JsonObject, t: float) -> PodFacts:
        lines = self._facts.get(meta.uid(pod), [])
        if not (count := bisect.bisect(lines, t, key=_TIME)):
            return PodFacts.unavailable(NOT_RECORDED)
        line = lines[count - 1]
        try:
            facts = msgspec.convert(line["facts"], PodFacts)
        except msgspec.ValidationError:
            return PodFacts.unavailable("this release cannot read them from the recording")
        # Facts are polled, so a container that has become ready since would seem to listen on nothing.
        if not set(list_ready_containers(pod)) <= set(line["ready"]):
            return replace(facts, listeners=(), lacking={**facts.lacking, "sockets": NOT_RECORDED})
        return facts

    def snapshot_at(self, t: float, snapshot_type: type[Snapshot] = Snapshot) -> Snapshot:
        """Return the snapshot that `argosy._diagnosis.why` needs to explain the cluster at time `t`.

        It reads logs and facts on demand, so use it before adding more lines up to that time.
        """
        objects = self.objects_at(t)
        logs = _LogTails(self, [pod for key, pod in objects.items() if key.startswith("pods/")], t)
        complete = [ALL_KINDS, *(qualified_kind(kind.api_version, kind.kind) for kind in kinds.BUILTIN_KINDS)]
        for spec in map(meta.spec, self.objects_at(t, CRD_RESOURCE).values()):
            complete.append(qualified_kind(f"{spec['group']}/", spec["names"]["kind"]))
        cluster = self.lines[0].get("cluster") or well_known.DEFAULT_CLUSTER_NAME
        facts = partial(self.facts_at, t=t)
        return snapshot_type(objects.values(), now=t, logs=logs, complete=complete, cluster=cluster, facts=facts)


def _read_refusal(line: RecordingLine) -> Refusals:
    type_, *path = line["key"].split("/")
    resource, _, group = type_.partition(".")
    namespace = path[0] if path[1:] else ""
    return Refusals(Permission(line["verb"], group, resource, line.get("subresource", ""), namespace), 1, line["t"])


class _LogTails(Mapping[LogKey, Sequence[str]]):
    """The last lines of each container's logs at one moment. The rules need few, so they are read on demand."""

    def __init__(self, history: History, pods: Sequence[JsonObject], t: float) -> None:
        self._history = history
        self._pods = pods
        self._t = t

    @cached_property
    def _pods_by_name(self) -> dict[tuple[str, str], JsonObject]:
        return {(meta.namespace(pod), meta.name(pod)): pod for pod in self._pods}

    def __getitem__(self, key: LogKey) -> list[str]:
        pod = self._pods_by_name.get((key.namespace, key.pod))
        if pod is None or key.container not in container_names(pod):
            raise KeyError(key)
        lines = self._history.container_log_at(pod, key.container, self._t, previous=key.previous)
        return [line["text"] for line in lines[-SNAPSHOT_LOG_LINES:]]

    def __iter__(self) -> Iterator[LogKey]:
        for (namespace, name), pod in self._pods_by_name.items():
            for container in container_names(pod):
                yield from (LogKey(namespace, name, container, previous) for previous in (False, True))

    def __len__(self) -> int:
        return sum(1 for _ in self)


def container_names(pod: JsonObject) -> list[str]:
    """Return the names of a pod's containers in start order."""
    return [item["name"] for name in ("initContainers", "containers") for item in meta.spec(pod).get(name) or ()]
