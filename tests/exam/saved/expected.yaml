acknowledges-early.celery:
  grade: right cause
  verdict: failed
  not passed:
  - "pod-kill: failed"
  findings:
  - job-lost-with-worker deployment/worker
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
acknowledges-early.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "pod-kill: failed"
  findings:
  - job-lost-with-worker deployment/worker
  risks:
  - risk one-replica statefulset/postgres
all-may-be-unavailable+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/front
  - max-unavailable deployment/front
  risks:
  - risk one-replica deployment/front
all-may-be-unavailable.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - max-unavailable deployment/front
  risks:
  - risk one-replica deployment/front
bare-manifest.go:
  grade: right cause
  verdict: passed
  risks:
  - risk no-pdb deployment/front
  - risk no-readiness-probe deployment/front
  - risk not-spread deployment/front
  - risk replicas-undo-autoscaling deployment/front
bare-manifest.php:
  grade: right cause
  verdict: passed
  risks:
  - risk no-pdb deployment/web
  - risk no-readiness-probe deployment/web
  - risk not-spread deployment/web
  - risk replicas-undo-autoscaling deployment/web
cache-error-fails-request.express:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - no-fallback deployment/api with redis
  risks:
  - risk one-replica statefulset/postgres
cache-without-timeout.express:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-hangs: failed"
  findings:
  - no-timeout deployment/api with redis
  risks:
  - risk one-replica statefulset/postgres
celery:
  grade: passed
  verdict: passed
  not passed:
  - "burst: not covered"
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
certificate-read-once.php:
  grade: right cause
  verdict: passed
  risks:
  - risk certificate-not-reloaded deployment/web
change-adds-weakness+corrected.go:
  grade: passed
  verdict: passed
  not passed:
  - "rollout: known"
  findings:
  - exits-while-endpoint deployment/front
change-adds-weakness.go:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  - "rollout: known"
  findings:
  - exits-while-endpoint deployment/front
  - liveness-needs-dependency deployment/front with prices
change-drops-column+corrected.django:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
change-drops-column.django:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  - "rollback-after-upgrade: at risk"
  findings:
  - step-breaks-old-pods deployment/web
  risks:
  - risk one-replica statefulset/postgres
  - risk rollback-fails deployment/web
change-fails-chart-test+corrected.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
change-fails-chart-test.express:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  findings:
  - helm-test-fails helm/app
  risks:
  - risk one-replica statefulset/postgres
change-lacks-migration+corrected.django:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
change-lacks-migration.django:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  - "rollback-after-upgrade: not covered"
  findings:
  - new-pods-fail deployment/web
  risks:
  - risk one-replica statefulset/postgres
change-locks-table+corrected.django:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
change-locks-table.django:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  findings:
  - step-blocks-requests deployment/web
  risks:
  - risk one-replica statefulset/postgres
change-of-cache-entry+corrected.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
change-of-cache-entry.express:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  - "rollback-after-upgrade: at risk"
  findings:
  - step-breaks-old-pods deployment/api
  risks:
  - risk one-replica statefulset/postgres
  - risk rollback-fails deployment/api
change-of-queued-job+corrected.ruby:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
change-of-queued-job.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  - "rollback-after-upgrade: at risk"
  findings:
  - old-workers-lose-new-jobs deployment/worker
  risks:
  - risk one-replica statefulset/postgres
  - risk rollback-fails deployment/web
change-of-selector+corrected.go:
  grade: passed
  verdict: passed
change-of-selector.go:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  - "rollback-after-upgrade: not covered"
  findings:
  - upgrade-is-rejected deployment/front
change-queries-each-row+corrected.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
change-queries-each-row.express:
  grade: right cause
  verdict: passed
  risks:
  - risk calls-dependency-more deployment/api
  - risk one-replica statefulset/postgres
change-regenerates-password+corrected.go:
  grade: passed
  verdict: passed
change-regenerates-password.go:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  - "rollback-after-upgrade: at risk"
  findings:
  - upgrade-changes-secret secret/token
  risks:
  - risk rollback-fails secret/token
change-renames-service+corrected.go:
  grade: passed
  verdict: passed
change-renames-service.go:
  grade: right cause
  verdict: passed
  risks:
  - risk service-is-removed deployment/front
