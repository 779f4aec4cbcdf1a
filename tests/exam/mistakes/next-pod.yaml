# Changes after the installation that break only the next pod to start, so that a rollout gets stuck.
# A step could bring them too, but the check would then wait minutes for an application that stays broken.
secret-is-gone:
  about: A Secret that the pods read when they start has been deleted.
  finds: [new-pod-cannot-start]
  only: [rollout:front]
  options: [--setup=kubectl delete secret token, --recovery-timeout=6s, --timeout=5s]
  # The check waits as long as the slowest workload may take to stop and start.
  values: &short-waits
    workloads:
      front:
        pod: {terminationGracePeriodSeconds: 6}
        containers: {front: {startupProbe: {failureThreshold: 5}}}
      prices:
        pod: {terminationGracePeriodSeconds: 6}
        containers: {prices: {startupProbe: {failureThreshold: 5}}}
  apps: {go: {}}
volume-is-gone:
  about: A ConfigMap that the pods mount has been deleted.
  finds: [new-pod-lacks-volume]
  only: [rollout:front]
  options: [--setup=kubectl delete configmap settings, --recovery-timeout=6s, --timeout=5s]
  workload: {volumes: {settings: {configMap: {name: settings}}}, mounts: {settings: /settings}}
  values:
    <<: *short-waits
    objects:
      settings: "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {currency: EUR}}"
  apps: {go: {}}
invalid-setting:
  about: A new setting makes the server exit when it starts.
  finds: [crashes]
  only: [rollout:front]
  options:
    - --setup=kubectl create configmap settings --from-literal=WARM_UP_S=soon
    - --recovery-timeout=6s
    - --timeout=5s
  values: *short-waits
  container: &warms-up
    envFrom: [{configMapRef: {name: settings, optional: true}}]
    command: [sh, -ec, "trap 'exit 1' TERM; sleep ${WARM_UP_S:-0} & wait $!; exec shop front"]
  apps: {go: {}}
starts-too-slowly:
  about: A new setting makes the start take longer than the startup probe allows.
  finds: [killed-while-starting]
  only: [rollout:front]
  options: &slow-setting
    - --setup=kubectl create configmap settings --from-literal=WARM_UP_S=600
    - --recovery-timeout=6s
    - --timeout=5s
  values: *short-waits
  container: *warms-up
  apps: {go: {}}
never-becomes-ready:
  about: The same with only a readiness probe, so that the new pod waits for good.
  finds: [new-pod-never-ready]
  only: [rollout:front]
  options: *slow-setting
  values: *short-waits
  container: *warms-up
  apps:
    go:
      container: {startupProbe: null, livenessProbe: null, readinessProbe: {periodSeconds: 1}}
