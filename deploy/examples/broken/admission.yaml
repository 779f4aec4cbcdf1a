# Workloads whose pods the API server refuses.
apiVersion: v1
kind: Namespace
metadata:
  name: broken-quota
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: small, namespace: broken-quota}
spec: {hard: {requests.memory: 64Mi}}
---
# Its pod is larger than the quota.
apiVersion: apps/v1
kind: Deployment
metadata: {name: over-quota, namespace: broken-quota}
spec:
  replicas: 1
  selector: {matchLabels: {app: over-quota}}
  template:
    metadata: {labels: {app: over-quota}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: app
          image: busybox:1.35
          command: [sleep, "86400"]
          resources: {requests: {memory: 128Mi}}
---
# There is no such service account.
apiVersion: apps/v1
kind: Deployment
metadata: {name: no-account, namespace: broken-quota}
spec:
  replicas: 1
  selector: {matchLabels: {app: no-account}}
  template:
    metadata: {labels: {app: no-account}}
    spec:
      terminationGracePeriodSeconds: 0
      serviceAccountName: deployer
      containers:
        - name: app
          image: busybox:1.35
          command: [sleep, "86400"]
          resources: {requests: {memory: 16Mi}}
---
apiVersion: v1
kind: Namespace
metadata:
  name: broken-security
  labels: {pod-security.kubernetes.io/enforce: baseline}
---
# The namespace forbids that.
apiVersion: apps/v1
kind: Deployment
metadata: {name: privileged, namespace: broken-security}
spec:
  replicas: 1
  selector: {matchLabels: {app: privileged}}
  template:
    metadata: {labels: {app: privileged}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: app
          image: busybox:1.35
          command: [sleep, "86400"]
          securityContext: {privileged: true}
---
apiVersion: v1
kind: Namespace
metadata:
  name: broken-webhook
---
# A webhook whose server is gone, for this namespace only.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: broken-guard}
webhooks:
  - name: guard.broken.test
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: broken-webhook}}
    rules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
    clientConfig: {service: {namespace: broken-webhook, name: guard}}
    admissionReviewVersions: [v1]
    sideEffects: None
---
# Its pods have to pass the webhook.
apiVersion: apps/v1
kind: Deployment
metadata: {name: guarded, namespace: broken-webhook}
spec:
  replicas: 1
  selector: {matchLabels: {app: guarded}}
  template:
    metadata: {labels: {app: guarded}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: app
          image: busybox:1.35
          command: [sleep, "86400"]
