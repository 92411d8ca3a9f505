{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "hermod.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "hermod.labels" . | nindent 4 }}
spec:
  # A buffer group needs two of its three replicas, however many nodes there are.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "hermod.selectorLabels" . | nindent 6 }}
{{- end }}
