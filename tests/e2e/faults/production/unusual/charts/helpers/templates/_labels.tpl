{{- define "helpers.labels" }}{app: web}{{ end }}
