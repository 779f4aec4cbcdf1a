{{/* Each version of the files has its own ConfigMap, so that old pods keep running the old program. */}}
{{- define "filesName" -}}
files-{{ toJson .Values.files | sha256sum | trunc 8 }}
{{- end -}}

{{- define "filesData" -}}
{{- $data := dict -}}
{{- range $path, $text := .Values.files }}{{ $_ := set $data (replace "/" "--" $path) $text }}{{ end -}}
{{- toJson $data -}}
{{- end -}}

{{- define "volumes" -}}
{{- $volumes := list (dict "name" "tmp" "emptyDir" dict) -}}
{{- $items := list -}}
{{- range $path, $_ := .root.Values.files -}}
{{- $items = append $items (dict "key" (replace "/" "--" $path) "path" $path) -}}
{{- end -}}
{{- if $items -}}
{{- $volumes = append $volumes (dict "name" "files" "configMap" (dict "name" .configMap "items" $items)) -}}
{{- end -}}
{{- range $name, $source := .more }}{{ $volumes = append $volumes (merge (dict "name" $name) $source) }}{{ end -}}
{{- toJson $volumes -}}
{{- end -}}

{{- define "container" -}}
{{- $mounts := list (dict "name" "tmp" "mountPath" "/tmp") -}}
{{- if .root.Values.files }}{{ $mounts = append $mounts (dict "name" "files" "mountPath" "/app") }}{{ end -}}
{{- range $name, $path := .mounts }}{{ $mounts = append $mounts (dict "name" $name "mountPath" $path) }}{{ end -}}
{{- $env := list -}}
{{- range $name, $source := .root.Values.env }}{{ $env = append $env (merge (dict "name" $name) $source) }}{{ end -}}
{{- $made := dict "name" .name "image" .root.Values.image "env" $env "volumeMounts" $mounts -}}
{{- range $key, $value := .given }}{{ $_ := set $made $key $value }}{{ end -}}
{{- toJson $made -}}
{{- end -}}
