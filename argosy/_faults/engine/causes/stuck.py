"""Explains a rollout, scale-down, drain or step that did not finish."""

from collections.abc import Iterator
from typing import Final

from argosy._diagnosis.traffic import exits, patches, placement, shutdown
from argosy._diagnosis.traffic.scene import Scene, format_seconds, shorten
from argosy._faults.engine.application.groups import list_statuses
from argosy._faults.engine.evidence import Cause, Edit, Evidence, Fix, PodTimeline
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.intstr import resolve_int_or_percent
from argosy._kube.objects.types import JsonObject

PATIENCE_S: Final = 10.0
"""How long a pod must have been waiting or stopping to be what held up a change."""
_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"


def explain_stuck_change(scene: Scene, evidence: Evidence) -> Iterator[Cause]:
    """Yield a cause for each pod that held up a change."""
    # The check undoes a stuck change before the scenario ends, so the pods are examined just before that.
    at_s = evidence.healed_s - 1.0
    for pod in scene.pods:
        cause = None
        if pod.existed(at_s) and evidence.fault_s <= (pod.created_s or 0.0) and not pod.was_ready(at_s):
            cause = _describe_new_pod(scene, evidence, pod, at_s)
        elif pod.existed(at_s) and evidence.is_drain and pod.node in evidence.lost_nodes:
            cause = _describe_pdbs(scene, pod)
        elif pod.deleted_s and pod.deleted_s + PATIENCE_S < at_s < (pod.gone_s or float("inf")):
            cause = _describe_lingering(scene, pod, at_s)
        if cause:
            yield cause


def _describe_pdbs(scene: Scene, pod: PodTimeline) -> Cause | None:
    pdbs, name = scene.list_pdbs(pod), shorten(pod.workload)
    if pod.workload.startswith("daemonset/") or not pdbs:
        return None
    if len(pdbs) > 1:
        listed = " and ".join(map(meta.name, pdbs))
        text = f"the PDBs {listed} all select the pods of {name}, and Kubernetes evicts no pod that has several"
        return Cause("overlapping-pdbs", pod.workload, text, "Keep one PDB for these pods.")
    spec, pdb = meta.spec(pdbs[0]), f"poddisruptionbudget/{meta.name(pdbs[0])}"
    total = meta.status(pdbs[0]).get("expectedPods") or scene.count_replicas(pod.workload)
    field = "minAvailable" if "minAvailable" in spec else "maxUnavailable"
    number = resolve_int_or_percent(spec.get(field, 0), total, round_up=True)
    if (total - number if field == "minAvailable" else number) > 0:
        return None
    text = f"{pdb} allows no eviction of {name}: it has {field}: {spec.get(field, 0)}, and there "
    if total == 1:
        one = placement.describe_one_replica(scene, pod, "")
        # A singleton's PDB would still block the drain.
        advice = f"Remove {pdb}, or set maxUnavailable: 1 in it. {one.advice}" if one.advice else ""
        return Cause("pdb-blocks-drain", pod.workload, f"{text}is one replica", advice, one.fix)
    fix = Fix(f"set maxUnavailable: 1 in {pdb}", (patches.build_pdb_edit(scene, pod),))
    return Cause("pdb-blocks-drain", pod.workload, f"{text}are {total} replicas", fix=fix)


def _describe_new_pod(scene: Scene, evidence: Evidence, pod: PodTimeline, at_s: float) -> Cause | None:
    name, spec = shorten(pod.workload), meta.spec(pod.pod)
    is_job = spec.get("restartPolicy", "Always") != "Always"
    if ended := [each for each in exits.list_own_exits(scene, pod) if each.code or not is_job]:
        return exits.describe_exit(scene, pod, ended[-1])
    # A short --recovery-timeout may have ended the change sooner.
    patience_s = min(PATIENCE_S, (at_s - evidence.fault_s) / 2)
    if at_s - (pod.created_s or 0.0) < patience_s or (is_job and pod.exits):
        return None
    refusals = [each.message for each in pod.events if each.reason == "FailedScheduling" and each.at_s <= at_s]
    if not pod.node or (refusals and not any(started_s <= at_s for started_s, _ in pod.starts)):
        said = refusals[-1] if refusals else (conditions.get(pod.pod, "PodScheduled") or {}).get("message", "")
        return _describe_unscheduled(scene, evidence, pod, said.partition(" preemption:")[0].rstrip(". "))
    for status in list_statuses(pod.pod, with_init=True):
        waiting = (status.get("state") or {}).get("waiting") or {}
        if waiting.get("message"):
            text = f"a new pod of {name} could not start ({waiting.get('reason')}): {waiting['message']}"
            return Cause("new-pod-cannot-start", pod.workload, text, evidence.diagnosis)
    for event in reversed(pod.events):
        if event.reason == "Failed" and not pod.starts:  # Undoing the change may have replaced the pod's status.
            text = f"a new pod of {name} could not start: {event.message}"
            return Cause("new-pod-cannot-start", pod.workload, text, evidence.diagnosis)
        if event.reason in ("FailedAttachVolume", "FailedMount") and not pod.starts:
            text = f"a new pod of {name} could not get its volume: {event.message}"
            return Cause("new-pod-lacks-volume", pod.workload, text, evidence.diagnosis)
        if event.message.startswith(("Readiness probe", "Startup probe")):
            kind = event.message.split()[0].lower()
            probe = patches.describe_probe(exits.find_container(pod, event.container).get(f"{kind}Probe") or {})
            waited = format_seconds(at_s - (pod.created_s or 0.0))
            text = f"a new pod of {name} was not ready after {waited}: its {kind} probe ({probe}) kept failing"
            return Cause("new-pod-never-ready", pod.workload, text, evidence.diagnosis)
    return None


