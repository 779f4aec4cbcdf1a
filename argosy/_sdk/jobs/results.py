"""What running a Job reports, returns or raises."""

from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path

from argosy._base.errors import UserError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.pod_logs.lines import LogLine


@dataclass(frozen=True)
class JobResult:
    """The end of a Job, as returned by `Jobs.run` and `Jobs.attach`."""

    job: JsonObject
    """The Job's last state."""
    pods: list[JsonObject]
    """The last state of each of its pods, oldest first, with exit codes and termination messages."""
    log_tail: list[LogLine]
    """The last 20 lines of the log. After a failure, they are those of the container that failed."""
    gaps: list[LogLine]
    """The places at which lines may be missing. It is empty if all logs were read to their end."""
    files: list[Path] = field(default_factory=list)
    """The local copies of the `outputs`. After a failure, those that the pod did not write are left out."""
    termination_message: str = ""
    """What the last main container to exit, or the one that failed, wrote to `/dev/termination-log`."""


@dataclass(frozen=True)
class JobWait:
    """Why a Job or one of its pods is not running, as passed to `on_wait`. It prints as one line."""

    job: str
    reason: str
    """A word such as `QuotaExceeded`, `Suspended`, `Unschedulable`, `ImagePullBackOff` or `NodeLost`."""
    message: str
    pod: str
    """The name of the pod that waits, or an empty string if the Job itself does."""
    container: str
    timeout_s: float | None
    """How much longer this may last before the run fails, or None if the caller has removed the limit."""

    def __str__(self) -> str:
        subject = f"pod {self.pod}" if self.pod else f"Job {self.job}"
        return ": ".join(filter(None, (f"{subject} waits", self.reason, self.message)))


class Disruption(StrEnum):
    """How the cluster has ended a pod whose program did nothing wrong. Running the Job again may succeed."""

    EVICTED = "Evicted"
    """A drain, a taint or a shortage on the node."""
    PREEMPTED = "Preempted"
    """A pod of higher priority needed its place."""
    NODE_LOST = "NodeLost"
    """Its node has stopped responding, has restarted or was removed."""
    REJECTED = "Rejected"
    """Its node refused to start it."""
    DELETED = "Deleted"
    """Somebody has deleted the pod."""


class JobFailed(UserError):
    """A Job has failed, was deleted, or has waited for too long. The message ends with the log's last lines."""

    reason: str
    """The Job's reason, such as `BackoffLimitExceeded` or `DeadlineExceeded`, or else `Deleted`, `CannotStart`,
    `Stalled`, `MainContainerFailed`, `OutputMissing` or `TransferFailed`.
    """
    pod: str
    """The name of the pod that has failed the Job or cannot start, or an empty string."""
    container: str
    """The name of that pod's container, or an empty string."""
    pod_reason: str
    """The reason of that container or pod, such as `Error`, `OOMKilled`, `Evicted` or `ImagePullBackOff`."""
    disruption: Disruption | None
    """How the cluster has ended that pod, or None if the failure is the Job's own."""
    exit_code: int | None
    """The container's exit code, or None if it has not exited."""
    result: JobResult
    """The Job, its pods, its files and the end of the log."""
