"""Explains why a PVC has no volume, and which PVCs keep a pod from starting."""

from __future__ import annotations

from collections.abc import Hashable

from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from argosy.scheduling import volume_binding
from argosy.why.explanation import Finding, Reason
from argosy.why.rules import drivers, volume_snapshot
from argosy.why.rules.phrases import Verdict, about, anew, hint, listed, nearest, subject
from argosy.why.snapshot import Snapshot

KIND = "PersistentVolumeClaim"


def likeness(snapshot: Snapshot, pod: JsonObject, name: str) -> Hashable:
    """Return a key that is equal for PVCs with the same problem, so that a StatefulSet's pods are grouped."""
    claim = snapshot.get(KIND, meta.namespace(pod), name)
    return name if claim is None else (storage.claim_class(claim), meta.status(claim).get("phase"))


def of_pod(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    namespace, found = meta.namespace(pod), list[Finding]()
    for name in storage.pod_claim_names(pod):
        claim = snapshot.get(KIND, namespace, name)
        if claim is not None and meta.is_deleting(claim):
            next_step = (
                "delete the pod so that the PVC can be removed, then recreate both",
                about(snapshot, "delete", pod),
            )
            found.append(Finding(Reason.STORAGE, subject(pod), f"its PVC {name} is being deleted", (), *next_step))
        elif claim is not None:
            # Pending changes to a bound PVC do not keep a pod from starting.
            found += () if meta.status(claim).get("phase") == "Bound" else judge(snapshot, claim).findings
        elif snapshot.lacks(KIND, namespace, name):
            evidence = (hint(name, snapshot.names(KIND, namespace)),)
            next_step = "create the PVC, or fix claimName", snapshot.kubectl(namespace, "get", "pvc")
            found.append(
                Finding(Reason.MISSING, subject(pod), f"its PVC {name} does not exist", evidence, *next_step)
            )
    return found


def judge(snapshot: Snapshot, claim: JsonObject) -> Verdict:
    phase, volume = meta.status(claim).get("phase") or "Pending", meta.spec(claim).get("volumeName", "")
    if phase == "Bound":
        return Verdict(f"Bound to volume {volume}", drivers.of_bound(snapshot, claim))
    if phase == "Lost" or snapshot.lacks("PersistentVolume", "", volume):
        next_step = "create that volume, or recreate the PVC without volumeName", snapshot.kubectl("", "get", "pv")
        cause = f"its volume {volume} {'no longer exists' if phase == 'Lost' else 'does not exist'}"
        return Verdict(phase, [Finding(Reason.STORAGE, subject(claim), cause, (), *next_step)])
    if not volume and (of_source := volume_snapshot.of_claim(snapshot, claim)):
        return Verdict(phase, of_source)
    name = storage.claim_class(claim)
    class_ = snapshot.get("StorageClass", "", name)
    if not volume and snapshot.lacks("StorageClass", "", name):
        return Verdict(phase, [_no_class(snapshot, claim, name)])
    provisioner = (class_ or {}).get("provisioner")
    if volume or not name or provisioner == storage.NO_PROVISIONER:
        return _by_hand(snapshot, claim, class_)
    if finding := drivers.of_populated(snapshot, claim):
        return Verdict(phase, [finding])
    events = [each for each in snapshot.events(claim) if each.get("type") == "Warning"]
    if events:
        evidence = (str(events[-1].get("message") or ""),)
        next_step = anew(snapshot, claim, "fix the error above")
        cause = f"{provisioner or 'its provisioner'} cannot provision a volume for it"
        return Verdict(phase, [Finding(Reason.STORAGE, subject(claim), cause, evidence, *next_step)])
    if class_ and storage.waits_for_consumer(class_) and not storage.selected_node(claim):
        return Verdict(f"Pending until a pod that uses it is scheduled, which is normal for StorageClass {name}")
    age = (f"it was created {snapshot.age(meta.metadata(claim).get('creationTimestamp'))} ago",)
    if class_ is None or provisioner == storage.LOCAL_PATH_PROVISIONER:
        next_step = "wait for it", about(snapshot, "wait", claim, "--for=jsonpath={.status.phase}=Bound")
        return Verdict(phase, [Finding(Reason.IN_PROGRESS, subject(claim), "it has no volume yet", age, *next_step)])
    cause = f"provisioner {provisioner} of StorageClass {name} has not provisioned a volume"
    next_step = "run that provisioner, or use another StorageClass", snapshot.kubectl("", "get", "storageclasses")
    return Verdict(phase, [Finding(Reason.STORAGE, subject(claim), cause, age, *next_step)])


def _no_class(snapshot: Snapshot, claim: JsonObject, name: str) -> Finding:
    names, namespace = snapshot.names("StorageClass"), meta.namespace(claim)
    what = f"set storageClassName to {nearest(name, names) or 'an existing class'}"
    next_step = anew(snapshot, claim, what)
    for each in snapshot.index("StatefulSet", namespace, _claim_prefixes).get(
        meta.name(claim).rpartition("-")[0], ()
    ):
        advice = (
            f"{what} in {subject(each)}; the field is immutable, so delete both objects and reapply the StatefulSet"
        )
        next_step = advice, about(snapshot, "delete", each, subject(claim))
    cause = f"its StorageClass {name} does not exist"
    return Finding(Reason.STORAGE, subject(claim), cause, (hint(name, names),), *next_step)


def _claim_prefixes(stateful_set: JsonObject) -> list[str]:
    templates = meta.spec(stateful_set).get("volumeClaimTemplates") or ()
    return [f"{meta.name(each)}-{meta.name(stateful_set)}" for each in templates]


def _volume_keys(volume: JsonObject) -> list[tuple[str, str | None]]:
    return [
        ("name", meta.name(volume)),
        ("class", storage.volume_class(volume)),
        ("claim", storage.volume_claim(volume)),
    ]


def _by_hand(snapshot: Snapshot, claim: JsonObject, class_: JsonObject | None) -> Verdict:
    """Diagnose a PVC that is not dynamically provisioned and so needs an existing volume."""
    name, asked = storage.claim_class(claim), meta.spec(claim).get("volumeName")
    by_key = snapshot.index("PersistentVolume", "", _volume_keys)
    volumes = by_key.get(("name", asked) if asked else ("class", name), [])
    # Claims with the same spec fit the same volumes, unless a volume is reserved for one of them.
    own = meta.key(claim) if ("claim", meta.key(claim)) in by_key else ""
    misfits = snapshot.cached(
        ("misfits", name, own, repr(meta.spec(claim))),
        lambda: [f"{subject(each)}: {why}" for each in volumes if (why := _misfit(each, claim))],
    )
    if class_ and storage.waits_for_consumer(class_) and len(misfits) < len(volumes):
        return Verdict(f"Pending until a pod that uses it is scheduled, which is normal for StorageClass {name}")
    size = ((meta.spec(claim).get("resources") or {}).get("requests") or {}).get("storage")
    why = (
        (f"StorageClass {name} does not provision volumes")
        if name
        else ("it has no StorageClass, so no volume is provisioned for it")
    )
    evidence = (
        f"it requests {size}, {listed(meta.spec(claim).get('accessModes') or ())}",
        "" if asked else why,
        *misfits[:3],
    )
    advice = "create a matching volume, or recreate the PVC with a StorageClass that provisions volumes"
    command = snapshot.kubectl("", "get", "pv,storageclasses")
    return Verdict(
        "Pending",
        [Finding(Reason.STORAGE, subject(claim), "no PersistentVolume matches it", evidence, advice, command)],
    )


def _misfit(volume: JsonObject, claim: JsonObject) -> str:
    holder = volume_binding.claim_reference(volume)
    if holder and not volume_binding.is_bound_to(volume, claim):
        return f"{meta.status(volume).get('phase')}, claimed by PVC {holder.get('namespace')}/{holder.get('name')}"
    return volume_binding.mismatch(volume, claim)
