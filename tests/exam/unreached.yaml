# The rules that no saved run reaches, under the reason. Unit tests with built evidence cover most of them.
They take a rare event or a fault of the cluster, which no case can bring about:
  - allowance no-room
  - allowance no-way-in
  - cause rare-lost-request
  - cause rare-unreadiness
  - judge bursts.judge_strength
  - judge changes.judge_reach
The mistake that aims at it is missed, inconclusive, or given another cause:
  - cause circular-wait
  - cause liveness-fails-under-load
  - cause no-node-for-pod
  - cause no-room-to-surge
  - cause unready-under-load
  - judge readiness.judge_readiness_under_load
No mistake aims at it yet, or its mistake is explained by a more exact rule:
  - allowance readiness-path
  - cause all-pods-deleted
  - cause all-pods-unready
  - cause downtime-too-long
  - cause fails-readiness-probe
  - cause job-lost-on-dead-connection
  - cause needs-more-cpu
  - cause needs-more-memory
  - cause no-operator
  - cause probe-restarts-container
  - cause sent-to-lost-pods
  - cause slow-pre-stop
  - cause starts-more-slowly
  - cause volume-is-dropped
  - judge needless_outages.judge_needless_outages
  - judge release_upgrade.judge_tests
  - judge without_faults.judge_start
  - symptom stall
  - symptom unready
