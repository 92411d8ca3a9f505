{{- if not .Values.clusterSecret.existingSecret }}
{{- $name := include "hermod.secretName" . }}
{{- $key := .Values.clusterSecret.key }}
{{- $current := dig "data" $key "" (lookup "v1" "Secret" .Release.Namespace $name) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "hermod.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and so must the secret of the cluster on them.
    helm.sh/resource-policy: keep
type: Opaque
data:
  {{ $key }}: {{ $current | default (randAlphaNum 48 | b64enc) | quote }}
{{- end }}
