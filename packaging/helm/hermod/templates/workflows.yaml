{{- if .Values.workflows }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "hermod.fullname" . }}-workflows
  namespace: {{ .Release.Namespace }}
  labels: {{- include "hermod.labels" . | nindent 4 }}
data:
  {{- range $name, $workflow := .Values.workflows }}
  {{ $name }}.yaml: {{ ternary $workflow (toYaml $workflow) (kindIs "string" $workflow) | toJson }}
  {{- end }}
{{- end }}