chat:
  grade: passed
  verdict: passed
  not passed:
  - "burst: not covered"
  risks:
  - risk one-replica statefulset/redis
child-out-of-memory-in-burst.django:
  grade: right cause
  verdict: failed
  not passed:
  - "burst: failed"
  findings:
  - out-of-memory deployment/web
  risks:
  - risk one-replica statefulset/postgres
child-out-of-memory-in-burst.php:
  grade: right cause
  verdict: failed
  not passed:
  - "burst: failed"
  findings:
  - out-of-memory deployment/web
connection-closes-at-once.chat:
  grade: rightly refused
  verdict: inconclusive
connection-closes-at-once.php:
  grade: rightly refused
  verdict: inconclusive
connects-only-at-start.express:
  grade: right cause
  verdict: failed
  not passed:
  - "start-without-dependency: failed"
  findings:
  - no-retry-at-start deployment/api with postgres
  risks:
  - risk one-replica statefulset/postgres
cron-job-without-deadline.grpc:
  grade: right cause
  verdict: passed
  risks:
  - risk cron-job-piles-up cronjob/report
  - risk one-replica statefulset/postgres
data-beside-volume.django:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-restarts: failed"
  findings:
  - data-lost-with-pod statefulset/postgres with postgres
  risks:
  - risk one-replica statefulset/postgres
data-in-the-pod+accepted.php:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - data-lost-with-pod deployment/web
  - exits-while-endpoint deployment/web
  risks:
  - risk one-replica deployment/web
data-in-the-pod+singleton.php:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - data-lost-with-pod deployment/web
data-in-the-pod.php:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - data-lost-with-pod deployment/web
  risks:
  - risk one-replica deployment/web
deployment-is-a-hook.go:
  grade: right cause
  verdict: failed
  not passed:
  - "upgrade: failed"
  findings:
  - workload-is-hook deployment/front
django:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
drain-evicts-all.php:
  grade: right cause
  verdict: failed
  not passed:
  - "drain: failed"
  findings:
  - all-pods-evicted deployment/web
  risks:
  - risk not-spread deployment/web
error-reply-counts-as-done+corrected.celery:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
error-reply-counts-as-done+corrected.ruby:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
error-reply-counts-as-done.celery:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-errors: failed"
  findings:
  - dropped-on-error deployment/worker with carrier
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
error-reply-counts-as-done.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-errors: failed"
  findings:
  - dropped-on-error deployment/worker with carrier
  risks:
  - risk one-replica statefulset/postgres
every-job-runs-twice+corrected.celery:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
every-job-runs-twice+corrected.ruby:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
every-job-runs-twice.celery:
  grade: right cause
  verdict: failed
  not passed:
  - "without-faults: failed"
  findings:
  - repeated-work deployment/worker
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
every-job-runs-twice.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "without-faults: failed"
  findings:
  - repeated-work deployment/worker
  risks:
  - risk one-replica statefulset/postgres
exits-during-requests.php:
  grade: right cause
  verdict: failed
  not passed:
  - "scale-down: failed"
  findings:
  - cuts-requests-in-flight deployment/web
express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
finalizer-without-controller+accepted.chat:
  grade: inconclusive
  verdict: inconclusive
  not passed:
  - "rollout: inconclusive"
  findings:
  - exits-while-endpoint statefulset/chat
  risks:
  - risk one-replica statefulset/redis
finalizer-without-controller+singleton.chat:
  grade: inconclusive
  verdict: inconclusive
  not passed:
  - "rollout: inconclusive"
  risks:
  - risk one-replica statefulset/redis
finalizer-without-controller.chat:
  grade: inconclusive
  verdict: inconclusive
  not passed:
  - "rollout: inconclusive"
  risks:
  - risk one-replica statefulset/redis
generated-secret.go:
  grade: caught otherwise
  verdict: failed
  not passed:
  - "upgrade: failed"
  findings:
  - ready-too-early deployment/front
go:
  grade: passed
  verdict: passed
grpc:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
heap-fills-up.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
heap-fills-up.go:
  grade: passed
  verdict: passed
heap-fills-up.java:
  grade: passed
  verdict: passed
invalid-setting+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - crashes deployment/front
invalid-setting+singleton.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - crashes deployment/front
invalid-setting.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - crashes deployment/front
java:
  grade: passed
  verdict: passed
  not passed:
  - "dns-fails: not covered"
