{{- range $name, $workload := .Values.workloads }}
---
apiVersion: apps/v1
kind: {{ .kind }}
metadata: {name: {{ $name }}, annotations: {{ .annotations | default dict | toJson }}}
spec:
  {{- toYaml .spec | nindent 2 }}
  selector: {matchLabels: {{ merge (dict "app" $name) (.selector | default dict) | toJson }}}
  template:
    metadata: {{ merge (dict "labels" (dict "app" $name)) (.podMetadata | default dict) | toJson }}
    spec:
      {{- toYaml .pod | nindent 6 }}
      {{- if .isSpread }}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: {{ $name }}}}
          {{- if eq $workload.kind "Deployment" }}
          matchLabelKeys: [pod-template-hash]
          {{- end }}
        {{- end }}
      {{- end }}
      containers:
        {{- range $container, $given := .containers }}
        - {{ include "container" (dict "root" $ "name" $container "given" $given "mounts" $workload.mounts) }}
        {{- end }}
      volumes: {{ include "volumes" (dict "root" $ "configMap" (include "filesName" $) "more" .volumes) }}
{{- with .pdb }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}}
spec:
  {{- toYaml . | nindent 2 }}
  selector: {matchLabels: {app: {{ $name }}}}
{{- end }}
{{- with .service }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}}
spec: {{ merge (dict "selector" (dict "app" $name)) . | toJson }}
{{- end }}
{{- end }}
