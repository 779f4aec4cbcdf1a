"""Lets `why` explain a Job or pod that is gone, from what its caller still has. `jobs.run` deletes both."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from argosy._diagnosis.why.explanation import Explanation, Finding
from argosy._diagnosis.why.snapshot import LogKey, Snapshot, object_kind
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs.results import JobFailed


@dataclass(frozen=True)
class LastState:
    """What the caller of `why` knows about an object."""

    subject: JsonObject
    objects: Sequence[JsonObject] = ()
    """The subject and its pods, or nothing if they are too little. Rules would take what is absent for the cause."""
    logs: dict[LogKey, list[str]] = field(default_factory=dict)
    is_from_run: bool = False
    """Whether the caller means one run's Job, and so no later one with its name."""

    def is_all_that_remains(self, snapshot: Snapshot) -> bool:
        """Return whether the object is gone from the cluster, and can be explained from this state."""
        key = object_kind(self.subject), meta.namespace(self.subject), meta.name(self.subject)
        current = snapshot.peek(*key)
        is_replaced = self.is_from_run and current is not None and meta.uid(current) != meta.uid(self.subject)
        return bool(self.objects) and (is_replaced or snapshot.is_known_missing(*key))

    def mark_as_past(self, explanation: Explanation) -> Explanation | None:
        """Return the explanation of this state with a summary that says so, or None if it shows no problem."""
        if not explanation.findings:
            return None
        summary = f"it no longer exists; when last seen, {explanation.summary}"
        findings = tuple(map(self._drop_stale_step, explanation.findings))
        return replace(explanation, is_healthy=False, summary=summary, findings=findings)

    def _drop_stale_step(self, finding: Finding) -> Finding:
        """Remove a command that would fail, because it names one of the deleted objects."""
        words = {word.rpartition("/")[2] for word in finding.command.split()}
        if words.isdisjoint(map(meta.name, self.objects)):
            return finding
        return replace(finding, advice=f"{finding.advice} in the next run", command="")


def read_last_state(given: JsonObject | JobFailed) -> LastState:
    """Return what an argument of `why` says about its object."""
    if not isinstance(given, JobFailed):
        is_failed_job = object_kind(given) == "Job" and conditions.is_true(given, "Failed")
        is_whole_pod = object_kind(given) == "Pod" and meta.status(given) and meta.spec(given)
        return LastState(given, [given] if meta.uid(given) and (is_failed_job or is_whole_pod) else ())
    job = given.result.job | {"apiVersion": "batch/v1", "kind": "Job"}
    if not meta.uid(job):  # A quota has refused it.
        return LastState(job)
    pods = [each | {"apiVersion": "v1", "kind": "Pod"} for each in given.result.pods]
    logs: dict[LogKey, list[str]] = {}
    for line in given.result.log_tail:
        for previous in (False, True):  # The container that has failed may have been restarted.
            logs.setdefault(LogKey(meta.namespace(job), line.pod, line.container, previous), []).append(line.text)
    return LastState(job, [job, *pods], logs, is_from_run=True)
