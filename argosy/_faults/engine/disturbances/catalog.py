"""The one list of disturbances, from which both commands take theirs.

`argosy chaos test` runs its first round in the order of this list, because a later kind may prevent recovery. Seeds
keep their schedules, so never reorder the kinds.

`argosy check` sorts by `Scenario.order` instead. The faults of dependencies come first, because they tell which
requests a lost node may excuse. Nodes are lost while the pods are still where they were installed, and the rollout
spreads the pods again after the drain. The experiments that leave the application broken come last.
"""

from typing import Final

from argosy._faults.engine.disturbances import (
    burst,
    certificate_renewal,
    chart_upgrade,
    cold_start,
    corruption,
    cron_jobs,
    deletion,
    dependency_replacement,
    dns,
    drain,
    dropped_connections,
    error_replies,
    idle_connections,
    kubernetes_upgrade,
    lost_replies,
    node_loss,
    operator_kill,
    outages,
    overload,
    partition,
    pod_kill,
    power_cut,
    processes,
    release_upgrade,
    restart_all,
    rollout,
    scale,
    step,
    volume_loss,
    without_faults,
)

DISTURBANCES: Final = (
    step.STEP,  # The other faults then hit the new version.
    partition.PARTITION,
    power_cut.POWER_CUT,
    deletion.DELETION,  # A new pod has no restart backoff, so the kill that follows costs less time.
    pod_kill.POD_KILL,
    processes.PAUSE,
    processes.CLOCK_SKEW,
    partition.SPLIT,
    rollout.ROLLOUT,
    drain.DRAIN,
    scale.SCALE_DOWN,
    operator_kill.OPERATOR_KILL,
    kubernetes_upgrade.UPGRADE,
    volume_loss.VOLUME_LOSS,
    corruption.CORRUPTION,
    node_loss.NODE_LOSS,
    node_loss.ZONE_LOSS,
    outages.REFUSAL,
    outages.HANG,
    outages.SLOWNESS,
    error_replies.ERROR_REPLIES,
    lost_replies.LOST_REPLIES,
    overload.OVERLOAD,
    dns.DNS_FAILURE,
    dependency_replacement.RESTART,
    dependency_replacement.MOVE,
    cold_start.COLD_START,
    burst.BURST,
    dropped_connections.DROPPED_CONNECTIONS,
    restart_all.RESTART_ALL,
    chart_upgrade.CHART_UPGRADE,
    release_upgrade.RELEASE_UPGRADE,
    idle_connections.IDLE_CONNECTIONS,
    certificate_renewal.CERTIFICATE_RENEWAL,
    cron_jobs.CRON_JOB_HANG,
    without_faults.WITHOUT_FAULTS,
)
