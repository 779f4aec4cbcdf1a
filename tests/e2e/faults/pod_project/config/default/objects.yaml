apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: apps.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: App, plural: apps}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: controller-manager}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: manager}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: controller-manager, namespace: default}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller-manager}
spec:
  selector: {matchLabels: {app: manager}}
  template:
    metadata: {labels: {app: manager}}
    spec:
      serviceAccountName: controller-manager
      volumes: [{name: cert, secret: {secretName: from-cert-manager}}]
      containers:
        - name: manager
          image: example.invalid/manager
          command: [python, /app/manager.py]
          args: [$(POD_NAME)]
          env: [{name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          ports: [{name: webhook, containerPort: 8443}]
          volumeMounts: [{name: cert, mountPath: /guestbook-certs}]
---
apiVersion: v1
kind: Service
metadata: {name: webhook}
spec: {selector: {app: manager}, ports: [{port: 443, targetPort: webhook}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: apps}
webhooks:
  - name: apps.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {service: {name: webhook, namespace: default}}
    rules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [apps]}]