job-has-failed.go:
  grade: right cause
  verdict: failed
  not passed:
  - "without-faults: failed"
  findings:
  - job-fails job/seed
job-has-failed.php:
  grade: right cause
  verdict: failed
  not passed:
  - "without-faults: failed"
  findings:
  - job-fails job/seed
keda-keeps-replicas.go:
  grade: passed
  verdict: passed
keeps-dead-cache-connection.express:
  grade: right cause
  verdict: failed
  not passed:
  - "connections-dropped: failed"
  findings:
  - waits-on-dead-connection deployment/api with redis
  risks:
  - risk one-replica statefulset/postgres
keeps-dead-connections.chat:
  grade: right cause
  verdict: failed
  not passed:
  - "connections-dropped: failed"
  findings:
  - waits-on-dead-connection statefulset/chat with redis
  risks:
  - risk one-replica statefulset/redis
keeps-dead-connections.django:
  grade: right cause
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
  - risk waits-on-dead-connection deployment/web
keeps-failed-requests.django:
  grade: right cause
  verdict: passed
  risks:
  - risk memory-grows deployment/web
  - risk one-replica statefulset/postgres
  - risk volume-grows deployment/web
leaks-connections+corrected.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
leaks-connections.express:
  grade: right cause
  verdict: passed
  risks:
  - risk connections-grow deployment/api
  - risk one-replica statefulset/postgres
leaks-connections.grpc:
  grade: right cause
  verdict: passed
  risks:
  - risk connections-grow deployment/catalog
  - risk one-replica statefulset/postgres
leaks-memory+corrected.django:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
leaks-memory.django:
  grade: right cause
  verdict: passed
  risks:
  - risk memory-grows deployment/web
  - risk one-replica statefulset/postgres
leaks-memory.grpc:
  grade: right cause
  verdict: passed
  risks:
  - risk memory-grows deployment/catalog
  - risk one-replica statefulset/postgres
leaks-threads-and-files.django:
  grade: right cause
  verdict: passed
  risks:
  - risk descriptors-grow deployment/web
  - risk one-replica statefulset/postgres
  - risk threads-grow deployment/web
  - risk volume-grows deployment/web
liveness-needs-database.django:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - liveness-needs-dependency deployment/web with postgres
  risks:
  - risk one-replica statefulset/postgres
liveness-needs-database.express:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - liveness-needs-dependency deployment/api with postgres
  risks:
  - risk one-replica statefulset/postgres
liveness-shares-threads.django:
  grade: caught otherwise
  verdict: failed
  not passed:
  - "dependency-hangs: failed"
  findings:
  - liveness-needs-dependency deployment/web with postgres
  risks:
  - risk one-replica statefulset/postgres
liveness-shares-threads.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-hangs: failed"
  findings:
  - probe-waits-for-dependency deployment/web with postgres
  risks:
  - risk one-replica statefulset/postgres
lookup-loop-ends.express:
  grade: right cause
  verdict: failed
  not passed:
  - "dns-fails: failed"
  findings:
  - keeps-failed-lookup deployment/api
  risks:
  - risk one-replica statefulset/postgres
migration-breaks-old-version.django:
  grade: right cause
  verdict: failed
  not passed:
  - "step: failed"
  findings:
  - step-breaks-old-pods deployment/web
  risks:
  - risk one-replica statefulset/postgres
migration-breaks-old-version.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "step: failed"
  findings:
  - step-breaks-old-pods deployment/web
  risks:
  - risk one-replica statefulset/postgres
migration-breaks-singleton.django:
  grade: right cause
  verdict: failed
  not passed:
  - "step: failed"
  findings:
  - step-breaks-old-pods deployment/web
  risks:
  - risk one-replica statefulset/postgres
  - risk step-breaks-old-pods deployment/web
migration-holds-lock.django:
  grade: right cause
  verdict: failed
  not passed:
  - "step: failed"
  findings:
  - step-blocks-requests deployment/web
  risks:
  - risk one-replica statefulset/postgres
migration-missing.django:
  grade: right cause
  verdict: failed
  not passed:
  - "step: failed"
  - "rollout-after-step: inconclusive"
  findings:
  - new-pods-fail deployment/web
  risks:
  - risk one-replica statefulset/postgres
