# What a careful team gives every workload and container. An application's values are merged over these.
workload:
  kind: Deployment
  spec:
    replicas: 2
    strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  pod:
    automountServiceAccountToken: false
    enableServiceLinks: false
    terminationGracePeriodSeconds: 40
    securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001}
  isSpread: true
  pdb: {maxUnavailable: 1}
container:
  securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
  resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
# A container with a port named http also gets these.
http:
  startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 1, failureThreshold: 60}
  readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, timeoutSeconds: 5}
  livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, timeoutSeconds: 5}
  lifecycle: {preStop: {sleep: {seconds: 5}}}
