{{- with .Values.migrate }}
# A hook runs before the release's own ConfigMap exists, so it has a copy.
apiVersion: v1
kind: ConfigMap
metadata:
  name: migrate
  annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-1"}
data: {{ include "filesData" $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: 300
  template:
    spec:
      restartPolicy: OnFailure
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001}
      containers:
        - {{ include "container" (dict "root" $ "name" "migrate" "given" (dict "command" .)) }}
      volumes: {{ include "volumes" (dict "root" $ "configMap" "migrate") }}
{{- end }}