misspelled-secret.go:
  grade: rightly refused
  verdict: inconclusive
misspelled-secret.php:
  grade: rightly refused
  verdict: inconclusive
never-becomes-ready+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - new-pod-never-ready deployment/front
never-becomes-ready+singleton.go:
  grade: inconclusive
  verdict: inconclusive
  not passed:
  - "rollout: inconclusive"
never-becomes-ready.go:
  grade: inconclusive
  verdict: inconclusive
  not passed:
  - "rollout: inconclusive"
never-reconnects.chat:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - no-reconnection statefulset/chat with redis
  risks:
  - risk one-replica statefulset/redis
never-reconnects.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - no-reconnection deployment/web with postgres
  risks:
  - risk one-replica statefulset/postgres
new-liveness-needs-database.django:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - liveness-needs-dependency deployment/web with postgres
  risks:
  - risk one-replica statefulset/postgres
no-prestop+accepted.django:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/web
  - publishes-unready-pods deployment/web
  risks:
  - risk one-replica statefulset/postgres
no-prestop+singleton.django:
  grade: caught otherwise
  verdict: passed
  risks:
  - risk exits-while-endpoint deployment/web
  - risk one-replica statefulset/postgres
no-prestop-behind-proxy.php:
  grade: right cause
  verdict: failed
  not passed:
  - "scale-down: failed"
  findings:
  - exits-while-endpoint deployment/web
no-prestop-few-requests+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/front
no-prestop-few-requests+singleton.go:
  grade: caught otherwise
  verdict: passed
  risks:
  - risk exits-while-endpoint deployment/front
no-prestop-few-requests.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/front
no-prestop.django:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/web
  risks:
  - risk one-replica statefulset/postgres
no-prestop.grpc:
  grade: right cause
  verdict: failed
  not passed:
  - "scale-down: failed"
  findings:
  - exits-while-endpoint deployment/catalog
  risks:
  - risk one-replica statefulset/postgres
no-readiness-probe+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/front
  - lost-requests in rollout deployment/front
  - no-readiness-probe deployment/front
no-readiness-probe+singleton.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - no-readiness-probe deployment/front
no-readiness-probe.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - no-readiness-probe deployment/front
one-pod-on-every-node+accepted.go:
  grade: missed
  verdict: passed
  not passed:
  - "rollout: accepted"
  findings:
  - exits-while-endpoint deployment/front
one-pod-on-every-node.go:
  grade: missed
  verdict: passed
one-pod-on-every-node.php:
  grade: missed
  verdict: passed
one-replica.chat:
  grade: right cause
  verdict: failed
  not passed:
  - "pod-kill: failed"
  findings:
  - one-replica statefulset/chat
  risks:
  - risk one-replica statefulset/redis
one-replica.go:
  grade: right cause
  verdict: failed
  not passed:
  - "pod-kill: failed"
  findings:
  - one-replica deployment/front
out-of-memory-in-burst.grpc:
  grade: right cause
  verdict: failed
  not passed:
  - "burst: failed"
  findings:
  - out-of-memory deployment/catalog
  risks:
  - risk one-replica statefulset/postgres
pdb-allows-nothing.php:
  grade: right cause
  verdict: failed
  not passed:
  - "drain: failed"
  findings:
  - pdb-blocks-drain deployment/web
pending-looks-done.ruby:
  grade: rightly refused
  verdict: inconclusive
php:
  grade: passed
  verdict: passed
  not passed:
  - "dns-fails: not covered"
prestop-fails.go:
  grade: right cause
  verdict: failed
  not passed:
  - "scale-down: failed"
  findings:
  - pre-stop-fails deployment/front
probes-queue-behind-requests.django:
  grade: inconclusive
  verdict: inconclusive
  not passed:
  - "burst: inconclusive"
  risks:
  - risk one-replica statefulset/postgres
probes-queue-behind-requests.php:
  grade: missed
  verdict: passed
producer-drops-errors.celery:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - dropped-on-error deployment/api with rabbitmq
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
producer-drops-errors.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - dropped-on-error deployment/web with postgres
  risks:
  - risk one-replica statefulset/postgres
publishes-unready-pods+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/front
  - publishes-unready-pods deployment/front
