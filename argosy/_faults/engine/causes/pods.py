"""Explains the harm that needs no request to show: ends of containers, unready pods, failed Jobs and lost data."""

from collections.abc import Iterator
from dataclasses import replace

from argosy._diagnosis.traffic import exits, patches
from argosy._diagnosis.traffic.scene import Scene, shorten
from argosy._faults.engine.evidence import Cause, Evidence, Failure


def explain_ends(scene: Scene, evidence: Evidence, failure: Failure) -> Iterator[Cause]:
    """Yield why each pod's container ended, where no dependency was at fault."""
    for name, ended in failure.exits.items():
        # Of a StatefulSet's pods with that name, it is the last that had begun.
        pod = [each for each in scene.pods if each.name == name and (each.created_s or 0.0) <= ended.at_s + 1.0][-1]
        if cause := exits.describe_exit(scene, pod, ended):
            words = evidence.last_words.get(name)
            yield replace(cause, text=f'{cause.text}; it last logged "{words}"') if words else cause


def explain_unreadiness(scene: Scene, failure: Failure) -> Iterator[Cause]:
    """Yield the readiness probes that failed in pods which had been ready."""
    for pod in (each for each in scene.pods if each.name in failure.pods):
        events = (each for each in pod.events if each.at_s >= scene.begun_s and each.reason == "Unhealthy")
        for event in [each for each in events if each.message.startswith("Readiness")][:1]:
            probe = patches.describe_probe(exits.find_container(pod, event.container).get("readinessProbe") or {})
            text = f"the readiness probe of {shorten(pod.workload)} ({probe}) failed in a pod that had been ready"
            advice = "Let the probe fail only when this pod cannot serve although others can."
            yield Cause("fails-readiness-probe", pod.workload, text, advice)


def explain_failed_job(failure: Failure) -> Cause:
    """Return the cause of a Job's failure, which only its log can say more about."""
    advice = "Read its pods' logs; --keep leaves a temporary cluster running for that."
    return Cause("job-fails", failure.workload, f"Kubernetes has given up {failure.workload}", advice)


def explain_failed_test(failure: Failure) -> Cause:
    """Return the cause for a chart whose own tests fail."""
    advice = "Read the test's log with `helm test --logs`; --keep leaves a temporary cluster running for that."
    return Cause("helm-test-fails", failure.workload, "the new version does not pass the chart's tests", advice)


def explain_lost_data(evidence: Evidence, failure: Failure) -> Cause:
    """Return why a dependency's new pods may lack the data of the old ones."""
    text = f"{shorten(failure.workload)} probably lost its data with its pod, because {evidence.data_at_risk}"
    advice = "Keep the directory that it writes to on a PersistentVolumeClaim."
    return Cause("data-lost-with-pod", failure.workload, text, advice)
