"""Explains the failures after a Helm upgrade, in a burst of requests, and after a restart of all pods."""

from collections.abc import Iterator, Mapping, Sequence

from argosy._diagnosis.traffic import exits, patches
from argosy._diagnosis.traffic.scene import Scene, format_seconds, group, shorten
from argosy._diagnosis.why.rules.phrases import format_list, pluralize
from argosy._faults.engine.causes.outages import fix_probe
from argosy._faults.engine.evidence import Cause, Evidence, Exit, PodTimeline
from argosy._kube.objects import meta, storage
from argosy._kube.objects.types import JsonObject


def explain_changed_secrets(evidence: Evidence, changed: Mapping[str, Sequence[str]]) -> Iterator[Cause]:
    """Yield a cause for each Secret that an upgrade has changed, and that a pod which started since then reads."""
    new = [each for each in evidence.pods if (each.created_s or 0.0) >= evidence.fault_s]
    for name, keys in changed.items():
        if readers := sorted({each.workload for each in new if name in _list_secrets(each.pod)}):
            text = (
                f"the upgrade gave secret/{name} a new {format_list(keys)}, which only "
                f"the new pods of {format_list(map(shorten, readers))} have read"
            )
            advice = "Keep a generated value with Helm's `lookup` function, or take it from an existing Secret."
            yield Cause("upgrade-changes-secret", f"secret/{name}", text, advice)


def _list_secrets(pod: JsonObject) -> set[str]:
    spec = meta.spec(pod)
    sources = [*storage.used_volumes(pod)]
    sources += [one for each in sources for one in (each.get("projected") or {}).get("sources") or ()]
    for container in (*spec["containers"], *(spec.get("initContainers") or ())):
        sources += [
            *(container.get("envFrom") or ()),
            *(each.get("valueFrom") or {} for each in container.get("env") or ()),
        ]
    references = (each[key] for each in sources for key in ("secret", "secretRef", "secretKeyRef") if each.get(key))
    return {each.get("secretName") or each.get("name") or "" for each in references}


def explain_burst(scene: Scene, names: Sequence[str]) -> Iterator[Cause]:
    """Yield why containers ended in a burst of requests."""
    first = [
        (pod, found[0]) for pod in scene.pods if pod.name in names and (found := exits.list_own_exits(scene, pod))
    ]
    for same in group(first, lambda pair: (pair[0].workload, pair[1].failed_probe, pair[1].reason)).values():
        pod, ended = min(same, key=lambda pair: pair[1].at_s)
        if ended.failed_probe == "liveness":
            yield _describe_liveness(scene, pod, ended, len(same))
        elif cause := exits.describe_exit(scene, pod, ended):
            yield cause


def _describe_liveness(scene: Scene, pod: PodTimeline, ended: Exit, count: int) -> Cause:
    container = exits.find_container(pod, ended.container)
    probe, port = container.get("livenessProbe") or {}, patches.find_port(scene, pod, container)
    fix = (
        fix_probe(pod, container, "liveness", {"tcpSocket": {"port": port}})
        if port and "tcpSocket" not in probe
        else None
    )
    text = (
        f"the liveness probe of {shorten(pod.workload)} ({patches.describe_probe(probe)}) fails under load: "
        f"the kubelet restarted {pluralize(count, 'pod')}, "
        f"the first after {format_seconds(ended.at_s - scene.begun_s)}"
    )
    advice = "Serve the probe apart from the requests, or reject those that exceed a short queue."
    return Cause("liveness-fails-under-load", pod.workload, text, advice, fix)


def explain_circular_wait(scene: Scene, evidence: Evidence) -> Iterator[Cause]:
    """Yield a cause if workloads without a ready pod kept trying to reach each other."""
    present = group((each for each in scene.pods if not each.deleted_s), lambda each: each.workload)
    down = {
        name: pods for name, pods in present.items() if not any(each.was_ready(evidence.ended_s) for each in pods)
    }
    waits = {
        name: [each for each in down if each != name and _has_tried(scene, evidence, pods, down[each][0])]
        for name, pods in down.items()
    }
    for start in sorted(waits):
        if cycle := _find_cycle(waits, [start]):
            text = (
                f"{format_list(map(shorten, cycle))} wait for each other: none has a ready pod, and each kept "
                "failing to reach the next, whose Service has no endpoints until it is ready"
            )
            advice = "Let one of them become ready without the other, in its code, probes and init containers."
            yield Cause("circular-wait", start, text, advice)
            return


def _has_tried(scene: Scene, evidence: Evidence, pods: Sequence[PodTimeline], server: PodTimeline) -> bool:
    services = scene.list_services(server)
    addresses = {ip for each in services for ip in meta.spec(each).get("clusterIPs") or ()}
    names = set(map(meta.name, services))
    return any(
        any(each.address in addresses for each in facts.failing_connections())
        or any(names & set(each.name.split(".")[:2]) for each in facts.failing_lookups())
        for pod in pods
        for facts in evidence.facts.get(pod.name, [])[-1:]
    )


def _find_cycle(waits: dict[str, list[str]], path: list[str]) -> list[str] | None:
    """Return a path that leads back to its start. The search takes each workload only once."""
    paths, seen = [path], set(path)
    for each in paths:
        if path[0] in waits[each[-1]]:
            return each
        paths += [[*each, name] for name in waits[each[-1]] if name not in seen]
        seen.update(waits[each[-1]])
    return None