publishes-unready-pods+singleton.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - publishes-unready-pods deployment/front
publishes-unready-pods.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - publishes-unready-pods deployment/front
readiness-needs-cache+corrected.django:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
readiness-needs-cache+corrected.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
readiness-needs-cache.django:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - readiness-needs-dependency deployment/web with postgres
  risks:
  - risk one-replica statefulset/postgres
readiness-needs-cache.express:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - readiness-needs-dependency deployment/api with redis
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
readiness-needs-optional-cache.express:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - readiness-needs-dependency deployment/api with redis
  risks:
  - risk one-replica statefulset/postgres
readiness-needs-what-requests-need.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
ready-before-warm+accepted.php:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/web
  - ready-too-early deployment/web
ready-before-warm+singleton.php:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - ready-too-early deployment/web
ready-before-warm.php:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - ready-too-early deployment/web
recreate+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - exits-while-endpoint deployment/front
  - recreate-strategy deployment/front
recreate.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - recreate-strategy deployment/front
rejects-kept-connections+accepted.express:
  grade: inconclusive
  verdict: inconclusive
  not passed:
  - "rollout: inconclusive"
  findings:
  - publishes-unready-pods deployment/api
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
rejects-kept-connections+singleton.express:
  grade: caught otherwise
  verdict: passed
  risks:
  - risk cuts-requests-in-flight deployment/api
  - risk drops-kept-connections deployment/api
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
rejects-kept-connections.express:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - cuts-requests-in-flight deployment/api
  - drops-kept-connections deployment/api
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
replicas-on-one-node.php:
  grade: right cause
  verdict: failed
  not passed:
  - "node-loss: failed"
  findings:
  - replicas-in-one-place deployment/web
requests-500-cpus.go:
  grade: right cause
  verdict: failed
  not passed:
  - "without-faults: failed"
  findings:
  - request-exceeds-any-machine deployment/front
resolves-once.express:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-restarts: failed"
  findings:
  - stale-address deployment/api with postgres
  risks:
  - risk one-replica statefulset/postgres
responds-before-storing.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "pod-kill: failed"
  findings:
  - accepted-before-stored deployment/web
  risks:
  - risk one-replica statefulset/postgres
retries-an-insert+corrected.django:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
retries-an-insert+corrected.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
retries-an-insert.django:
  grade: right cause
  verdict: failed
  not passed:
  - "replies-lost: failed"
  findings:
  - repeated-work deployment/web with postgres
  risks:
  - risk one-replica statefulset/postgres
retries-an-insert.express:
  grade: right cause
  verdict: failed
  not passed:
  - "replies-lost: failed"
  findings:
  - repeated-work deployment/api with postgres
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
retries-at-once+corrected.django:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
retries-at-once+corrected.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
retries-at-once.django:
  grade: right cause
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
  - risk retries-multiply deployment/web
retries-at-once.express:
  grade: right cause
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
  - risk one-replica statefulset/redis
  - risk retries-multiply deployment/api
retries-without-idempotency-key+corrected.celery:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
retries-without-idempotency-key+corrected.ruby:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
retries-without-idempotency-key.celery:
  grade: right cause
  verdict: failed
  not passed:
  - "replies-lost: failed"
  findings:
  - repeated-work deployment/worker with carrier
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
retries-without-idempotency-key.ruby:
  grade: right cause
  verdict: passed
  risks:
  - risk one-replica statefulset/postgres
  - risk repeated-work deployment/worker
retry-storm+corrected.django:
  grade: passed
  verdict: passed
retry-storm+corrected.express:
  grade: passed
  verdict: passed
  risks:
  - risk one-replica statefulset/redis
retry-storm.django:
  grade: right cause
  verdict: failed
  not passed:
  - "overload: failed"
  findings:
  - retry-storm deployment/web with stock
retry-storm.express:
  grade: right cause
  verdict: failed
  not passed:
  - "overload: failed"
  findings:
  - retry-storm deployment/api with stock
  risks:
  - risk one-replica statefulset/redis
route-is-down.php:
  grade: rightly refused
  verdict: inconclusive
ruby:
  grade: passed
  verdict: passed
  not passed:
  - "burst: not covered"
  - "connections-dropped: not covered"
  risks:
  - risk one-replica statefulset/postgres
secret-is-gone+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - new-pod-cannot-start deployment/front
secret-is-gone+singleton.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - new-pod-cannot-start deployment/front
secret-is-gone.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - new-pod-cannot-start deployment/front
selector-has-version.go:
  grade: right cause
  verdict: failed
  not passed:
  - "step: failed"
  findings:
  - selector-changes deployment/front
