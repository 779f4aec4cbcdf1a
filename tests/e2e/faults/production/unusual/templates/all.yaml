# Helm creates the CRDs of crds/ before it renders this.
{{- $widgets := lookup "example.com/v1" "Widget" "" "" }}
{{- if not (.Capabilities.APIVersions.Has "example.com/v1/Widget") }}{{ fail "Widgets are not served" }}{{ end }}
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: one, annotations: {argocd.argoproj.io/sync-wave: "{{ .Values.wave | default 0 }}"}}
---
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Gadget, plural: gadgets}
  versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  # Helm 4 applies objects, which needs a name.
  {{ hasPrefix "v3" .Capabilities.HelmVersion.Version | ternary "generateName" "name" }}: note
  annotations: {helm.sh/hook: pre-install, helm.sh/hook-delete-policy: hook-failed}
---
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Service
    metadata: {name: web, labels: {team: a, team: b}}
    spec:
      selector: {{ include "helpers.labels" . }}
      ports: [{port: 80, targetPort: 8080}]
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaTopic
    metadata: {name: orders}
    spec: {partitions: 6, replicas: 3}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector:
    matchLabels: &labels {{ include "helpers.labels" . }}
  template:
    metadata: {labels: *labels}
    spec:
      containers:
        - name: web
          image: busybox:1.35
          env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          command: [sh, -c, "mkdir /www; echo hi >/www/index.html; trap 'exit 0' TERM; httpd -f -p 8080 -h /www & wait"]
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
