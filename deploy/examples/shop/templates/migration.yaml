{{- if and .Values.migrations.enabled (ge (int .Values.version) 2) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations: {helm.sh/hook: "post-install,pre-upgrade"}
spec:
  template:
    spec:
      restartPolicy: OnFailure
      containers:
        - name: migrate
          image: busybox:1.35
          command: [wget, -q, -O, "-", "http://db/cgi-bin/migrate?{{ ternary "copy" "rename" .Values.migrations.keepOldTable }}"]
{{- end }}
