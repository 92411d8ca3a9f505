{{/* The name of the objects. A StatefulSet's name may have at most 52 characters. */}}
{{- define "hermod.fullname" -}}
{{- $name := ternary .Release.Name (printf "%s-hermod" .Release.Name) (contains "hermod" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "hermod.selectorLabels" -}}
app.kubernetes.io/name: hermod
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "hermod.labels" -}}
{{ include "hermod.selectorLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "hermod.image" -}}
{{- with .Values.image -}}
{{- $repository := required "`image.repository` is required; build the Dockerfile and push the image to your registry" .repository -}}
{{- if .digest -}}
{{ $repository }}@{{ .digest }}
{{- else -}}
{{ $repository }}:{{ required "`image.tag` or `image.digest` is required" .tag }}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "hermod.secretName" -}}
{{- .Values.clusterSecret.existingSecret | default (printf "%s-cluster" (include "hermod.fullname" .)) -}}
{{- end -}}

{{/* The `name=address` pairs of all nodes. */}}
{{- define "hermod.peers" -}}
{{- $name := include "hermod.fullname" . -}}
{{- $peers := list -}}
{{- range $index := until (int .Values.replicaCount) -}}
{{- $peers = append $peers (printf "%s-%d=%s-%d.%s-nodes:7400" $name $index $name $index $name) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end -}}

{{- define "hermod.antiAffinityTerm" -}}
topologyKey: {{ .Values.antiAffinity.topologyKey }}
labelSelector:
  matchLabels: {{- include "hermod.selectorLabels" . | nindent 4 }}
{{- end -}}