def _describe_unscheduled(scene: Scene, evidence: Evidence, pod: PodTimeline, said: str) -> Cause:
    workload, name = pod.workload, shorten(pod.workload)
    replicas, spec = scene.count_replicas(workload), meta.spec(pod.pod)
    running = sum(
        each.existed(evidence.healed_s - 0.1) and each is not pod and bool(each.starts)
        for each in scene.pods_of(workload)
    )
    is_surge = not evidence.is_drain and workload.startswith("deployment/") and running >= replicas
    if is_surge:
        text = f"the rollout of {name} must add a pod before it may stop one, but no node has room for that ({said})"
        if replicas == 1:
            data = placement.describe_data(scene, pod)
            advice = f"Use the strategy Recreate, because {data}." if data else "Make room for a second pod."
            return Cause("no-room-to-surge", workload, text, advice)
        edit = Edit(workload, {"spec": {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}})
        fix = Fix(f"let {workload} stop one pod first, with maxUnavailable: 1 and maxSurge: 0", (edit,))
        return Cause("no-room-to-surge", workload, text, fix=fix)
    text = f"no node could take a new pod of {name} ({said})"
    relaxed = _relax_placement(spec)
    moved = (
        patches.fix_template(workload, f"let pods of {workload} share a node when they must", relaxed)
        if relaxed
        else None
    )
    return Cause("no-node-for-pod", workload, text, "" if moved else "Keep room for it on another node.", moved)


def _relax_placement(spec: JsonObject) -> JsonObject:
    """Return the patch that lets a pod run beside its siblings while a node is away, if its spec forbids that."""
    patch: JsonObject = {}
    if terms := ((spec.get("affinity") or {}).get("podAntiAffinity") or {}).get(_REQUIRED):
        preferred = [{"weight": 100, "podAffinityTerm": term} for term in terms]
        changed = {_REQUIRED: None, "preferredDuringSchedulingIgnoredDuringExecution": preferred}
        patch["affinity"] = {"podAntiAffinity": changed}
    strict = [
        {"topologyKey": each["topologyKey"], "nodeTaintsPolicy": "Honor"}
        for each in spec.get("topologySpreadConstraints") or ()
        if each["whenUnsatisfiable"] == "DoNotSchedule" and each.get("nodeTaintsPolicy") != "Honor"
    ]
    return {**patch, "topologySpreadConstraints": strict} if strict else patch


def _describe_lingering(scene: Scene, pod: PodTimeline, at_s: float) -> Cause | None:
    name, waited = shorten(pod.workload), format_seconds(at_s - (pod.deleted_s or 0.0))
    exited = {each.container for each in pod.exits if (pod.deleted_s or 0.0) - 1.0 <= each.at_s <= at_s}
    running = [each for each in meta.spec(pod.pod)["containers"] if each["name"] not in exited]
    if not running and (finalizers := meta.finalizers(pod.pod)):
        text = f"a pod of {name} had stopped, but its finalizer {finalizers[0]} still kept it after {waited}"
        return Cause("finalizer-keeps-pod", pod.workload, text, "Run the controller that removes that finalizer.")
    if not running or (stop := shutdown.read_stop(scene, pod)) is None:
        return None
    subject, grace = f"container {running[0]['name']} of {name}", f"its grace period is {stop.grace_s} s"
    if (sleep_s := patches.read_pre_stop_sleep_s(running[0])) > at_s - stop.deleted_s - PATIENCE_S and sleep_s:
        text = f"{subject} was still in its preStop sleep of {sleep_s:g} s, and {grace}"
        return Cause(
            "slow-pre-stop", pod.workload, text, "Sleep only until proxies have dropped the pod, about 5 to 15 s."
        )
    text = f"{subject} did not stop on SIGTERM: it still ran {waited} after its deletion began, and {grace}"
    return Cause("ignores-sigterm", pod.workload, text, shutdown.PASS_SIGTERM)