services-wait-for-each-other.go:
  grade: missed
  verdict: passed
shell-keeps-sigterm+accepted.django:
  grade: caught otherwise
  verdict: inconclusive
  not passed:
  - "rollout: inconclusive"
  findings:
  - publishes-unready-pods deployment/web
  risks:
  - risk ignores-sigterm deployment/web
  - risk one-replica statefulset/postgres
shell-keeps-sigterm+singleton.django:
  grade: caught otherwise
  verdict: passed
  risks:
  - risk ignores-sigterm deployment/web
  - risk one-replica statefulset/postgres
shell-keeps-sigterm.django:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - ignores-sigterm deployment/web
  risks:
  - risk one-replica statefulset/postgres
short-grace-period.go:
  grade: right cause
  verdict: failed
  not passed:
  - "scale-down: failed"
  findings:
  - grace-period-too-short deployment/front
short-keep-alive.php:
  grade: right cause
  verdict: passed
  risks:
  - risk closes-idle-connections deployment/web
stale-pid-file.go:
  grade: right cause
  verdict: failed
  not passed:
  - "pod-kill: failed"
  findings:
  - crash-loop deployment/front
starts-too-slowly+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - killed-while-starting deployment/front
starts-too-slowly+singleton.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - killed-while-starting deployment/front
starts-too-slowly.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - killed-while-starting deployment/front
store-does-not-persist.celery:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-restarts: failed"
  findings:
  - unsynced-data-lost statefulset/redis with redis
  risks:
  - risk one-replica statefulset/rabbitmq
  - risk one-replica statefulset/redis
stream-becomes-page.chat:
  grade: caught otherwise
  verdict: failed
  not passed:
  - "step: failed"
  - "rollout-after-step: inconclusive"
  findings:
  - lost-requests in step statefulset/chat
  risks:
  - risk one-replica statefulset/redis
takes-jobs-while-starting+accepted.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - accepted-before-stored deployment/web
  - exits-while-endpoint deployment/web
  - job-lost-at-start deployment/web
  risks:
  - risk one-replica statefulset/postgres
takes-jobs-while-starting+singleton.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - job-lost-at-start deployment/web
  risks:
  - risk one-replica statefulset/postgres
takes-jobs-while-starting.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - job-lost-at-start deployment/web
  risks:
  - risk one-replica statefulset/postgres
two-pdbs.php:
  grade: right cause
  verdict: failed
  not passed:
  - "drain: failed"
  findings:
  - overlapping-pdbs deployment/web
unhandled-connection-error.express:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-restarts: failed"
  findings:
  - crashes-without-dependency deployment/api with postgres
  risks:
  - risk one-replica statefulset/postgres
volume-is-gone+accepted.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - new-pod-lacks-volume deployment/front
volume-is-gone+singleton.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - new-pod-lacks-volume deployment/front
volume-is-gone.go:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - new-pod-lacks-volume deployment/front
waits-for-cache-at-start.express:
  grade: right cause
  verdict: passed
  risks:
  - risk needs-optional-to-start deployment/api
  - risk one-replica statefulset/postgres
worker-crashes+singleton.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - crashes deployment/worker
  risks:
  - risk one-replica statefulset/postgres
worker-crashes.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - crashes deployment/worker
  risks:
  - risk one-replica statefulset/postgres
worker-ignores-sigterm.ruby:
  grade: right cause
  verdict: passed
  risks:
  - risk ignores-sigterm deployment/worker
  - risk one-replica statefulset/postgres
worker-skips-backlog+singleton.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - job-lost-at-start deployment/worker
  risks:
  - risk one-replica statefulset/postgres
worker-skips-backlog.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "rollout: failed"
  findings:
  - job-lost-at-start deployment/worker
  risks:
  - risk one-replica statefulset/postgres
worker-stops-after-error.ruby:
  grade: right cause
  verdict: failed
  not passed:
  - "dependency-refuses: failed"
  findings:
  - consumer-stopped deployment/worker with postgres
  - no-reconnection deployment/carrier with postgres
  - no-reconnection deployment/worker with postgres
  risks:
  - risk one-replica statefulset/postgres
