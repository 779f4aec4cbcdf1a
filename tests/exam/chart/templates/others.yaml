{{- with .Values.ingress }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: {{ .service }}, annotations: {{ .annotations | default dict | toJson }}}
spec:
  ingressClassName: nginx
  rules:
    - host: app.example.com
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: {{ .service }}, port: {name: http}}}}]
{{- end }}
{{- if .Values.files }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ include "filesName" . }}{{ if not .Values.dropsOldFiles }}, annotations: {helm.sh/resource-policy: keep}{{ end }} }
data: {{ include "filesData" . }}
{{- end }}
{{- range .Values.objects }}
---
{{ tpl . $ }}
{{- end }}
